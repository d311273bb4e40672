/** Starts, calls and meters the processes of one deployment of the cluster workload. */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type Program, TestCluster } from "../../../cmd/testing/cluster.ts";
import { mergeSettings, type Settings } from "../../../cmd/testing/member-settings.ts";
import { Random } from "../../../core/lib/bytes/random.ts";
import { expectOk } from "../../harness/api.ts";
import { exactCpuMs, peakBytes } from "../../harness/processes.ts";
import { sum } from "../../harness/statistics.ts";
import { post } from "../load.ts";
import { sendQuery, type TimedResponse } from "./client.ts";
import type { Group, Site, Topology } from "./cluster-topologies.ts";
import type { PushBody } from "./pushes.ts";
import type { Query } from "./queries.ts";
import { SlowS3 } from "./slow-s3.ts";
import { getLogqlUrl } from "./subjects.ts";

const TIMEOUT_MS = 600_000;
/** A member that uses less CPU time in a second has no background work left. */
const QUIET_CPU_MS = 50;
/** Some members never get that quiet, such as ingesters that keep checking very many streams. */
const MAX_SETTLE_SECONDS = 120;

export interface Cost {
  readonly ms: number;
  /** By member. */
  readonly cpuMs: ReadonlyMap<string, number>;
  readonly reads: number;
  readonly writes: number;
}

export class Deployment {
  readonly bucket = new SlowS3();
  readonly topology: Topology;
  /** The peak resident memory of each member's processes. */
  readonly peakBytes = new Map<string, number>();
  readonly #folder: string;
  readonly #cluster: TestCluster;
  readonly #running = new Set<string>();
  /** The CPU time of each member's ended processes, less the time that its processes took to start. */
  readonly #pastCpuMs = new Map<string, number>();
  readonly #random = new Random(1);
  #overrides: Settings = {};

  constructor(
    program: Program,
    createTopology: (site: Site) => Topology,
    { folder, nowSeconds }: Omit<Site, "s3Url">,
  ) {
    mkdirSync(folder, { recursive: true });
    this.#folder = folder;
    this.topology = createTopology({ folder, nowSeconds, s3Url: this.bucket.url });
    this.#cluster = new TestCluster({
      program,
      folder,
      roles: this.topology.members,
      configure: (name, layout) =>
        mergeSettings(this.topology.configure(name, layout), this.#overrides),
    });
  }

  /** Runs the work, and then kills the members, because an orderly stop would flush everything. */
  async use(work: () => Promise<void>): Promise<void> {
    await this.#cluster.assignPorts(...this.topology.members);
    try {
      await work();
    } finally {
      await this.#cluster.stop("SIGKILL");
      await this.bucket.stop();
    }
  }

  async start(names: readonly string[], overrides: Settings = {}): Promise<void> {
    this.#overrides = overrides;
    const startOne = async (name: string) => {
      await this.#cluster.run(name);
      await this.#cluster.ready(name);
      this.#addCpuMs(name, -exactCpuMs(this.#cluster.child(name).pid));
      this.#running.add(name);
    };
    await Promise.all(names.map(startOne));
  }

  async stop(names: readonly string[]): Promise<void> {
    this.recordPeaks();
    const stopOne = async (name: string) => {
      const child = this.#cluster.child(name);
      this.#running.delete(name);
      child.kill("SIGTERM");
      this.#addCpuMs(name, await child.wait());
    };
    await Promise.all(names.map(stopOne));
  }

  /** Afterwards, only the bucket has lines. */
  wipeDisks(): void {
    for (const name of this.topology.members)
      rmSync(join(this.#folder, name), { recursive: true, force: true });
  }

  /** Sends the bodies one after another, as an agent sends the lines of a stream. */
  async push(bodies: readonly PushBody[]): Promise<void> {
    for (const body of bodies)
      await post(`${this.#pickUrl("write")}/loki/api/v1/push`, body, this.topology.headers?.write);
  }

  query(query: Query): Promise<TimedResponse> {
    const url = this.#pickUrl("read");
    const server = { queryUrl: (sent: Query) => getLogqlUrl(url, sent) };
    return sendQuery(server, query, this.topology.headers?.read);
  }

  /** Waits for the uploads, and for all but the last small index segments. */
  async flush(name: string): Promise<void> {
    await this.#request(name, "/flush", "POST");
    await waitUntil(
      `${name} has flushed`,
      async () =>
        (await this.readMetric(name, /^loki_ingester_flush_queue_length/)) === 0 &&
        (await this.readMetric(name, /^lokits_segment_pending_chunks/)) < 100,
    );
  }

  /** Returns the sum of the series that match. */
  async readMetric(name: string, series: RegExp): Promise<number> {
    const lines = (await this.#request(name, "/metrics")).split("\n");
    const matching = lines.filter((line) => series.test(line));
    return sum(matching.map((line) => Number(line.split(" ").at(-1))));
  }

  async measure(work: () => Promise<unknown>): Promise<Cost> {
    const { bucket, topology } = this;
    const { reads, writes } = bucket;
    const before = topology.members.map((name) => this.#getCpuMs(name));
    const startMs = performance.now();
    await work();
    return {
      ms: performance.now() - startMs,
      cpuMs: new Map(
        topology.members.map((name, index) => [name, this.#getCpuMs(name) - before[index]!]),
      ),
      reads: bucket.reads - reads,
      writes: bucket.writes - writes,
    };
  }

  /** Waits until every member has been quiet for that many seconds in a row. */
  async settle(seconds: number): Promise<void> {
    for (let quiet = 0, waited = 0; quiet < seconds && waited < MAX_SETTLE_SECONDS; waited++) {
      const { cpuMs } = await this.measure(() => Bun.sleep(1000));
      quiet = Math.max(...cpuMs.values()) < QUIET_CPU_MS ? quiet + 1 : 0;
    }
  }

  recordPeaks(): void {
    for (const name of this.#running) {
      const bytes = peakBytes(this.#cluster.child(name).pid);
      this.peakBytes.set(name, Math.max(bytes, this.peakBytes.get(name) ?? 0));
    }
  }

  /** Waits until the members that follow the ring see exactly the running ingesters as active. */
  async waitForRing(): Promise<void> {
    const expected = this.#listRunning("ingesters").length;
    for (const name of this.#listRunning("ringWatchers"))
      await waitUntil(
        `${name} sees ${expected} ingesters`,
        async () => (await this.#request(name, "/ring")).match(/"ACTIVE"/g)?.length === expected,
      );
  }

  #request(name: string, path: string, method = "GET"): Promise<string> {
    const headers = { Accept: "application/json", ...this.topology.headers?.admin };
    return expectOk(fetch(`${this.#cluster.url(name)}${path}`, { method, headers }));
  }

  /** Chooses any running member, as a Kubernetes Service would. */
  #pickUrl(group: Group): string {
    return this.#cluster.url(this.#random.pick(this.#listRunning(group)));
  }

  #listRunning(group: Group): string[] {
    return this.topology.groups[group].filter((name) => this.#running.has(name));
  }

  #addCpuMs(name: string, ms: number): void {
    this.#pastCpuMs.set(name, (this.#pastCpuMs.get(name) ?? 0) + ms);
  }

  #getCpuMs(name: string): number {
    const runningMs = this.#running.has(name) ? exactCpuMs(this.#cluster.child(name).pid) : 0;
    return (this.#pastCpuMs.get(name) ?? 0) + runningMs;
  }
}

export async function waitUntil(condition: string, holds: () => Promise<boolean>): Promise<void> {
  for (const deadline = performance.now() + TIMEOUT_MS; !(await holds()); await Bun.sleep(500))
    if (performance.now() > deadline) throw new Error(`timed out waiting until ${condition}`);
}
