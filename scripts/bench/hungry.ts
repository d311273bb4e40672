/**
 * Queries that want more memory than there is, all at once: does the process live, within its limit, and answer
 * others meanwhile? Each makes a series of every line.
 *
 *   bun scripts/bench/hungry.ts --queries 6 --address-kib 4330000
 *
 * The second is `ulimit -v`: Bun takes addresses for 3.3 GB at its start, and what is beyond is the memory that the
 * process may use. Without it that is the control group's or the machine's.
 */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { spread, startSoaked } from "./soaked-server.ts";

const { values } = parseArgs({
  options: {
    queries: { type: "string", default: "6" },
    "address-kib": { type: "string", default: "unlimited" },
  },
});
const PUSHES = 100;
const STREAMS = 40;
const LINES = 50;

const folder = mkdtempSync(join(tmpdir(), "lokits-hungry-"));
const flags = [
  "-server.http-listen-port=0",
  "-distributor.ingestion-rate-limit-mb=1000",
  "-distributor.ingestion-burst-size-mb=1000",
  // With it they would end at their 501st series, long before memory does.
  "-querier.max-query-series=0",
];
// Counting the heap would hold up `/ready`.
process.env["SOAK_NO_HEAP"] = "1";
const { url, child, samples } = await startSoaked(folder, flags, values["address-kib"]);
const begin = Date.now() - 3_600_000;
for (let index = 0; index < PUSHES; index++) await push(index);
const before = peakMb();
const waits: number[] = [];
const done = new AbortController();
const asking = askReady();
samples.length = 0;
const answers = await Promise.all(Array.from({ length: Number(values.queries) }, ask));
done.abort();
await asking;
const kept = samples.map(({ busyMs }) => busyMs);
console.log(`memory at most ${before} MB before, ${peakMb()} MB after`);
console.log(`/ready ${spread(waits)}; loop kept ${spread(kept)} of processor time`);
for (const answer of answers) console.log(answer);
const lives = (await fetch(`${url}/ready`)).ok;
child.kill();
await new Promise((ended) => child.once("exit", ended));
rmSync(folder, { recursive: true, force: true });
process.exit(lives ? 0 : 1);

async function push(index: number): Promise<void> {
  const streams = Array.from({ length: STREAMS }, (_, stream) => ({
    stream: { app: "hungry", pod: `pod-${stream * LINES + (index % LINES)}` },
    values: Array.from({ length: LINES }, (_, line) => {
      const id = `${index}-${stream}-${line}`;
      const msg = `order ${id} `.repeat(8);
      return [`${begin + 30_000 * index + line}000000`, JSON.stringify({ id, msg, n: line })];
    }),
  }));
  const response = await fetch(`${url}/loki/api/v1/push`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ streams }),
  });
  if (response.status !== 204) throw new Error(`push: ${response.status}`);
}

async function ask(): Promise<string> {
  const query = 'sum by (id, msg) (count_over_time({app="hungry"} | json [1h]))';
  const times = { start: `${begin / 1000}`, end: `${Date.now() / 1000}`, step: "60" };
  const response = await fetch(
    `${url}/loki/api/v1/query_range?${new URLSearchParams({ query, ...times })}`,
  );
  const text = await response.text();
  return `${response.status} ${text.slice(0, 100)}`;
}

async function askReady(): Promise<void> {
  while (!done.signal.aborted) {
    const asked = performance.now();
    await (await fetch(`${url}/ready`)).arrayBuffer();
    waits.push(performance.now() - asked);
    await Bun.sleep(20);
  }
}

function peakMb(): number {
  const status = readFileSync(`/proc/${child.pid}/status`, "utf8");
  return Math.round(Number(status.match(/VmHWM:\s+(\d+)/)![1]) / 1024);
}
