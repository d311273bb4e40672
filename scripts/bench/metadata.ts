/**
 * Benchmarks lines with much structured metadata: push, WAL replay after a kill, and queries after
 * a flush. A wrong line count fails the run.
 */
import assert from "node:assert/strict";
import { mapConcurrent } from "../../core/lib/concurrency/map-concurrent.ts";
import { runQuery } from "../harness/api.ts";
import { cpuMs, peakBytes, waitUntilIdle } from "../harness/processes.ts";
import { defineScenario } from "../harness/scenario.ts";
import { median } from "../harness/statistics.ts";
import { encodeOtlpRequest, getTraceId } from "./otlp-records.ts";
import { createStealMeter, formatStealTime } from "./steal-time.ts";

const RECORDS_PER_BODY = 4000;
const CONNECTIONS = 2;
const RUNS = 5;
const ALL_SERVICES = '{service_name=~"shop-.+"}';

const fromMs = Date.now() - 300_000;

export const scenario = defineScenario("metadata", { records: 400_000 }, async (testbed, flags) => {
  const bodies = Array.from({ length: Math.ceil(flags.records / RECORDS_PER_BODY) }, (_, index) =>
    encodeOtlpRequest(index * RECORDS_PER_BODY, RECORDS_PER_BODY, fromMs),
  );
  const records = bodies.length * RECORDS_PER_BODY;
  const queries = [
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

  const readStealTime = createStealMeter();
  const server = await testbed.startDefault();
  const url = server.url("all");
  const { pid } = server.child("all");
  const headers = { "Content-Type": "application/x-protobuf" };
  const pushMs = await measureMs(() =>
    mapConcurrent(bodies, CONNECTIONS, async (body) => {
      const response = await fetch(`${url}/otlp/v1/logs`, { method: "POST", headers, body });
      assert.equal(response.status, 204, await response.text());
    }),
  );
  const used = `${cpuMs(pid)} of CPU time, ${(peakBytes(pid) / 1e6).toFixed(0)} MB`;
  console.log(`${records} records pushed: ${pushMs.toFixed(0)} ms, ${used}`);
  const replayMs = await measureMs(() => server.restart("all", "SIGKILL"));
  console.log(`read back after a kill: ${replayMs.toFixed(0)} ms`);
  await fetch(`${url}/flush`, { method: "POST" });
  await waitUntilIdle(server.child("all").pid);
  await server.restart("all", "SIGTERM");
  for (const { name, query, expectedLines } of queries) {
    const times: number[] = [];
    // The extra first run is cold and is reported separately.
    for (let run = 0; run <= RUNS; run++)
      times.push(
        await measureMs(async () =>
          assert.equal(await countLines(url, query), expectedLines, name),
        ),
      );
    console.log(
      `${name}: ${median(times.slice(1)).toFixed(0)} ms, at first ${times[0]!.toFixed(0)}`,
    );
  }
  console.log(formatStealTime(readStealTime()));
});

/** Returns the number of result lines or, for a metric query, the count at the last step. */
async function countLines(url: string, query: string): Promise<number> {
  const times = { start: `${fromMs / 1000 - 1}`, end: `${fromMs / 1000 + 240}`, step: "10" };
  const rows = await runQuery(url, "query_range", { query, limit: "1000", ...times });
  const isLines = query.startsWith("{");
  return rows.reduce(
    (sum, { values }) => sum + (isLines ? values.length : Number(values.at(-1)![1])),
    0,
  );
}

async function measureMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}
