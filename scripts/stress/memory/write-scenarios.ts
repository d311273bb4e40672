/** The memory scenarios of the write path: bursts, stalled peers, outages, WAL replays and compaction. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import type { TestCluster } from "../../../cmd/testing/cluster.ts";
import { DAY_MS } from "../../../core/model/schema.ts";
import { Random } from "../../../core/sim/random.ts";
import { readGauge, requestApi } from "../../harness/api.ts";
import type { Scenario } from "../../harness/scenario.ts";
import { defineScenario } from "../../harness/scenario.ts";
import { MIB, type Testbed } from "../../harness/testbed.ts";
import { Ledger, pushWithRetries, tryPush } from "./client.ts";

export const WRITE_SCENARIOS: readonly Scenario[] = [
  { name: "push-burst", isShort: true, run: pushBurst },
  { name: "stalled-peers", isShort: true, run: stalledPeers },
  { name: "store-outage", isShort: true, run: (testbed) => storeOutage(testbed, 1) },
  { name: "wal-replay", isShort: false, run: (testbed) => storeOutage(testbed, 10) },
  { name: "many-streams", isShort: false, run: manyStreams },
  { name: "overlapping-chunks", isShort: false, run: overlappingChunks },
  { name: "old-day", isShort: false, run: compactOldDay },
  {
    ...defineScenario("reference-cluster", { "outage-seconds": 60 }, referenceCluster),
    isShort: false,
  },
];

const INGESTERS = ["ingester-0", "ingester-1", "ingester-2"];
/** Pushes of about 4 MB, 1 MB and 100 kB. */
const LARGE_PUSHES = { streams: 20, streamsPerPush: 20, linesPerStream: 200, paddingBytes: 900 };
const LONG_LINES = { streams: 40, streamsPerPush: 4, linesPerStream: 32, paddingBytes: 8000 };
const SMALL_PUSHES = { streams: 200, streamsPerPush: 20, linesPerStream: 10, paddingBytes: 400 };
const MEMORY_REJECTION = /memory|too many outstanding/;
const BURST_PUSHES = 40;
const SHUFFLED_PUSHES = 400;
const STALL_MS = 3000;
/** An outage must show in the metrics within this time. */
const OUTAGE_NOTICE_SECONDS = 60;
const COMPACTION_TIMEOUT_MS = 300_000;
const DRAIN_TIMEOUT_SECONDS = 900;

/** Many agents send large pushes to one process at once: plain ones, then highly compressed ones. */
async function pushBurst(testbed: Testbed): Promise<void> {
  const url = (await testbed.start(["all"])).url("all");
  // More agents bring more streams.
  const streams = LARGE_PUSHES.streams * testbed.options.scale;
  const ledger = new Ledger({ ...LARGE_PUSHES, streams });
  await runBurst(testbed, () => pushWithRetries(url, ledger.nextBody()));
  // This body is tiny when compressed, but expands to 16 MB.
  const values = Array(1000).fill([`${Date.now()}000000`, "x".repeat(16_000)]);
  const compressed = gzipSync(JSON.stringify({ streams: [{ stream: { job: "gzip" }, values }] }));
  await runBurst(testbed, () => tryPush(url, compressed, { "Content-Encoding": "gzip" }));
  await ledger.verify(url);
}

/** The pushes of one stream arrive in random order, so that all its chunks overlap in time. */
async function overlappingChunks(testbed: Testbed): Promise<void> {
  const { scale } = testbed.options;
  const url = (await testbed.start(["all"])).url("all");
  const ledger = new Ledger({ ...LARGE_PUSHES, streams: 1, streamsPerPush: 1 });
  const bodies = Array.from({ length: SHUFFLED_PUSHES * scale }, () => ledger.nextBody());
  const random = new Random(1);
  while (bodies.length > 0)
    await pushWithRetries(url, bodies.splice(random.int(0, bodies.length), 1)[0]!);
  await flush(url);
  // A query needs one block of each chunk. At a larger scale, those no longer fit.
  if (scale === 1) await ledger.verify(url);
  else await ledger.verify(url).catch((error) => assert.match(String(error), MEMORY_REJECTION));
}

/** One process joins and packs a past day of many small chunks, as the default server does. */
async function compactOldDay(testbed: Testbed): Promise<void> {
  const cluster = await testbed.start(["all"], {
    compactor: { compaction_interval: "30s", join_after: "6h", pack_after: "24h" },
  });
  const url = cluster.url("all");
  // A push gives each stream about 1 MB, and the flush after it makes that a chunk.
  const shape = { streams: 4, streamsPerPush: 4, linesPerStream: 1000, paddingBytes: 900 };
  const ledger = new Ledger({ ...shape, ageMs: 3 * DAY_MS });
  for (let push = 0; push < 15 * testbed.options.scale; push++) {
    await pushWithRetries(url, ledger.nextBody());
    await flush(url);
  }
  const readLog = () => readFileSync(cluster.logPath("all"), "utf8");
  const logStart = readLog().length;
  const deadlineMs = Date.now() + testbed.options.scale * COMPACTION_TIMEOUT_MS;
  while (!/packed cold chunks.*updated index segments/s.test(readLog().slice(logStart))) {
    assert.ok(Date.now() < deadlineMs, "the compactor did not finish");
    await sleep(1000);
  }
  assert.match(readLog(), /joined small chunks/);
  await ledger.verify(url);
}

/** Bursts arrive through the gateway while one ingester, all of them, or the distributor is frozen. */
async function stalledPeers(testbed: Testbed): Promise<void> {
  const cluster = await testbed.start([...INGESTERS, "distributor", "gateway"]);
  const url = cluster.url("gateway");
  const body = new Ledger(LARGE_PUSHES).nextBody();
  for (const names of [["ingester-0"], INGESTERS, ["distributor"]]) {
    await pushWithRetries(url, body);
    await Promise.all([freeze(cluster, names), runBurst(testbed, () => tryPush(url, body))]);
  }
  await pushWithRetries(url, body);
}

/**
 * A process takes `limitMultiple` times its memory limit while the bucket is away. It is killed,
 * replays its WAL without the bucket, and stores everything once the bucket is back.
 */
async function storeOutage(testbed: Testbed, limitMultiple: number): Promise<void> {
  const bucket = await testbed.startBucket();
  const cluster = await testbed.start(["all"], bucket.settings, {
    // With deletes enabled, a restarted process answers no query until it has read the requests.
    compactor: { retention_enabled: false },
    ingester: { flush_check_period: "2s" },
  });
  const url = cluster.url("all");
  const ledger = new Ledger(LONG_LINES);
  bucket.setAvailable(false);
  await ledger.write(url, limitMultiple * testbed.options.scale * testbed.limitMib("all") * MIB);
  await cluster.restart("all", "SIGKILL");
  // The new process has every line, but cannot know that the store has no others.
  await assert.rejects(ledger.verify(url), /the result is incomplete/);
  await ledger.verify(url, { isStrict: false });
  bucket.setAvailable(true);
  await flush(url);
  assert.equal(await readGauge(url, "lokits_ingester_spilled_bytes"), 0);
  await ledger.verify(url);
}

/** The open chunks of many streams would together exceed the limit. */
async function manyStreams(testbed: Testbed): Promise<void> {
  const { scale } = testbed.options;
  const url = (await testbed.start(["all"])).url("all");
  const ledger = new Ledger({ ...SMALL_PUSHES, streams: 2000 * scale, streamsPerPush: 200 });
  await ledger.write(url, scale * testbed.limitMib("all") * MIB);
  // If the flush is far behind, the list of waiting chunks may be too long for a query.
  await ledger.verify(url).catch((error) => assert.match(String(error), MEMORY_REJECTION));
  await flush(url);
  await ledger.verify(url);
}

/**
 * Three replicas take a steady load and serve a dashboard. Meanwhile the bucket is away, and one
 * ingester is killed in the middle of that outage.
 */
async function referenceCluster(
  testbed: Testbed,
  { "outage-seconds": outageSeconds }: { "outage-seconds": number },
): Promise<void> {
  const { scale } = testbed.options;
  const bucket = await testbed.startBucket();
  const roles = [...INGESTERS, "distributor", "querier", "query-frontend", "compactor", "gateway"];
  const cluster = await testbed.start(roles, bucket.settings, {
    limits_config: {
      split_queries_by_interval: "15m",
      max_query_parallelism: 90,
      query_timeout: "5m",
    },
    querier: { max_concurrent: 16 },
  });
  const url = cluster.url("gateway");
  const ledger = new Ledger(SMALL_PUSHES);
  const statusCounts: Record<number, number> = {};
  const done = new AbortController();

  async function injectFaults(): Promise<void> {
    await sleep(10_000);
    // Some lines should be in the bucket when it goes away.
    await Promise.all(INGESTERS.map((name) => requestFlush(cluster.url(name))));
    bucket.setAvailable(false);
    await sleep((outageSeconds * 1000) / 2);
    await cluster.restart("ingester-1", "SIGKILL");
    await sleep((outageSeconds * 1000) / 2);
    const ingesterUrl = cluster.url("ingester-0");
    const reportedSeconds = await readGauge(ingesterUrl, "lokits_ingester_store_outage_seconds");
    assert.ok(
      reportedSeconds > outageSeconds - OUTAGE_NOTICE_SECONDS,
      "the outage is not reported",
    );
    const spilledBytes = await readGauge(ingesterUrl, "lokits_ingester_spilled_bytes");
    console.log(`  ingester-0 has spilled ${Math.round(spilledBytes / MIB)} MiB`);
    bucket.setAvailable(true);
    await sleep(10_000);
  }

  await Promise.all([
    injectFaults().finally(() => done.abort()),
    repeat(1000, done.signal, () => ledger.write(url, (scale * MIB) / 2)),
    repeat(30_000, done.signal, () => refreshDashboard(url, statusCounts)),
  ]);
  console.log(`  dashboard responses by status: ${JSON.stringify(statusCounts)}`);
  await ledger.verify(url);
  await Promise.all(INGESTERS.map((name) => flush(cluster.url(name))));
  await ledger.verify(url);
}

const DASHBOARD_PANELS = [
  '{job="ledger"}',
  '{job="ledger"} |= "level=error"',
  '{group="g1"} | logfmt | ms > 990',
  'sum(rate({job="ledger"}[1m]))',
  'sum by (group) (bytes_rate({job="ledger"}[1m]))',
  'sum(count_over_time({job="ledger"} |= "level=error" [1m]))',
  'topk(5, sum by (pod) (count_over_time({group="g2"}[1m])))',
  'sum by (level) (count_over_time({group="g3"} | logfmt [1m]))',
  'avg_over_time({group="g4"} | logfmt | unwrap ms [1m]) by (group)',
  'max_over_time({group="g5"} | logfmt | unwrap ms [1m]) by (pod)',
  'quantile_over_time(0.99, {group="g6"} | logfmt | unwrap ms [1m]) by (group)',
  'sum(count_over_time({group="g7"} |~ "ms=9[0-9]{2} " [1m]))',
];

/** Loads all panels at once. A panel may fail only for the outage or for a limit that it names. */
async function refreshDashboard(url: string, statusCounts: Record<number, number>): Promise<void> {
  const loadPanel = async (query: string) => {
    const response = await requestApi(url, "query_range", { query, since: "15m", step: "15" });
    const text = await response.text();
    statusCounts[response.status] = (statusCounts[response.status] ?? 0) + 1;
    const isExplained = text.includes("object store") || MEMORY_REJECTION.test(text);
    assert.ok(response.ok || isExplained, `${query} got ${response.status}: ${text}`);
  };
  await Promise.all(DASHBOARD_PANELS.map(loadPanel));
}

async function runBurst({ options }: Testbed, send: () => Promise<unknown>): Promise<void> {
  await Promise.all(Array.from({ length: BURST_PUSHES * options.scale }, send));
}

async function repeat(intervalMs: number, signal: AbortSignal, work: () => Promise<void>) {
  while (!signal.aborted) await Promise.all([work(), sleep(intervalMs)]);
}

/** Suspends the processes of the named members for STALL_MS, and then resumes them. */
export async function freeze(cluster: TestCluster, names: readonly string[]): Promise<void> {
  const processes = names.map((name) => cluster.members.get(name)!.child);
  for (const child of processes) child.kill("SIGSTOP");
  await sleep(STALL_MS);
  for (const child of processes) child.kill("SIGCONT");
}

function requestFlush(url: string): Promise<Response> {
  return fetch(`${url}/flush`, { method: "POST" });
}

/** Waits until an ingester has stored and indexed all its chunks. */
export async function flush(url: string): Promise<void> {
  const deadlineMs = Date.now() + DRAIN_TIMEOUT_SECONDS * 1000;
  while ((await requestFlush(url)).status !== 204) {
    assert.ok(Date.now() < deadlineMs, `${url} did not finish its flush`);
    await sleep(1000);
  }
}
