/** Tests the fleet benchmark's workload generator and its report. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeProto } from "../../../core/ingest/codec/decode-proto.ts";
import { snappyDecodeBlock } from "../../../core/lib/compress/snappy.ts";
import { sum } from "../../harness/statistics.ts";
import { createClusterPlan } from "./cluster-plan.ts";
import { createLivePlan } from "./live-plan.ts";
import { NODES, NodeAgents, sampleServices } from "./node-agents.ts";
import { drawQueries } from "./queries.ts";
import { type Column, digestResponse, findProblems, formatTable } from "./report.ts";
import { formatSummary } from "./summary.ts";
import { Workload } from "./workload.ts";

function generate(seed: number) {
  const workload = new Workload({ seed, lines: 500, days: 1 });
  return { entries: [...workload.entries()], queries: drawQueries(workload) };
}

/** Returns the last quoted string of a query. */
function getSearchedId(logql: string): string {
  return logql.split('"').at(-2)!;
}

test("a seed reproduces its run, and another seed shares no query with it", () => {
  const first = generate(1);
  assert.deepEqual(generate(1), first);
  const texts = new Set([...first.queries, ...generate(2).queries].map(({ logql }) => logql));
  assert.equal(texts.size, 2 * first.queries.length);
});

test("searched ids occur once, and absent ones never", () => {
  const { entries, queries } = generate(3);
  const text = JSON.stringify(entries);
  const countOccurrences = (name: string) =>
    queries
      .filter(({ family }) => family === name)
      .map(({ logql }) => text.split(getSearchedId(logql)).length - 1);
  // Each family has five queries.
  assert.deepEqual(countOccurrences("id_in_line"), [1, 1, 1, 1, 1]);
  assert.deepEqual(countOccurrences("id_in_metadata"), [1, 1, 1, 1, 1]);
  assert.deepEqual(countOccurrences("absent_id"), [0, 0, 0, 0, 0]);
});

test("the report shows ratios and names the column whose result differs", () => {
  const query = generate(1).queries[0]!;
  const column = (name: string, ms: number, sample: string): Column => {
    const body = JSON.stringify({ data: { result: [{ metric: {}, values: [[1, sample]] }] } });
    return {
      name,
      rows: { ms },
      answers: [{ query, ms, requests: 0, digest: digestResponse(body) }],
    };
  };
  // Results are compared to six significant digits, so only column "c" differs.
  const columns = [column("a", 300, "1"), column("b", 200, "1.00000001"), column("c", 600, "2")];
  assert.match(formatTable(columns), /\| ms \| 300 \| 200 \(×1.50\) \| 600 \(×0.50\) \|/);
  assert.deepEqual(
    // A problem's text starts with the one-letter name of its column.
    [...findProblems(columns)].map((problem) => problem[0]),
    ["c"],
  );
});

test("live queries are all different, and search for ids that were loaded", () => {
  const plan = createLivePlan({ seed: 4, rate: 1, only: /./, nowMs: Date.UTC(2025, 0, 1) });
  const queries = [...plan.firstQueries, ...plan.panels];
  // Three windows have 14 families each, and the dashboard has 12 panels.
  assert.equal(new Set(queries.map(({ logql }) => logql)).size, 3 * 14 + 12);
  const history = Buffer.concat(plan.history.map((body) => snappyDecodeBlock(body, 2 << 20)));
  const idQueries = queries.filter(({ family }) => family.startsWith("id_"));
  const found = idQueries.filter(({ logql }) => history.includes(getSearchedId(logql)));
  // Each window has two ID searches, and the dashboard has one.
  assert.equal(found.length, 7);
});

test("the summary names the worst family, and compares compacted bytes", () => {
  const answers = generate(1).queries.map((query) => ({ query, ms: 1 }));
  const stored: Column[] = [
    { name: "lokits", answers, rows: { "newest ms": 90, "volume ms": 30, "stored MB": 80 } },
    { name: "lokits, compacted", answers, rows: { "stored MB": 60 } },
    { name: "peer", answers, rows: { "newest ms": 60, "volume ms": 10, "stored MB": 50 } },
  ];
  const lines = formatSummary({ live: [], stored, wide: [] }, ["peer"]).split("\n");
  // Skip the two lines of the table's header. The ratios are 30 / 10 and 60 / 50.
  assert.deepEqual(lines.slice(2), [
    "| stored: worst family | 3.00 (volume) |",
    "| stored: bytes after compaction | 1.20 |",
  ]);
});

test("the cluster workload has the streams that were asked for, and finds its IDs", () => {
  const plan = createClusterPlan({ seed: 5, rate: 1, streams: 2000, only: /^id_/, nowMs: 1e12 });
  const [history, recent] = [plan.history, plan.recent].map(({ before, during, after }) => {
    const bodies = [...before, ...during, ...after];
    return Buffer.concat(bodies.map((body) => snappyDecodeBlock(body, 2 << 20))).toString("latin1");
  });
  for (const { logql } of plan.queries.stored) assert.ok(history!.includes(getSearchedId(logql)));
  for (const { logql } of plan.queries.recent) assert.ok(recent!.includes(getSearchedId(logql)));
  // Some pods are replaced during the load.
  const streams = new Set(recent!.match(/pod="[^"]+"/g)).size;
  assert.ok(streams >= 2000 && streams < 2800, `${streams} streams`);
});

test("the cluster's summary divides by Loki's cluster or by one process", () => {
  const column = (name: string, ms: number, puts: number): Column => ({
    name,
    answers: [],
    rows: { "recent: all queries ms": ms, "history: PUT requests": puts },
  });
  const cluster = [
    column("lokits", 1, 100),
    column("lokits, roles", 5, 150),
    column("Loki, roles", 20, 300),
  ];
  assert.deepEqual(formatSummary({ cluster }, []).split("\n").slice(2), [
    "| recent queries, × Loki's cluster | 0.25 | – |",
    "| PUT requests, × one process | 1.50 | – |",
  ]);
});

test("the node agents count the lines that they send, at the requested rate", () => {
  const samples = sampleServices(new Workload({ seed: 4, lines: 2000, days: 1 }));
  const agents = new NodeAgents(samples, { seed: 4, streams: 500, gbPerDay: 1, podSeconds: 60 }, 0);
  const streams = [30, 30, 30, 1].flatMap((seconds) =>
    Array.from({ length: NODES }, () => agents.nextBatch(seconds).bodies)
      .flat()
      .flatMap((body) => decodeProto(snappyDecodeBlock(body, 1 << 24))),
  );
  assert.equal(agents.elapsedSeconds, 91);
  assert.equal(sum(streams.map(({ rows }) => rows.rows)), sum([...agents.linesByService.values()]));
  assert.equal(new Set(streams.map(({ labelText }) => labelText)).size, agents.streams);
  assert.ok(Math.abs(agents.bytes / ((91 * 1e9) / 86_400) - 1) < 0.25, `${agents.bytes} bytes`);
});
