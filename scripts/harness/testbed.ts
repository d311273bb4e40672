/**
 * Starts the servers of one scenario, watches them, and cleans up. The scenario fails as soon as a
 * server dies, or its anonymous resident memory passes its limit, which is when the kernel would
 * kill it. A server sees that limit as /sys/fs/cgroup/memory.max in a mount namespace of its own.
 */
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readIfPresent } from "../../cmd/platform/cgroup.ts";
import { type ClusterOptions, type Program, TestCluster } from "../../cmd/testing/cluster.ts";
import { mergeSettings, type Settings } from "../../cmd/testing/member-settings.ts";
import { startMinio, WITHOUT_MINIO } from "../integration/minio.ts";
import type { S3Service } from "../integration/s3-service.ts";
import { readHolders } from "./api.ts";
import { baseSettings } from "./settings.ts";

export const MIB = 1 << 20;
const REQUEST_HOLDERS = ["pushes", "queries", "frontend", "index_downloads", "grpc"];
const RELEASE_TIMEOUT_MS = 30_000;
const SAMPLE_INTERVAL_MS = 20;
const METRICS_TIMEOUT_MS = 3000;

/** The limits of the reference deployment in MiB, and that of a small single process ("all"). */
export const REFERENCE_LIMITS_MIB: Readonly<Record<string, number>> = {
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

const NO_RATE_LIMIT_FLAGS = [
  "-distributor.ingestion-rate-limit-mb=10000",
  "-distributor.ingestion-burst-size-mb=10000",
  "-ingester.per-stream-rate-limit=10GB",
  "-ingester.per-stream-rate-limit-burst=10GB",
];

interface TestbedOptions {
  readonly scale: number;
  readonly limitsMib: Readonly<Record<string, number>>;
  readonly port?: number | undefined;
  readonly keepsFolder?: boolean;
  readonly program?: Program | undefined;
}

/** A MinIO bucket behind a proxy that can cut it off. */
interface TestBucket {
  readonly settings: Settings;
  setAvailable(isAvailable: boolean): void;
}

export class Testbed {
  readonly options: TestbedOptions;
  readonly #peaksMib = new Map<string, number>();
  readonly #cleanups: (() => unknown)[] = [];
  readonly #ended = new AbortController();
  #folder: string | undefined;
  #cluster: TestCluster | undefined;
  #hasLimits = false;

  constructor(options: TestbedOptions) {
    this.options = options;
  }

  /** A temporary folder, which is kept if the scenario fails. */
  get folder(): string {
    return (this.#folder ??= mkdtempSync(join(tmpdir(), "lokits-scenario-")));
  }

  /** Aborts when the scenario has ended. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /** Runs a scenario, prints the peak memory of each limited server, and returns whether it passed. */
  async run(scenario: () => Promise<void>, interrupt?: AbortSignal): Promise<boolean> {
    const violation = Promise.withResolvers<never>();
    const timer = setInterval(() => this.#sample(violation.reject), SAMPLE_INTERVAL_MS);
    interrupt?.addEventListener("abort", () => violation.reject(new Error("interrupted")));
    let hasPassed = true;
    try {
      await Promise.race([scenario(), violation.promise]);
    } catch (error) {
      hasPassed = false;
      console.log(`  FAILED: ${error}`);
      if (this.#hasLimits) await this.#printHolders();
    }
    clearInterval(timer);
    this.#ended.abort();
    await this.#cluster?.stop("SIGKILL");
    for (const cleanup of this.#cleanups.reverse()) await cleanup();
    for (const [name, peakMib] of this.#peaksMib)
      console.log(`  ${name}: peak ${peakMib} of ${this.limitMib(name)} MiB`);
    if (hasPassed && !this.options.keepsFolder)
      rmSync(this.folder, { recursive: true, force: true });
    else console.log(`  the data and logs are in ${this.folder}`);
    return hasPassed;
  }

  /** Waits until no running server holds memory for a request, and throws if one keeps it. */
  async expectIdleHolders(): Promise<void> {
    const deadlineMs = performance.now() + RELEASE_TIMEOUT_MS;
    for (const { name, url, child } of this.#cluster?.members.values() ?? []) {
      // The gateway serves no metrics.
      if (name === "gateway") continue;
      while (child.isRunning) {
        const holders = await readHolders(url, AbortSignal.timeout(RELEASE_TIMEOUT_MS));
        const held = holders.filter(
          ([holder, bytes]) => bytes !== 0 && REQUEST_HOLDERS.includes(holder),
        );
        if (held.length === 0) break;
        if (performance.now() > deadlineMs)
          throw new Error(`${name} still holds ${held.join("; ")}`);
        await Bun.sleep(100);
      }
    }
  }

  /** Registers work for the end of the scenario, whether it passes or fails. */
  defer(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  /** Runs an action at most once in each interval, for `seconds` or until the scenario ends. */
  async repeat(seconds: number, intervalMs: number, action: () => unknown): Promise<void> {
    const endMs = performance.now() + 1000 * seconds;
    while (!this.signal.aborted && performance.now() < endMs)
      await Promise.all([Bun.sleep(Math.min(intervalMs, endMs - performance.now())), action()]);
  }

  /** Starts servers in place of any earlier ones. */
  async launch(options: Partial<ClusterOptions> & { hasLimits?: boolean }): Promise<TestCluster> {
    await this.#cluster?.stop("SIGKILL");
    const { port, program } = this.options;
    this.#hasLimits = options.hasLimits ?? false;
    const before = (name: string) =>
      this.#hasLimits ? limitCommand(this.limitMib(name) * MIB) : [];
    const defaults = { folder: this.folder, roles: ["all"], port, program, before };
    this.#cluster = new TestCluster({ ...defaults, ...options });
    return await this.#cluster.start();
  }

  /** Starts the single process "all" with the benchmark's configuration. */
  startSingle(settings: Settings = {}, { hasLimits = false } = {}): Promise<TestCluster> {
    return this.launch({
      settings,
      hasLimits,
      configure: (name, { folder, getAddress }) => baseSettings({ folder }, getAddress(name).port),
    });
  }

  /** Starts the single process "all" without a configuration file, and without rate limits. */
  startDefault(...flags: string[]): Promise<TestCluster> {
    return this.launch({
      configure: (name, { getAddress }) => [
        `-server.http-listen-port=${getAddress(name).port}`,
        ...NO_RATE_LIMIT_FLAGS,
        ...flags,
      ],
    });
  }

  /** Returns the limit of a member such as "ingester-0". */
  limitMib(name: string): number {
    const role = name.replace(/-\d+$/, "");
    return this.options.limitsMib[role] ?? REFERENCE_LIMITS_MIB[role]!;
  }

  /** Starts members under their memory limits. `["all"]` starts a single process. */
  async start(roles: readonly string[], ...overrides: Settings[]): Promise<TestCluster> {
    const ingesters = roles.filter((name) => name.startsWith("ingester")).length;
    const layers = [
      BASE_SETTINGS,
      { common: { replication_factor: Math.max(1, ingesters) } },
      roles.includes("all") ? SINGLE_PROCESS_SETTINGS : {},
      ...overrides,
    ];
    return await this.launch({ roles, settings: layers.reduce(mergeSettings), hasLimits: true });
  }

  /** Starts MinIO with the bucket "logs". */
  async startMinio(): Promise<Required<S3Service>> {
    const minio = await startMinio();
    if (minio === undefined) throw new Error(WITHOUT_MINIO);
    this.defer(minio.close);
    await minio.makeBucket("logs");
    return minio;
  }

  async startBucket(): Promise<TestBucket> {
    const minio = await this.startMinio();
    const proxy = await startSwitchableProxy(Number(new URL(minio.endpoint).port));
    this.defer(proxy.close);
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
      const holders = (await readHolders(url, signal).catch(() => []))
        .filter(([, bytes]) => bytes > 0)
        .map(([holder, bytes]) => `${holder} ${Math.round(bytes / MIB)}`);
      console.log(`  ${name} has reserved: ${holders.join(", ")}`);
    }
  }

  #sample(fail: (error: Error) => void): void {
    for (const { name, child } of this.#cluster?.members.values() ?? []) {
      if (child.failure !== undefined) fail(new Error(`${name} ended with ${child.failure}`));
      if (!this.#hasLimits) continue;
      const status = readIfPresent(`/proc/${child.pid}/status`) ?? "";
      const usedMib = Math.round(Number(/RssAnon:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024);
      this.#peaksMib.set(name, Math.max(usedMib, this.#peaksMib.get(name) ?? 0));
      if (usedMib > this.limitMib(name)) fail(new Error(`${name} passed its memory limit`));
    }
  }
}

/** Returns the command prefix that shows a process the given memory limit. */
export function limitCommand(limitBytes: number): string[] {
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
