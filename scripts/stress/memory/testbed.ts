/**
 * Starts the processes of one memory scenario and watches them. Each process sees its limit as
 * /sys/fs/cgroup/memory.max in a mount namespace of its own. The scenario fails as soon as the
 * anonymous resident memory of a process passes that limit, which is when the kernel would kill it.
 */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readIfPresent } from "../../../cmd/platform/cgroup.ts";
import { TestCluster } from "../../../cmd/testing/cluster.ts";
import { mergeSettings, type Settings } from "../../../cmd/testing/member-settings.ts";
import { startMinio, WITHOUT_MINIO } from "../../integration/minio.ts";

export const MIB = 1 << 20;
const SAMPLE_INTERVAL_MS = 20;
const METRICS_TIMEOUT_MS = 3000;

/** The limits of the reference deployment in MiB, and that of a small single process ("all"). */
const DEFAULT_LIMITS_MIB: Readonly<Record<string, number>> = {
  all: 256,
  gateway: 256,
  distributor: 256,
  ingester: 1024,
  querier: 512,
  "query-frontend": 512,
  compactor: 512,
};

/** Lifts the tenant limits, so that only memory limits the load. */
const BASE_SETTINGS: Settings = {
  ingester: { chunk_encoding: "snappy" },
  limits_config: {
    allow_structured_metadata: true,
    reject_old_samples: false,
    ingestion_rate_mb: 10_000,
    ingestion_burst_size_mb: 10_000,
    per_stream_rate_limit: "1GB",
    per_stream_rate_limit_burst: "1GB",
    max_global_streams_per_user: 0,
    // A slow host must not turn a scenario into a test of timeouts.
    query_timeout: "10m",
  },
};

const SINGLE_PROCESS_SETTINGS: Settings = {
  common: { ring: { kvstore: { store: "inmemory" } } },
  memberlist: { join_members: [] },
};

export interface Scenario {
  readonly name: string;
  /** Whether it is part of the default run, which should take about a minute in all. */
  readonly isShort: boolean;
  /** Throws if a response is wrong. */
  run(testbed: Testbed): Promise<void>;
}

interface TestbedOptions {
  readonly scale: number;
  readonly outageSeconds: number;
  readonly limitsMib: Readonly<Record<string, number>>;
  readonly port: number | undefined;
}

/** A MinIO bucket behind a proxy that can cut it off. */
interface TestBucket {
  readonly settings: Settings;
  setAvailable(isAvailable: boolean): void;
}

export class Testbed {
  readonly options: TestbedOptions;
  readonly #folder = mkdtempSync(join(tmpdir(), "lokits-memory-"));
  readonly #peaksMib = new Map<string, number>();
  #cluster: TestCluster | undefined;
  #closeBucket: (() => Promise<void>) | undefined;

  constructor(options: TestbedOptions) {
    this.options = options;
  }

  /** Runs the scenario, prints the peak memory of each process, and returns whether it passed. */
  async run(scenario: Scenario): Promise<boolean> {
    const violation = Promise.withResolvers<never>();
    const timer = setInterval(() => this.#sample(violation.reject), SAMPLE_INTERVAL_MS);
    const onTerminate = () => violation.reject(new Error("the run was terminated"));
    process.once("SIGTERM", onTerminate);
    let hasPassed = true;
    try {
      await Promise.race([scenario.run(this), violation.promise]);
    } catch (error) {
      hasPassed = false;
      console.log(`  FAILED: ${error}\n  the logs are in ${this.#folder}`);
      await this.#printHolders();
    }
    clearInterval(timer);
    process.off("SIGTERM", onTerminate);
    await this.#cluster?.stop("SIGKILL");
    await this.#closeBucket?.();
    for (const [name, peakMib] of this.#peaksMib)
      console.log(`  ${name}: peak ${peakMib} of ${this.limitMib(name)} MiB`);
    if (hasPassed) rmSync(this.#folder, { recursive: true, force: true });
    return hasPassed;
  }

  /** Returns the limit of a member such as "ingester-0". */
  limitMib(name: string): number {
    const role = name.replace(/-\d+$/, "");
    return this.options.limitsMib[role] ?? DEFAULT_LIMITS_MIB[role]!;
  }

  /** Starts the members, once for each scenario. `["all"]` starts a single process. */
  async start(roles: readonly string[], ...overrides: Settings[]): Promise<TestCluster> {
    const { port } = this.options;
    const ingesters = roles.filter((name) => name.startsWith("ingester")).length;
    const layers = [
      BASE_SETTINGS,
      { common: { replication_factor: Math.max(1, ingesters) } },
      roles.includes("all") ? SINGLE_PROCESS_SETTINGS : {},
      ...overrides,
    ];
    this.#cluster = new TestCluster({
      folder: this.#folder,
      roles,
      settings: layers.reduce(mergeSettings),
      before: (name) => limitCommand(this.limitMib(name) * MIB),
      ...(port !== undefined && { port }),
    });
    return await this.#cluster.start();
  }

  async startBucket(): Promise<TestBucket> {
    const minio = await startMinio();
    if (minio === undefined) throw new Error(WITHOUT_MINIO);
    await minio.makeBucket("logs");
    const proxy = await startSwitchableProxy(Number(new URL(minio.endpoint).port));
    this.#closeBucket = async () => {
      proxy.close();
      await minio.close();
    };
    const aws = {
      endpoint: `http://127.0.0.1:${proxy.port}`,
      bucketnames: "logs",
      region: "us-east-1",
      access_key_id: minio.keys.accessKeyId,
      secret_access_key: minio.keys.secretAccessKey,
      s3forcepathstyle: true,
      insecure: true,
    };
    const index = { prefix: "index_", period: "24h" };
    const period = { from: "2020-01-01", store: "tsdb", object_store: "s3", schema: "v13", index };
    const settings = { schema_config: { configs: [period] }, storage_config: { aws } };
    return { settings, setAvailable: proxy.setAvailable };
  }

  /** Prints what each process believes that it uses, in MiB by holder. */
  async #printHolders(): Promise<void> {
    for (const { name, url } of this.#cluster?.members.values() ?? []) {
      const signal = AbortSignal.timeout(METRICS_TIMEOUT_MS);
      const response = await fetch(`${url}/metrics`, { signal }).catch(() => undefined);
      const metrics = (await response?.text()) ?? "";
      const holders = Array.from(
        // Match only the holders with a nonzero value.
        metrics.matchAll(/^lokits_memory_used_bytes\{holder="(\w+)"\} ([1-9]\S*)/gm),
        ([, holder, bytes]) => `${holder} ${Math.round(Number(bytes) / MIB)}`,
      );
      console.log(`  ${name} has reserved: ${holders.join(", ")}`);
    }
  }

  #sample(fail: (error: Error) => void): void {
    for (const { name, child } of this.#cluster?.members.values() ?? []) {
      const status = readIfPresent(`/proc/${child.pid}/status`) ?? "";
      const usedMib = Math.round(Number(/RssAnon:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024);
      this.#peaksMib.set(name, Math.max(usedMib, this.#peaksMib.get(name) ?? 0));
      if (usedMib > this.limitMib(name)) fail(new Error(`${name} passed its memory limit`));
      const exitStatus = child.exitCode ?? child.signalCode;
      const wasKilledByScenario = child.killed && exitStatus === "SIGKILL";
      if (exitStatus && !wasKilledByScenario) fail(new Error(`${name} ended with ${exitStatus}`));
    }
  }
}

/** Returns the command prefix that shows a process the given memory limit. */
function limitCommand(limitBytes: number): string[] {
  const script = `mount -t tmpfs none /sys/fs/cgroup && echo ${limitBytes} > /sys/fs/cgroup/memory.max && exec "$@"`;
  // `-m` creates a mount namespace. Users other than root also need `-r`, which maps them to root.
  return ["unshare", process.getuid?.() === 0 ? "-m" : "-rm", "sh", "-c", script, "sh"];
}

/** Starts a TCP proxy that drops every connection while it is set to unavailable. */
async function startSwitchableProxy(targetPort: number) {
  const clients = new Set<Socket>();
  let isAvailable = true;
  const server = createServer((client) => {
    if (!isAvailable) return void client.destroy();
    const target = connect(targetPort, "127.0.0.1");
    const disconnect = () => {
      clients.delete(client);
      client.destroy();
      target.destroy();
    };
    clients.add(client);
    client.on("error", disconnect).on("close", disconnect).pipe(target);
    target.on("error", disconnect).pipe(client);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    close: () => void server.close(),
    setAvailable(value: boolean) {
      isAvailable = value;
      for (const client of clients) client.destroy();
    },
  };
}
