/**
 * A soak test that pushes at half the server's peak rate while querying recent data.
 *
 * An idle server is polled as often as `/ready`, to show the machine's own latency. The first fifth
 * of the run, at most five minutes, is warm-up. The temporary folder needs room for about a third
 * of the bytes sent.
 */

import assert from "node:assert/strict";
import { Worker } from "node:worker_threads";
import { expectOk } from "../../harness/api.ts";
import { defineScenario } from "../../harness/scenario.ts";
import { formatPercentiles, median, quantile } from "../../harness/statistics.ts";
import type { Testbed } from "../../harness/testbed.ts";
import { startDaemon } from "../../integration/daemon.ts";
import { freePorts } from "../../integration/free-port.ts";
import { createStealMeter, formatStealTime } from "../steal-time.ts";
import { buildPushBodies, restampBody } from "./bodies.ts";
import { reportResidentGrowth, sampleMemory } from "./memory-trend.ts";
import type { RequestTiming } from "./query-thread.ts";

const MAX_MEMORY_GROWTH = 1.05;
const MAX_READY_LATENCY_MS = 50;
const MAX_NEEDLE_P99_RATIO = 3;
/** The initial phase pushes at full speed without queries, to find the peak rate. */
const CALIBRATION_SECONDS = 20;
const CONNECTIONS = 4;
const BODY_LINES = 5000;
/** Enough bodies that no block repeats a line, which would compress unrealistically well. */
const BODIES = 100;

export const scenario = defineScenario("load", { seconds: 1800 }, async (testbed, { seconds }) => {
  const bodies = buildPushBodies(BODIES, BODY_LINES);
  const server = await testbed.startDefault();
  const url = server.url("all");
  const workerData = { url, idleUrl: await startIdleServer(testbed) };
  let pushCount = 0;

  /** Pushes at no more than the given rate, and returns the rate that it reached. */
  async function pushFor(durationSeconds: number, bytesPerSecond: number): Promise<number> {
    const startMs = performance.now();
    let bytes = 0;
    const pushNext = async () => {
      const next = bodies[pushCount++ % bodies.length]!;
      bytes += next.size;
      await Bun.sleep(Math.max(0, startMs + (1000 * bytes) / bytesPerSecond - performance.now()));
      const headers = { "Content-Type": "application/x-protobuf" };
      const body = restampBody(next, Date.now());
      await expectOk(fetch(`${url}/loki/api/v1/push`, { method: "POST", headers, body }));
    };
    await Promise.all(
      Array.from({ length: CONNECTIONS }, () => testbed.repeat(durationSeconds, 0, pushNext)),
    );
    return bytes / durationSeconds;
  }

  const peakRate = await pushFor(CALIBRATION_SECONDS, Number.POSITIVE_INFINITY);
  console.log(`  the peak rate is ${(peakRate / 1e6).toFixed(0)} MB a second; pushing at half`);
  const warmSeconds = Math.min(300, seconds / 5);
  const warmUnixMs = Date.now() + 1000 * warmSeconds;
  const latencies: Record<string, number[]> = {};
  const failures = new Set<string>();
  const thread = new Worker(new URL("./query-thread.ts", import.meta.url), { workerData });
  testbed.defer(() => thread.terminate());
  thread.on("error", ({ message }) => failures.add(message));
  thread.on("message", ({ name, startUnixMs, durationMs, status }: RequestTiming) => {
    if (startUnixMs > warmUnixMs) (latencies[name] ??= []).push(durationMs);
    if (status !== 200) failures.add(`${name}: ${status}`);
  });
  const readStealTime = createStealMeter();
  const [samples] = await Promise.all([
    sampleMemory(testbed, server, { seconds, isResidentOnly: true }),
    pushFor(seconds, peakRate / 2),
  ]);

  for (const [name, times] of Object.entries(latencies))
    console.log(`  ${name}: ${formatPercentiles(times)}`);
  console.log(`  ${formatStealTime(readStealTime())}`);
  const growth = reportResidentGrowth(samples, warmSeconds);
  const { needle = [], "/ready": ready = [] } = latencies;
  assert.deepEqual([...failures], []);
  assert.ok(growth <= MAX_MEMORY_GROWTH, "resident memory grew");
  assert.ok(quantile(ready, 1) <= MAX_READY_LATENCY_MS, "/ready was slow");
  assert.ok(quantile(needle, 0.99) <= MAX_NEEDLE_P99_RATIO * median(needle), "needle was uneven");
});

/** Starts a server that responds immediately, and returns its URL. */
async function startIdleServer(testbed: Testbed): Promise<string> {
  const port = await freePorts(1);
  const script = `Bun.serve({ hostname: "127.0.0.1", port: ${port}, fetch: () => new Response() })`;
  const idle = await startDaemon([process.execPath, "-e", script], `127.0.0.1:${port}`);
  testbed.defer(idle.stop);
  return `http://${idle.address}`;
}
