/**
 * A soak test with many pushing and tailing clients. It samples the server's resident memory, heap
 * and event loop lag.
 *
 * Usage: bun scripts/bench/soak.ts --pushers 200 --tails 50 --seconds 600
 *
 * The server normally keeps recent lines in memory for many minutes, which would look like a leak.
 * The test therefore flushes every 20 seconds, so that memory levels off within the first minute.
 *
 * Exits with 1 in any of these cases:
 * - Memory grows by more than 10% after the warm-up.
 * - A pushed line is missing.
 * - A tail neither delivers a line nor reports it as dropped.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import {
  formatPercentiles,
  MB,
  mean,
  reportMemoryGrowth,
  startMonitoredServer,
} from "./monitored-server.ts";

const { values } = parseArgs({
  options: {
    pushers: { type: "string", default: "200" },
    tails: { type: "string", default: "50" },
    seconds: { type: "string", default: "600" },
  },
});
const pushers = Number(values.pushers);
const tails = Number(values.tails);
const seconds = Number(values.seconds);
const LINES_PER_PUSH = 10;
const FLUSH_EVERY_MS = 20_000;
const MAX_MEMORY_GROWTH = 1.1;
/** The warm-up period, in which caches fill and code is compiled. */
const WARM_SECONDS = Math.min(60, seconds / 5);

const folder = mkdtempSync(join(tmpdir(), "lokits-soak-"));
const stop = new AbortController();
/** At the end, `expectedInTails` should equal `tailedLines + droppedByTails`. */
const counts = {
  acceptedLines: 0,
  rejectedPushes: 0,
  tailedLines: 0,
  droppedByTails: 0,
  expectedInTails: 0,
};
const latencies: { ready: number[]; query: number[] } = { ready: [], query: [] };
let runStartMs = performance.now();
let reportedSamples = 0;
const server = await startMonitoredServer(folder, [
  "-server.http-listen-port=0",
  "-ingester.checkpoint-duration=30s",
  "-distributor.ingestion-rate-limit-mb=1000",
  "-distributor.ingestion-burst-size-mb=1000",
  "-querier.max-concurrent-tail-requests=1000",
]);
const { samples } = server;
const tailSockets = await Promise.all(
  Array.from({ length: tails }, (_, index) => openTail(server.url, index)),
);
server.begin();
runStartMs = performance.now();
const pushLoops = Array.from({ length: pushers }, (_, index) => push(server.url, index));
const pollers = [
  poll(`${server.url}/ready`, latencies.ready),
  poll(smallQueryUrl(server.url), latencies.query),
  flushPeriodically(server.url),
];
while (performance.now() - runStartMs < seconds * 1000) {
  await Bun.sleep(1000);
  if (samples.length - reportedSamples >= 30) report();
}
stop.abort();
await Promise.all([...pushLoops, ...pollers]);
// Give the tails up to five seconds to catch up.
for (
  let waited = 0;
  counts.tailedLines + counts.droppedByTails < counts.expectedInTails && waited < 50;
  waited++
) {
  await Bun.sleep(100);
}
for (const socket of tailSockets) socket.close();
report();
const storedLines = await countLines(server.url);
server.child.kill();
await new Promise((done) => server.child.once("exit", done));
rmSync(folder, { recursive: true, force: true });

const growth = reportMemoryGrowth(samples, WARM_SECONDS);
const missingFromTails = counts.expectedInTails - counts.tailedLines - counts.droppedByTails;
console.log(
  `${counts.acceptedLines} lines pushed, ${storedLines} found, ${counts.rejectedPushes} pushes refused; of ${counts.expectedInTails} followed lines ${counts.tailedLines} tailed, ${counts.droppedByTails} dropped, ${missingFromTails} unseen`,
);
console.log(
  `/ready ${formatPercentiles(latencies.ready)}; a small query ${formatPercentiles(latencies.query)} (clients share the processors)`,
);
process.exit(
  growth > MAX_MEMORY_GROWTH || storedLines !== counts.acceptedLines || missingFromTails > 0
    ? 1
    : 0,
);

function report(): void {
  const recent = samples.slice(reportedSamples);
  reportedSamples = samples.length;
  const last = samples.at(-1);
  const maxLagMs = Math.max(0, ...recent.map(({ lateMs }) => lateMs));
  const residentMb = mean(recent.map(({ rss }) => rss)).toFixed(0);
  const heapMb = mean(recent.map(({ heap }) => heap / MB)).toFixed(0);
  const buffersMb = mean(recent.map(({ extra }) => extra / MB)).toFixed(0);
  const memory = `resident ${residentMb} MB, heap ${heapMb} MB, buffers ${buffersMb} MB`;
  const lag = `timers at most ${maxLagMs.toFixed(0)} ms late`;
  const lines = `${counts.acceptedLines} pushed, ${counts.tailedLines} tailed, ${counts.droppedByTails} dropped`;
  console.log(
    `${last?.second.toFixed(0)} s: ${memory}, ${last?.objects} objects, ${lag}; ${lines}`,
  );
}

async function push(url: string, index: number): Promise<void> {
  // Stagger the clients.
  await Bun.sleep((1000 * index) / pushers);
  while (!stop.signal.aborted) {
    const now = BigInt(Date.now()) * 1_000_000n;
    const lines = Array.from({ length: LINES_PER_PUSH }, (_, line) => [
      String(now + BigInt(line)),
      `level=info pusher=${index} n=${counts.acceptedLines + line} msg="an order of ${index * 7} items was shipped" took=${line}ms`,
    ]);
    const stream = { app: "soak", pusher: String(index) };
    const response = await fetch(`${url}/loki/api/v1/push`, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ streams: [{ stream, values: lines }] }),
    });
    await response.arrayBuffer();
    if (response.status === 204) {
      counts.acceptedLines += LINES_PER_PUSH;
      // Only the first `tails` pushers have a tail on their stream.
      if (index < tails) counts.expectedInTails += LINES_PER_PUSH;
    } else counts.rejectedPushes++;
    await Bun.sleep(1000);
  }
}

/** Tails the stream of the pusher with this index, if there is one. */
async function openTail(url: string, index: number): Promise<WebSocket> {
  const params = new URLSearchParams({ query: `{app="soak", pusher="${index}"}` });
  const socket = new WebSocket(`${url.replace("http", "ws")}/loki/api/v1/tail?${params}`);
  socket.onmessage = ({ data }) => {
    const { streams, dropped_entries } = JSON.parse(String(data)) as {
      streams: { values: unknown[] }[];
      dropped_entries?: unknown[] | null;
    };
    for (const { values } of streams) counts.tailedLines += values.length;
    counts.droppedByTails += dropped_entries?.length ?? 0;
  };
  socket.onclose = ({ code, reason }) => {
    if (!stop.signal.aborted) console.log(`a tail was closed: ${code} ${reason}`);
  };
  await new Promise((open, failed) => {
    socket.onopen = open;
    socket.onerror = failed;
  });
  return socket;
}

/** Requests the URL four times a second and records the latencies. */
async function poll(url: string, times: number[]): Promise<void> {
  while (!stop.signal.aborted) {
    const startMs = performance.now();
    await (await fetch(url)).arrayBuffer();
    times.push(performance.now() - startMs);
    await Bun.sleep(250);
  }
}

async function flushPeriodically(url: string): Promise<void> {
  // Sleep in short steps to notice the end of the test promptly.
  for (let wait = 0; !stop.signal.aborted; wait += 100) {
    await Bun.sleep(100);
    if (wait < FLUSH_EVERY_MS) continue;
    wait = 0;
    const { status } = await fetch(`${url}/flush`, { method: "POST" });
    if (status >= 300) console.log(`/flush: ${status}`);
  }
}

function smallQueryUrl(url: string): string {
  const params = new URLSearchParams({ query: '{app="soak", pusher="7"}', limit: "10" });
  return `${url}/loki/api/v1/query_range?${params}`;
}

async function countLines(url: string): Promise<number> {
  const query = `sum(count_over_time({app="soak"}[${seconds + 120}s]))`;
  const response = await fetch(`${url}/loki/api/v1/query?${new URLSearchParams({ query })}`);
  const { data } = (await response.json()) as { data: { result: { value: [number, string] }[] } };
  return Number(data.result[0]?.value[1] ?? 0);
}
