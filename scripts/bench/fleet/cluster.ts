/**
 * Measures one deployment on the cluster workload. It stores and compacts a history, loads recent
 * lines, and then answers queries. New lines arrive between the queries and not during them, so
 * that replication does not blur their CPU time and all results can be compared.
 */
import type { Settings } from "../../../cmd/testing/member-settings.ts";
import { readTable } from "../../../core/storage/chunk/decode.ts";
import { chunkInObject } from "../../../core/storage/chunk/object.ts";
import { SEGMENTS_PREFIX } from "../../../core/storage/store/segments/keys.ts";
import { mean, median, sum } from "../../harness/statistics.ts";
import { inspectResponse, type TimedResponse } from "./client.ts";
import { type Cost, type Deployment, waitUntil } from "./cluster-deployment.ts";
import { type ClusterPlan, type Load, SMALL_PUSHES } from "./cluster-plan.ts";
import { LAST_HOUR } from "./live-plan.ts";
import { ALL_STREAMS, moveToWindow } from "./queries.ts";
import { type Column, type Rows, summarizeFamilies } from "./report.ts";

const S3_LATENCY_MS = 20;
/** Hours pass in seconds, so ingesters must look for old chunks more often than by default. */
const FAST_FORWARD = { ingester: { flush_check_period: "500ms" } };
const COMPACTOR = {
  target: "compactor",
  compactor: { compaction_interval: "2s", retention_delete_delay: "1s" },
};
const SUCCESSFUL_PASSES = /^loki_boltdb_shipper_compact_tables_operation_total\{.*success/;
/** Compaction has ended when this many passes have changed the bucket by less than a lease does. */
const IDLE = { passes: 3, maxChangedBytes: 10_000 };
const DASHBOARD = { refreshes: 3, intervalSeconds: 5, pauseMs: 2000 };
/** Lets the third replica catch up, and keeps one query's garbage out of the next one's time. */
const QUERY_PAUSE_MS = 100;

export async function measureCluster(
  name: string,
  deployment: Deployment,
  plan: ClusterPlan,
): Promise<Column> {
  const run = new ClusterRun(deployment, plan);
  const phases = {
    "storing the history": () => run.storeHistory(),
    compacting: () => run.compact(),
    "loading recent lines": () => run.loadRecent(),
    "querying stored lines": () => run.query("stored"),
    "querying recent lines": () => run.query("recent"),
    "refreshing the dashboard": () => run.refreshDashboard(),
    "sending small pushes": () => run.sendSmallPushes(),
  };
  await deployment.use(async () => {
    for (const [phase, work] of Object.entries(phases)) {
      console.error(`${name}: ${phase}`);
      await work();
    }
  });
  const answers = run.responses.map((response) => inspectResponse({ language: "LogQL" }, response));
  return { name, rows: run.rows, answers };
}

class ClusterRun {
  readonly rows: Rows = {};
  readonly responses: TimedResponse[] = [];
  readonly #deployment: Deployment;
  readonly #plan: ClusterPlan;
  #liveSeconds = 0;

  constructor(deployment: Deployment, plan: ClusterPlan) {
    this.#deployment = deployment;
    this.#plan = plan;
  }

  async storeHistory(): Promise<void> {
    const deployment = this.#deployment;
    const { write, ingesters } = deployment.topology.groups;
    const writePath = [...new Set([...write, ...ingesters])];
    await deployment.start(writePath, FAST_FORWARD);
    await deployment.waitForRing();
    await deployment.settle(2);
    const cost = await deployment.measure(async () => {
      await this.#pushAcrossRestart(this.#plan.history, FAST_FORWARD);
      // The third replica may be behind.
      await deployment.settle(1);
      await Promise.all(ingesters.map((name) => deployment.flush(name)));
      await deployment.settle(2);
      // Loki uploads its index only now.
      await deployment.stop(writePath);
    });
    this.#addByRole("history: CPU ms", cost.cpuMs);
    this.rows["history: PUT requests"] = cost.writes;
    this.#addInventory("history");
  }

  async compact(): Promise<void> {
    const deployment = this.#deployment;
    const { members } = deployment.topology;
    const compactor = members.find((name) => name === "compactor") ?? members[0]!;
    await deployment.start([compactor], COMPACTOR);
    const cost = await deployment.measure(async () => {
      let lastChange = { bytes: Number.NEGATIVE_INFINITY, passes: 0 };
      await waitUntil("compaction no longer changes the bucket", async () => {
        const passes = await deployment.readMetric(compactor, SUCCESSFUL_PASSES);
        const bytes = sum(this.#listObjects("").map(({ length }) => length));
        if (Math.abs(bytes - lastChange.bytes) > IDLE.maxChangedBytes)
          lastChange = { bytes, passes };
        return passes - lastChange.passes >= IDLE.passes;
      });
      await deployment.stop([compactor]);
    });
    this.rows["compacted: CPU ms"] = getTotalCpuMs(cost);
    this.rows["compacted: S3 requests"] = cost.reads + cost.writes;
    this.#addInventory("compacted");
  }

  async loadRecent(): Promise<void> {
    const deployment = this.#deployment;
    const { recent, nowSeconds, queries } = this.#plan;
    const { members, groups } = deployment.topology;
    deployment.wipeDisks();
    await deployment.start(members);
    await deployment.waitForRing();
    await deployment.settle(2);
    const cost = await deployment.measure(async () => {
      await this.#pushAcrossRestart(recent);
      // lokits puts off indexing a bulk load until it is queried. That work belongs to the load.
      const newest = { logql: ALL_STREAMS, start: nowSeconds - 1, end: nowSeconds, instant: false };
      await deployment.query({ ...queries.recent[0]!, ...newest });
      await deployment.settle(3);
    });
    this.#addByRole("load: CPU ms", cost.cpuMs);
    this.rows["load: active streams"] = await deployment.readMetric(
      groups.ingesters[0]!,
      /^loki_ingester_memory_streams[{ ]/,
    );
    deployment.bucket.latencyMs = S3_LATENCY_MS;
  }

  async query(part: "stored" | "recent"): Promise<void> {
    const responses: TimedResponse[] = [];
    const costs: Cost[] = [];
    for (const query of this.#plan.queries[part]) {
      const send = async () => responses.push(await this.#deployment.query(query));
      costs.push(await this.#deployment.measure(send));
      await this.#pushLive(1);
      await Bun.sleep(QUERY_PAUSE_MS);
    }
    this.responses.push(...responses);
    for (const [title, ms] of Object.entries(summarizeFamilies(responses, "ms")))
      this.rows[`${part}: ${title}`] = ms;
    const { members, groups } = this.#deployment.topology;
    const getMeanCpuMs = (name: string) => mean(costs.map(({ cpuMs }) => cpuMs.get(name)!));
    this.#addByRole(
      `${part}: mean CPU ms`,
      new Map(members.map((name) => [name, getMeanCpuMs(name)])),
    );
    this.rows[`${part}: S3 requests of a query`] = mean(costs.map(({ reads }) => reads));
    // Each query counts by its CPU time, so the large ones decide.
    if (groups.read.length > 1)
      this.rows[`${part}: busiest replica's % of the CPU time`] =
        (100 * sum(costs.map(({ cpuMs }) => Math.max(...cpuMs.values())))) /
        sum(costs.map(getTotalCpuMs));
  }

  async refreshDashboard(): Promise<void> {
    const { panels, nowSeconds } = this.#plan;
    const costs: Cost[] = [];
    for (let round = 0; round <= DASHBOARD.refreshes; round++) {
      await this.#pushLive(DASHBOARD.intervalSeconds);
      await Bun.sleep(DASHBOARD.pauseMs);
      const endSeconds = nowSeconds + this.#liveSeconds;
      const sendPanels = async () => {
        const queries = panels.map((panel) => moveToWindow(panel, LAST_HOUR, endSeconds));
        const responses = queries.map((query) => this.#deployment.query(query));
        this.responses.push(...(await Promise.all(responses)));
      };
      costs.push(await this.#deployment.measure(sendPanels));
    }
    const [opening, ...refreshes] = costs;
    this.rows["dashboard: opening ms"] = opening!.ms;
    this.rows["dashboard: refresh ms"] = median(refreshes.map(({ ms }) => ms));
    this.rows["dashboard: refresh CPU ms"] = median(refreshes.map(getTotalCpuMs));
  }

  async sendSmallPushes(): Promise<void> {
    const deployment = this.#deployment;
    await deployment.settle(1);
    const { cpuMs } = await deployment.measure(async () => {
      await deployment.push(this.#plan.smallPushes);
      await deployment.settle(1);
    });
    this.#addByRole("CPU µs per push of 10 lines", cpuMs, 1000 / SMALL_PUSHES.count);
    deployment.recordPeaks();
    this.#addByRole("peak MB", deployment.peakBytes, 2 ** -20);
  }

  async #pushAcrossRestart({ before, during, after }: Load, overrides?: Settings): Promise<void> {
    const deployment = this.#deployment;
    // A single process is not restarted.
    const restarted = deployment.topology.groups.ingesters.slice(1, 2);
    await deployment.push(before);
    await deployment.stop(restarted);
    await deployment.waitForRing();
    await deployment.push(during);
    await deployment.start(restarted, overrides);
    await deployment.waitForRing();
    await deployment.push(after);
  }

  #pushLive(seconds: number): Promise<void> {
    const first = this.#liveSeconds;
    this.#liveSeconds += seconds;
    return this.#deployment.push(this.#plan.live.slice(first, this.#liveSeconds));
  }

  /** Adds a row with the total and, if there are several roles, one for each. */
  #addByRole(title: string, byMember: ReadonlyMap<string, number>, scale = 1): void {
    this.rows[title] = scale * sum([...byMember.values()]);
    const roles = Map.groupBy([...byMember], ([name]) => name.replace(/-\d+$/, ""));
    for (const [role, members] of roles.size > 1 ? roles : []) {
      const total = scale * sum(members.map(([, value]) => value));
      if (total > 0) this.rows[`${title}, ${role}`] = total;
    }
  }

  #addInventory(phase: string): void {
    const getMb = (prefix: string) =>
      sum(this.#listObjects(prefix).map(({ length }) => length)) / 1e6;
    // Chunk keys start with the tenant, which is `fake` when authentication is off.
    const blocks = this.#listObjects("fake/").flatMap(
      (body) => readTable(chunkInObject(body)).blocks,
    );
    this.rows[`${phase}: copies of a line`] =
      sum(blocks.map(({ rows }) => rows)) / this.#plan.historyLines;
    this.rows[`${phase}: stored MB`] = getMb("");
    this.rows[`${phase}: segment MB`] = getMb(SEGMENTS_PREFIX);
  }

  #listObjects(prefix: string): Uint8Array[] {
    const objects = [...this.#deployment.bucket.objects];
    return objects.flatMap(([key, { body }]) => (key.startsWith(prefix) ? [body] : []));
  }
}

function getTotalCpuMs({ cpuMs }: Cost): number {
  return sum([...cpuMs.values()]);
}
