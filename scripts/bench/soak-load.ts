/**
 * Half of what the server takes at most, for a long time, beside a mix of queries over the last minutes: is its
 * memory flat, and does it answer soon?
 *
 *   bun scripts/bench/soak-load.ts --seconds 1800
 *
 * A server that does nothing is asked as often as `/ready`: what that takes is the machine's doing.
 *
 * The load is the benchmark's with the times of now. What is stored takes about a third of what
 * is sent, below the folder for temporary files. The first fifth of the time, five minutes at most, does not count. Exit
 * code 1 when resident memory grows by over 5 %, `/ready` takes over 50 ms once, the needle's p99 is over three times its median,
 * or a push or query fails.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import type { Asked } from "./soak-asker.ts";
import { bodyAt, makeBodies } from "./soak-bodies.ts";
import { judgeGrowth, mean, quantile, spread, startIdle, startSoaked } from "./soaked-server.ts";
import { stolenMeter, stolenText } from "./stolen.ts";

const { values } = parseArgs({ options: { seconds: { type: "string", default: "1800" } } });
const seconds = Number(values.seconds);
const GROWTH_MAX = 1.05;
const READY_MS = 50;
const NEEDLE_RATIO_MAX = 3;
const WARM_SECONDS = Math.min(300, seconds / 5);
/** As fast as the server takes them without queries, to know how much that is. */
const TOP_SECONDS = 20;
const CONNECTIONS = 4;
const BODY_LINES = 5000;
/** So many that no block has a line twice, which would compress as real ones do not. */
const BODIES = 100;

const bodies = makeBodies(BODIES, BODY_LINES);
const folder = mkdtempSync(join(tmpdir(), "lokits-soak-"));
// Counting the heap would hold up `/ready`.
process.env["SOAK_NO_HEAP"] = "1";
const server = await startSoaked(folder, [
  "-server.http-listen-port=0",
  "-distributor.ingestion-rate-limit-mb=10000",
  "-distributor.ingestion-burst-size-mb=10000",
  "-ingester.per-stream-rate-limit=10GB",
  "-ingester.per-stream-rate-limit-burst=10GB",
]);
const { url, child, samples } = server;
const idle = await startIdle();
const stop = new AbortController();
const failures = new Map<string, number>();
const ready: number[] = [];
const waits: Record<string, number[]> = { "/ready": ready };
const pushed = { bytes: 0, bodies: 0 };
/** Bytes a second; infinite at first. */
let rate = Number.POSITIVE_INFINITY;
let began = performance.now();
let sent = 0;

const work = Array.from({ length: CONNECTIONS }, push);
await Bun.sleep(1000 * TOP_SECONDS);
const workerData = { url, idleUrl: idle.url };
const asker = new Worker(new URL("./soak-asker.ts", import.meta.url), { workerData });
asker.on("message", note).on("error", ({ message }) => fail(message));
const top = pushed.bytes / TOP_SECONDS;
rate = top / 2;
server.begin();
[began, sent] = [performance.now(), 0];
console.log(`takes ${megabytes(top)} a second at most, gets half of that from now on`);
const stolenLately = stolenMeter();
const stolenInAll = stolenMeter();
for (let passed = 0; passed < seconds; ) {
  const pause = Math.min(30, seconds - passed);
  await Bun.sleep(1000 * pause);
  passed += pause;
  const recent = samples.slice(-30);
  const rss = mean(recent.map(({ rss }) => rss));
  const late = recent.map(({ busyMs }) => busyMs);
  console.log(
    `${passed} s: resident ${rss.toFixed(0)} MB, loop kept ${Math.max(...late).toFixed(0)} ms at most, ${megabytes(pushed.bytes)} pushed; /ready ${spread(ready)}; ${(100 * stolenLately()).toFixed(0)} % stolen`,
  );
}
stop.abort();
await Promise.all([...work, asker.terminate()]);
const growth = judgeGrowth(samples, WARM_SECONDS);
for (const [name, times] of Object.entries(waits)) console.log(`${name}: ${spread(times)}`);
for (const name of ["/ready", "idle server"]) {
  const times = waits[name] ?? [];
  const late = times.filter((ms) => ms > READY_MS).length;
  console.log(`${name}: ${late} of ${times.length} over ${READY_MS} ms`);
}
console.log(stolenText(stolenInAll()));
const needle = waits.needle ?? [];
const ratio = quantile(needle, 0.99) / quantile(needle, 0.5);
console.log(`needle: p99 is ${ratio.toFixed(1)} times the median`);
for (const [text, count] of failures) console.log(`${count} times ${text}`);
idle.child.kill();
child.kill();
await new Promise((done) => child.once("exit", done));
rmSync(folder, { recursive: true, force: true });
const isMissed = growth > GROWTH_MAX || quantile(ready, 1) > READY_MS || ratio > NEEDLE_RATIO_MAX;
process.exit(isMissed || failures.size > 0 ? 1 : 0);

async function push(): Promise<void> {
  while (!stop.signal.aborted) {
    const next = bodies[pushed.bodies++ % bodies.length]!;
    sent += next.size;
    await Bun.sleep(Math.max(0, began + (1000 * sent) / rate - performance.now()));
    const response = await fetch(`${url}/loki/api/v1/push`, {
      method: "POST",
      headers: { "Content-Type": "application/x-protobuf" },
      body: bodyAt(next, Date.now()),
    });
    if (response.status !== 204) fail(`push: ${response.status} ${await response.text()}`);
    pushed.bytes += next.size;
  }
}

function note({ name, atMs, tookMs, status }: Asked): void {
  const isWarm = atMs - performance.timeOrigin - began > 1000 * WARM_SECONDS;
  if (isWarm) (waits[name] ??= []).push(tookMs);
  if (status !== 200) fail(`${name}: ${status}`);
}

function fail(text: string): void {
  const short = text.slice(0, 200);
  failures.set(short, (failures.get(short) ?? 0) + 1);
}

function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(0)} MB`;
}
