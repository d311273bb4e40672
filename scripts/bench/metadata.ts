/**
 * Benchmarks lines with much structured metadata: push, WAL replay after a kill, and queries after
 * a flush. A wrong line count fails the run.
 *
 * bun scripts/bench/metadata.ts [--records 400000]
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { NO_RATE_LIMITS, startMonitoredServer } from "./monitored-server.ts";
import { encodeOtlpRequest, getTraceId } from "./otlp-records.ts";
import { cpuMs, peakBytes, waitUntilIdle } from "./processes.ts";
import { median } from "./statistics.ts";
import { createStealMeter, formatStealTime } from "./steal-time.ts";

const { values } = parseArgs({ options: { records: { type: "string", default: "400000" } } });
const RECORDS_PER_BODY = 4000;
const CONNECTIONS = 2;
const RUNS = 5;
const FLAGS = ["-server.http-listen-port=0", ...NO_RATE_LIMITS];
const ALL_SERVICES = '{service_name=~"shop-.+"}';

const fromMs = Date.now() - 300_000;
const bodies = Array.from(
  { length: Math.ceil(Number(values.records) / RECORDS_PER_BODY) },
  (_, index) => encodeOtlpRequest(index * RECORDS_PER_BODY, RECORDS_PER_BODY, fromMs),
);
const records = bodies.length * RECORDS_PER_BODY;
const QUERIES = [
  // Every trace has four records.
  {
    name: "one trace",
    query: `${ALL_SERVICES} | trace_id="${getTraceId(records >> 1)}"`,
    expectedLines: 4,
  },
  { name: "the newest 1,000", query: ALL_SERVICES, expectedLines: 1000 },
  {
    name: "counts by route",
    query: `sum by (http_route) (count_over_time(${ALL_SERVICES} [1h]))`,
    expectedLines: records,
  },
];

// This turns off heap sampling in the monitored server.
process.env["SOAK_NO_HEAP"] = "1";
const folder = mkdtempSync(join(tmpdir(), "lokits-metadata-"));
const readStealTime = createStealMeter();
let server = await startMonitoredServer(folder, FLAGS);
try {
  const { pid } = server.child;
  const pushMs = await measureMs(() => Promise.all(Array.from({ length: CONNECTIONS }, push)));
  const used = `${cpuMs(pid!)} of CPU time, ${(peakBytes(pid!) / 1e6).toFixed(0)} MB`;
  console.log(`${records} records pushed: ${pushMs.toFixed(0)} ms, ${used}`);
  console.log(`read back after a kill: ${(await measureMs(restart)).toFixed(0)} ms`);
  await fetch(`${server.url}/flush`, { method: "POST" });
  await waitUntilIdle(server.child.pid!);
  await restart("SIGTERM");
  for (const { name, query, expectedLines } of QUERIES) {
    const times: number[] = [];
    // The extra first run is cold and is reported separately.
    for (let run = 0; run <= RUNS; run++)
      times.push(
        await measureMs(async () => assert.equal(await countLines(query), expectedLines, name)),
      );
    console.log(
      `${name}: ${median(times.slice(1)).toFixed(0)} ms, at first ${times[0]!.toFixed(0)}`,
    );
  }
  console.log(formatStealTime(readStealTime()));
} finally {
  server.child.kill("SIGKILL");
  await once(server.child, "exit");
  rmSync(folder, { recursive: true, force: true });
}

async function push(): Promise<void> {
  for (let body = bodies.shift(); body !== undefined; body = bodies.shift()) {
    const headers = { "Content-Type": "application/x-protobuf" };
    const response = await fetch(`${server.url}/otlp/v1/logs`, { method: "POST", headers, body });
    assert.equal(response.status, 204, await response.text());
  }
}

async function restart(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
  server.child.kill(signal);
  await once(server.child, "exit");
  server = await startMonitoredServer(folder, FLAGS);
  while (!(await fetch(`${server.url}/ready`)).ok) await Bun.sleep(20);
}

interface QueryResponse {
  readonly data: {
    readonly resultType: string;
    readonly result: readonly { readonly values: readonly [unknown, string][] }[];
  };
}

/** Returns the number of result lines or, for a metric query, the count at the last step. */
async function countLines(query: string): Promise<number> {
  const times = { start: `${fromMs / 1000 - 1}`, end: `${fromMs / 1000 + 240}`, step: "10" };
  const params = new URLSearchParams({ query, limit: "1000", ...times });
  const response = await fetch(`${server.url}/loki/api/v1/query_range?${params}`);
  const { data } = (await response.json()) as QueryResponse;
  const isLines = data.resultType === "streams";
  return data.result.reduce(
    (sum, { values }) => sum + (isLines ? values.length : Number(values.at(-1)![1])),
    0,
  );
}

async function measureMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}
