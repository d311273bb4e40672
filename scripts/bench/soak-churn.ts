/**
 * A soak test for memory leaks. Pods come and go, a dashboard refreshes, lines are deleted on
 * request, and retention removes old chunks. The server runs as `npm start` runs it, and is observed
 * only from outside.
 *
 * Usage: bun scripts/bench/soak-churn.ts [--minutes 120] [--speed 1]
 *
 * A default server needs days to reach a steady state, because it keeps chunks in memory for two
 * hours and retains lines for much longer. The test shortens those periods to minutes, so that the
 * amount of data is constant over the second half of the run. `--speed` shortens them further and
 * raises the load by the same factor, which shows a leak sooner.
 *
 * Exits with 1 if a request fails, if no delete request or retention took effect, or if resident
 * memory grows by 5 MB an hour or more over the second half. The anonymous part must pass on its own
 * too, because the kernel may drop pages of mapped files at any time, which would hide a leak.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { getOrInsert } from "../../core/model/maps.ts";
import { corpus } from "./corpus.ts";
import { Lokits, stopServer } from "./fleet/subjects.ts";
import { MB, mean } from "./monitored-server.ts";
import { memoryBytes } from "./processes.ts";

const { values: flags } = parseArgs({
  options: {
    minutes: { type: "string", default: "120" },
    speed: { type: "string", default: "1" },
  },
});
const durationMinutes = Number(flags.minutes);
/** The length of a minute of the workload. */
const MINUTE_MS = 60_000 / Number(flags.speed);

const MAX_GROWTH_MB_PER_HOUR = 5;
const SAMPLE_INTERVAL_MS = 1000;
const SCRAPE_INTERVAL_MS = 15_000;
const LINES_PER_PUSH = 100;
const PUSHES_PER_MINUTE = 60;
const PODS_PER_APP = 20;
const POD_LIFETIME_MINUTES = 2;
const RETENTION_MINUTES = 15;
const DASHBOARD = [
  '{app="gateway"}',
  '{cluster="myeks"} |= "deadbeefcafe"',
  'sum by (app) (count_over_time({cluster="myeks"} |= "error" [1m]))',
  'sum by (http_status) (count_over_time({app="checkout"} | json | __error__="" [1m]))',
];

interface Sample {
  readonly minute: number;
  readonly megabytes: number;
}

const samples: Record<"resident" | "anonymous" | "heap", Sample[]> = {
  resident: [],
  anonymous: [],
  heap: [],
};
const folder = mkdtempSync(join(tmpdir(), "lokits-soak-"));
const server = await (await Lokits.open()).start({ folder }, shortenedPeriods());
const { pid } = server.processes.get("all")!;
/** An endless supply of lines. `push` ignores their timestamps, so `span` is arbitrary. */
const lines = corpus({ seed: 1, lines: Number.MAX_SAFE_INTEGER, pods: PODS_PER_APP, span: 1 });
const startMs = Date.now();
const endMs = startMs + 60_000 * durationMinutes;
let failedRequests = 0;

console.log(`soaking ${server.url} for ${durationMinutes} minutes`);
await Promise.all([
  repeat(MINUTE_MS / PUSHES_PER_MINUTE, push),
  repeat(MINUTE_MS / 2, refreshDashboard),
  repeat(5 * MINUTE_MS, requestDelete),
  repeat(SAMPLE_INTERVAL_MS, sampleMemory),
  repeat(SCRAPE_INTERVAL_MS, sampleHeap),
  repeat(60_000, printProgress),
]);

const isFlat =
  Math.max(reportGrowth("resident"), reportGrowth("anonymous")) < MAX_GROWTH_MB_PER_HOUR;
reportGrowth("heap");
const processedDeletes = await countProcessedDeletes();
const hasExpired = await haveFirstStreamsExpired();
console.log(
  `${failedRequests} failed requests, ${processedDeletes} processed deletes, retention applied: ${hasExpired}`,
);
await stopServer(server);
rmSync(folder, { recursive: true, force: true });
process.exit(isFlat && failedRequests === 0 && processedDeletes > 0 && hasExpired ? 0 : 1);

function shortenedPeriods() {
  const minutes = (count: number) => `${Math.round(count * MINUTE_MS)}ms`;
  return {
    ingester: {
      chunk_idle_period: minutes(2),
      max_chunk_age: minutes(5),
      flush_check_period: minutes(0.5),
      wal: { checkpoint_duration: minutes(5) },
    },
    compactor: {
      compaction_interval: minutes(5),
      retention_enabled: true,
      retention_delete_delay: minutes(2),
      delete_request_store: "filesystem",
      delete_request_cancel_period: minutes(1),
    },
    limits_config: { retention_period: minutes(RETENTION_MINUTES) },
  };
}

/** Runs an action at a fixed rate until the test ends. */
async function repeat(intervalMs: number, action: () => unknown): Promise<void> {
  for (let dueMs = startMs + intervalMs; dueMs <= endMs; dueMs += intervalMs) {
    await Bun.sleep(Math.max(0, dueMs - Date.now()));
    await action();
  }
}

/** Pushes the next lines. All pods get a new name, and so a new stream, after each lifetime. */
async function push(): Promise<void> {
  const nowMs = Date.now();
  const generation = Math.floor((nowMs - startMs) / (POD_LIFETIME_MINUTES * MINUTE_MS));
  const streams = new Map<object, { stream: object; values: string[][] }>();
  for (let index = 0; index < LINES_PER_PUSH; index++) {
    const { labels, line } = lines.next().value;
    const stream = { ...labels, pod: `${labels.pod}-${generation}` };
    const timestamp = `${nowMs}${String(index).padStart(6, "0")}`;
    getOrInsert(streams, labels, () => ({ stream, values: [] })).values.push([timestamp, line]);
  }
  await request("push", {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ streams: [...streams.values()] }),
  });
}

async function refreshDashboard(): Promise<void> {
  for (const query of DASHBOARD) {
    await request(`query_range?${new URLSearchParams({ query, ...lastMinutes(10) })}`);
  }
}

async function requestDelete(): Promise<void> {
  const query = '{app="checkout"} |= "error"';
  await request(`delete?${new URLSearchParams({ query, ...lastMinutes(5) })}`, { method: "POST" });
}

async function countProcessedDeletes(): Promise<number> {
  const requests: { status: string }[] = JSON.parse(await request("delete"));
  return requests.filter(({ status }) => status === "processed").length;
}

/** Whether the first generation of pods is gone from the index. */
async function haveFirstStreamsExpired(): Promise<boolean> {
  const start = new Date(startMs).toISOString();
  const parameters = new URLSearchParams({ "match[]": '{pod=~".+-0"}', start });
  const { data = [] } = JSON.parse(await request(`series?${parameters}`));
  return data.length === 0;
}

function lastMinutes(count: number): { start: string; end: string } {
  const nowMs = Date.now();
  const toSeconds = (ms: number) => String(Math.floor(ms / 1000));
  return { start: toSeconds(nowMs - count * MINUTE_MS), end: toSeconds(nowMs) };
}

async function request(route: string, options?: RequestInit): Promise<string> {
  const response = await fetch(`${server.url}/loki/api/v1/${route}`, options);
  const body = await response.text();
  if (!response.ok) {
    failedRequests++;
    console.log(`${route}: ${response.status} ${body.slice(0, 200)}`);
  }
  return body;
}

function sampleMemory(): void {
  record(samples.resident, memoryBytes(pid, "VmRSS"));
  record(samples.anonymous, memoryBytes(pid, "RssAnon"));
}

async function sampleHeap(): Promise<void> {
  const metrics = await (await fetch(`${server.url}/metrics`)).text();
  record(samples.heap, Number(/^go_memstats_heap_inuse_bytes (\S+)/m.exec(metrics)![1]));
}

function record(series: Sample[], bytes: number): void {
  series.push({ minute: elapsedMinutes(), megabytes: bytes / MB });
}

function elapsedMinutes(): number {
  return (Date.now() - startMs) / 60_000;
}

function printProgress(): void {
  const now = elapsedMinutes();
  const figures = Object.entries(samples).map(([name, series]) => {
    const recent = series.filter(({ minute }) => minute > now - 1);
    return `${name} ${mean(recent.map(({ megabytes }) => megabytes)).toFixed(1)} MB`;
  });
  console.log(`${Math.round(now)} min: ${figures.join(", ")}`);
}

/** Prints and returns the growth over the second half of the run, in MB an hour. */
function reportGrowth(name: keyof typeof samples): number {
  const secondHalf = samples[name].filter(({ minute }) => minute >= durationMinutes / 2);
  const level = mean(secondHalf.map(({ megabytes }) => megabytes));
  const growth = slopePerHour(secondHalf);
  console.log(`second half: ${name} ${level.toFixed(0)} MB, ${growth.toFixed(1)} MB an hour`);
  return growth;
}

/** Returns the slope of the least-squares line through the samples. */
function slopePerHour(series: readonly Sample[]): number {
  const middle = mean(series.map(({ minute }) => minute));
  const covariance = mean(series.map(({ minute, megabytes }) => (minute - middle) * megabytes));
  const variance = mean(series.map(({ minute }) => (minute - middle) ** 2));
  return (60 * covariance) / variance;
}
