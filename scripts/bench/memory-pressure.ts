/**
 * Runs concurrent queries that make a series of every line, and checks that the server stays alive,
 * responsive and within its memory limit.
 *
 * bun scripts/bench/memory-pressure.ts --queries 6 --address-kib 4330000
 *
 * `--address-kib` sets `ulimit -v`. Bun reserves 3.3 GB of address space at start-up, and the
 * process may use the rest. Without it, the limit is that of the cgroup or the machine.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { formatPercentiles, startMonitoredServer } from "./monitored-server.ts";

const { values } = parseArgs({
  options: {
    queries: { type: "string", default: "6" },
    "address-kib": { type: "string", default: "unlimited" },
  },
});
const PUSHES = 100;
const STREAMS_PER_PUSH = 40;
const LINES_PER_STREAM = 50;

const folder = mkdtempSync(join(tmpdir(), "lokits-hungry-"));
const flags = [
  "-server.http-listen-port=0",
  "-distributor.ingestion-rate-limit-mb=1000",
  "-distributor.ingestion-burst-size-mb=1000",
  // The default limit would stop the queries at 501 series, long before memory runs out.
  "-querier.max-query-series=0",
];
// Disable heap statistics, because collecting them blocks the event loop and would delay `/ready`.
process.env["SOAK_NO_HEAP"] = "1";
const { url, child, samples } = await startMonitoredServer(folder, flags, values["address-kib"]);
const firstLineMs = Date.now() - 3_600_000;
for (let index = 0; index < PUSHES; index++) await push(index);
const peakMbBefore = peakMb();
const latencies: number[] = [];
const done = new AbortController();
const polling = pollReadiness();
samples.length = 0;
const responses = await Promise.all(Array.from({ length: Number(values.queries) }, runQuery));
done.abort();
await polling;
const blockedMs = samples.map(({ busyMs }) => busyMs);
console.log(`memory at most ${peakMbBefore} MB before, ${peakMb()} MB after`);
console.log(
  `/ready ${formatPercentiles(latencies)}; event loop blocked ${formatPercentiles(blockedMs)} of CPU time`,
);
for (const summary of responses) console.log(summary);
const isAlive = (await fetch(`${url}/ready`)).ok;
child.kill();
await new Promise((ended) => child.once("exit", ended));
rmSync(folder, { recursive: true, force: true });
process.exit(isAlive ? 0 : 1);

async function push(index: number): Promise<void> {
  const streams = Array.from({ length: STREAMS_PER_PUSH }, (_, stream) => ({
    stream: { app: "hungry", pod: `pod-${stream * LINES_PER_STREAM + (index % LINES_PER_STREAM)}` },
    values: Array.from({ length: LINES_PER_STREAM }, (_, line) => {
      const id = `${index}-${stream}-${line}`;
      const msg = `order ${id} `.repeat(8);
      return [`${firstLineMs + 30_000 * index + line}000000`, JSON.stringify({ id, msg, n: line })];
    }),
  }));
  const response = await fetch(`${url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ streams }),
  });
  if (response.status !== 204) throw new Error(`push: ${response.status}`);
}

async function runQuery(): Promise<string> {
  const query = 'sum by (id, msg) (count_over_time({app="hungry"} | json [1h]))';
  const times = { start: `${firstLineMs / 1000}`, end: `${Date.now() / 1000}`, step: "60" };
  const response = await fetch(
    `${url}/loki/api/v1/query_range?${new URLSearchParams({ query, ...times })}`,
  );
  const text = await response.text();
  return `${response.status} ${text.slice(0, 100)}`;
}

async function pollReadiness(): Promise<void> {
  while (!done.signal.aborted) {
    const startMs = performance.now();
    await (await fetch(`${url}/ready`)).arrayBuffer();
    latencies.push(performance.now() - startMs);
    await Bun.sleep(20);
  }
}

function peakMb(): number {
  const status = readFileSync(`/proc/${child.pid}/status`, "utf8");
  return Math.round(Number(status.match(/VmHWM:\s+(\d+)/)![1]) / 1024);
}
