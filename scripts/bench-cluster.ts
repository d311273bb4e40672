/**
 * What a cluster costs, with the chart's settings and the load of the benchmark:
 *
 *   bun scripts/bench-cluster.ts [--lines 1500000]
 *
 * Needs Linux with unshare, nginx and memcached. Each time is given on the clock and as processor time of the role in question.
 */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ALL_ROLES, type TestCluster } from "../cmd/testing/cluster.ts";
import { BENCH_FOLDER } from "./bench/folder.ts";
import { LOAD, makeLoad, postLoad } from "./bench/load.ts";
import { median } from "./bench/measure.ts";
import { QUESTIONS, WINDOW } from "./bench/questions.ts";
import { cpuMs, peakBytes } from "./bench/subjects.ts";
import { yardsticks } from "./bench/yardsticks.ts";
import { flush } from "./cluster/faults.ts";
import { startTopology } from "./cluster/topology.ts";

const IDLE_MS = 30_000;
/** Ingesters keep what they have stored for a little less. */
const RETAINED_MS = 180_000;
const RUNS = 200;
/** The chart's; 512 for other roles. */
const LIMITS_MIB: Readonly<Record<string, number>> = { distributor: 256, ingester: 1024 };
const PANEL = 'sum by (app) (count_over_time({cluster="myeks"}[1m]))';

const { values } = parseArgs({ options: { lines: { type: "string", default: `${LOAD.lines}` } } });
const lines = Number(values.lines);
const load = join(BENCH_FOLDER, lines === LOAD.lines ? "load" : `load-${lines}`);
mkdirSync(BENCH_FOLDER, { recursive: true });
await makeLoad(load, { ...LOAD, lines });

// Ten members of memberlist, without a scheduler as in the chart.
const ROLES = [
  ...ALL_ROLES.filter((role) => role !== "query-scheduler"),
  "distributor-1",
  "gateway",
];
await withCluster(["ingester-0", "distributor", "gateway"], 1, push);
await withCluster(ROLES, 3, async (cluster) => {
  await Bun.sleep(IDLE_MS);
  // The first also looks after ingesters; the last is no member.
  const idling = ["distributor-1", "index-gateway", "gateway"].map(async (role) => {
    const idle = await costOf(cluster, role, () => Bun.sleep(IDLE_MS));
    console.log(`an idle ${role}: ${((100 * idle.cpuMs) / idle.ms).toFixed(1)} % of a core`);
  });
  await Promise.all(idling);
  await push(cluster);
  await askAll("just pushed", cluster, "gateway");
  const small = { query: '{app="auth"}', limit: "10", end: "2023-10-28T03:00:05Z" };
  await repeat("ten lines", cluster, "querier", small);
  await repeat("ten lines", cluster, "query-frontend", small);
  await repeat("a cached panel of 6 hours", cluster, "query-frontend", {
    query: PANEL,
    step: "60",
  });
  await flush({ cluster });
  await Bun.sleep(RETAINED_MS);
  await askAll("stored", cluster, "gateway");
  await askAll("stored, in one piece", cluster, "querier");
  for (const { name, child } of cluster.members.values())
    console.log(`${name}: ${Math.round(peakBytes(child.pid!) / 2 ** 20)} MiB at most`);
});

async function withCluster(
  roles: readonly string[],
  replication_factor: number,
  measure: (cluster: TestCluster) => Promise<void>,
): Promise<void> {
  console.log(`replication ${replication_factor}`);
  const folder = mkdtempSync(join(BENCH_FOLDER, "cluster-"));
  const settings = {
    // By the chart's index cache they would keep what they have stored for six minutes.
    ingester: { lifecycler: { ring: { replication_factor } }, chunk_retain_period: "0s" },
    limits_config: { per_stream_rate_limit: "1GB", per_stream_rate_limit_burst: "1GB" },
    // A push that is sent again on a busy machine would count twice.
    ingester_client: { remote_timeout: "1m", pool_config: { remote_timeout: "1m" } },
  };
  const topology = await startTopology({ folder, roles, settings, before: toldItsLimit });
  await measure(topology.cluster).finally(topology.stop);
  rmSync(folder, { recursive: true });
}

/** A role reads its limit where a container has it, in mounts of its own. Nothing enforces it: the peak is measured. */
function toldItsLimit(name: string): string[] {
  const bytes = (LIMITS_MIB[name.replace(/-\d+$/, "")] ?? 512) << 20;
  const script = 'mount -t tmpfs none "$0" && echo "$1" > "$0/memory.max" && shift && exec "$@"';
  return [
    "unshare",
    "--map-root-user",
    "--mount",
    "sh",
    "-c",
    script,
    "/sys/fs/cgroup",
    `${bytes}`,
  ];
}

async function push(cluster: TestCluster): Promise<void> {
  const url = `${cluster.url("gateway")}/loki/api/v1/push`;
  const { ms, cpuMs } = await costOf(cluster, "distributor", () => postLoad(load, url));
  console.log(`push: ${Math.round(ms)} ms (distributor ${cpuMs})`);
}

/** Each once, and past the cache of results. */
async function askAll(state: string, cluster: TestCluster, role: string): Promise<void> {
  console.log(`${state}; zstd takes ${Math.round(yardsticks(load)["zstd"]!.value)} ms`);
  for (const { name, logql: query, params } of QUESTIONS) {
    const { ms, cpuMs } = await costOf(cluster, "querier", () =>
      ask(cluster.url(role), { query, ...params }, { "Cache-Control": "no-cache" }),
    );
    console.log(`  ${name}: ${Math.round(ms)} ms (querier ${cpuMs})`);
  }
}

/** As many runs before as are counted: the first ones pay for compiling. */
async function repeat(
  what: string,
  cluster: TestCluster,
  role: string,
  params: Record<string, string>,
): Promise<void> {
  const all = [];
  for (let run = 0; run < 2 * RUNS; run++)
    all.push(await costOf(cluster, role, () => ask(cluster.url(role), params)));
  const times = all.slice(RUNS).map(({ ms }) => ms);
  const used = all.slice(RUNS).reduce((sum, { cpuMs }) => sum + cpuMs, 0) / RUNS;
  const [middle, best, mean] = [median(times), Math.min(...times), used].map((ms) => ms.toFixed(1));
  console.log(`${what} from the ${role}: median ${middle} ms, best ${best} (${role} ${mean})`);
}

async function costOf(cluster: TestCluster, role: string, work: () => Promise<unknown>) {
  const pid = cluster.members.get(role)!.child.pid!;
  const [before, startMs] = [cpuMs(pid), performance.now()];
  await work();
  return { ms: performance.now() - startMs, cpuMs: cpuMs(pid) - before };
}

async function ask(base: string, params: Record<string, string>, headers = {}): Promise<void> {
  const answer = await fetch(
    `${base}/loki/api/v1/query_range?${new URLSearchParams({ ...WINDOW, ...params })}`,
    { headers },
  );
  const text = await answer.text();
  if (answer.ok) return;
  console.log(`${params["query"]}: ${answer.status} ${text}`);
  process.exitCode = 1;
}
