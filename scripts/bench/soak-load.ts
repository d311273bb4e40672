/**
 * A soak test that pushes at half the server's peak rate while querying recent data.
 *
 * Usage: bun scripts/bench/soak-load.ts --seconds 1800
 *
 * An idle server is polled as often as `/ready`, to show the machine's own latency. The first fifth
 * of the run, at most five minutes, is warm-up. The temporary folder needs room for about a third
 * of the bytes sent.
 *
 * Exits with 1 in any of these cases:
 * - Resident memory grows by more than 5%.
 * - `/ready` takes more than 50 ms.
 * - The p99 of "needle", a search for absent text, is over three times its median.
 * - A request fails.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import {
  formatPercentiles,
  mean,
  quantile,
  reportMemoryGrowth,
  startIdleServer,
  startMonitoredServer,
} from "./monitored-server.ts";
import { buildPushBodies, restampBody } from "./soak-bodies.ts";
import type { RequestTiming } from "./soak-query-thread.ts";
import { createStealMeter, formatStealTime } from "./steal-time.ts";

const { values } = parseArgs({ options: { seconds: { type: "string", default: "1800" } } });
const seconds = Number(values.seconds);
const MAX_MEMORY_GROWTH = 1.05;
const MAX_READY_LATENCY_MS = 50;
const MAX_NEEDLE_P99_RATIO = 3;
const WARM_SECONDS = Math.min(300, seconds / 5);
/** The initial phase pushes at full speed without queries, to find the peak rate. */
const CALIBRATION_SECONDS = 20;
const CONNECTIONS = 4;
const BODY_LINES = 5000;
/** Enough bodies that no block repeats a line, which would compress unrealistically well. */
const BODIES = 100;

const bodies = buildPushBodies(BODIES, BODY_LINES);
const folder = mkdtempSync(join(tmpdir(), "lokits-soak-"));
// Disable heap statistics, because collecting them blocks the event loop and would delay `/ready`.
process.env["SOAK_NO_HEAP"] = "1";
const server = await startMonitoredServer(folder, [
  "-server.http-listen-port=0",
  "-distributor.ingestion-rate-limit-mb=10000",
  "-distributor.ingestion-burst-size-mb=10000",
  "-ingester.per-stream-rate-limit=10GB",
  "-ingester.per-stream-rate-limit-burst=10GB",
]);
const { url, child, samples } = server;
const idle = await startIdleServer();
const stop = new AbortController();
const failures = new Map<string, number>();
const readyLatencies: number[] = [];
const latencies: Record<string, number[]> = { "/ready": readyLatencies };
const pushed = { bytes: 0, bodies: 0 };
/** The target push rate in bytes per second. It is unlimited during calibration. */
let rate = Number.POSITIVE_INFINITY;
let startMs = performance.now();
// The bytes that the push loops have claimed since `startMs`. With `rate`, this gives the time at
// which the next push is due.
let scheduledBytes = 0;

const pushLoops = Array.from({ length: CONNECTIONS }, push);
await Bun.sleep(1000 * CALIBRATION_SECONDS);
const workerData = { url, idleUrl: idle.url };
const queryThread = new Worker(new URL("./soak-query-thread.ts", import.meta.url), { workerData });
queryThread.on("message", recordTiming).on("error", ({ message }) => recordFailure(message));
const peakRate = pushed.bytes / CALIBRATION_SECONDS;
rate = peakRate / 2;
server.begin();
startMs = performance.now();
scheduledBytes = 0;
console.log(`the peak rate is ${megabytes(peakRate)} a second; pushing at half of it`);
const recentSteal = createStealMeter();
const totalSteal = createStealMeter();
for (let elapsedSeconds = 0; elapsedSeconds < seconds; ) {
  const pause = Math.min(30, seconds - elapsedSeconds);
  await Bun.sleep(1000 * pause);
  elapsedSeconds += pause;
  const recent = samples.slice(-30);
  const rss = mean(recent.map(({ rss }) => rss));
  const maxBlockedMs = Math.max(...recent.map(({ busyMs }) => busyMs));
  console.log(
    `${elapsedSeconds} s: resident ${rss.toFixed(0)} MB, event loop blocked ${maxBlockedMs.toFixed(0)} ms at most, ${megabytes(pushed.bytes)} pushed; /ready ${formatPercentiles(readyLatencies)}; ${(100 * recentSteal()).toFixed(0)} % stolen`,
  );
}
stop.abort();
await Promise.all([...pushLoops, queryThread.terminate()]);
const growth = reportMemoryGrowth(samples, WARM_SECONDS);
for (const [name, times] of Object.entries(latencies))
  console.log(`${name}: ${formatPercentiles(times)}`);
for (const name of ["/ready", "idle server"]) {
  const times = latencies[name] ?? [];
  const late = times.filter((ms) => ms > MAX_READY_LATENCY_MS).length;
  console.log(`${name}: ${late} of ${times.length} over ${MAX_READY_LATENCY_MS} ms`);
}
console.log(formatStealTime(totalSteal()));
const needle = latencies.needle ?? [];
const ratio = quantile(needle, 0.99) / quantile(needle, 0.5);
console.log(`needle: p99 is ${ratio.toFixed(1)} times the median`);
for (const [text, count] of failures) console.log(`${count} times ${text}`);
idle.child.kill();
child.kill();
await new Promise((done) => child.once("exit", done));
rmSync(folder, { recursive: true, force: true });
const missedTarget =
  growth > MAX_MEMORY_GROWTH ||
  quantile(readyLatencies, 1) > MAX_READY_LATENCY_MS ||
  ratio > MAX_NEEDLE_P99_RATIO;
process.exit(missedTarget || failures.size > 0 ? 1 : 0);

async function push(): Promise<void> {
  while (!stop.signal.aborted) {
    const next = bodies[pushed.bodies++ % bodies.length]!;
    scheduledBytes += next.size;
    await Bun.sleep(Math.max(0, startMs + (1000 * scheduledBytes) / rate - performance.now()));
    const response = await fetch(`${url}/loki/api/v1/push`, {
      method: "POST",
      headers: { "Content-Type": "application/x-protobuf" },
      body: restampBody(next, Date.now()),
    });
    if (response.status !== 204) recordFailure(`push: ${response.status} ${await response.text()}`);
    pushed.bytes += next.size;
  }
}

function recordTiming({ name, startUnixMs, durationMs, status }: RequestTiming): void {
  const isWarm = startUnixMs - performance.timeOrigin - startMs > 1000 * WARM_SECONDS;
  if (isWarm) (latencies[name] ??= []).push(durationMs);
  if (status !== 200) recordFailure(`${name}: ${status}`);
}

function recordFailure(text: string): void {
  const short = text.slice(0, 200);
  failures.set(short, (failures.get(short) ?? 0) + 1);
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(0)} MB`;
}
