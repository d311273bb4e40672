/**
 * Tests that equivalent ways of writing a query read the same number of blocks, and that `explain`
 * with `analyze` reports that number.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../../lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import {
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  isSameMatrix,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../../server/routes/testing/storage-layouts.ts";
import { Random } from "../../../sim/random.ts";
import type { ScanMeasurement } from "../explain.ts";

const TASK_BYTES = 1e6;
const ROWS = 1500;
const random = new Random(7);
const hex = () => random.int(2 ** 28, 2 ** 31).toString(16);
const IDS = Array.from({ length: ROWS }, () => hex() + hex() + hex());
const SEARCHED_ID = IDS[700]!;

/**
 * Each row is written to three streams, one per format, and rows are 30 ms apart. The first 5 rows
 * are plain text, and only the first 20 are in zone `z1`. Rows 800 and 900 have the unusual values:
 * a compound duration and escaped quotes.
 */
const ENTRIES = IDS.flatMap((id, row) => {
  const level = random.pick(["info", "info", "warn", "error"]);
  const msg = row === 900 ? 'said "no"' : random.pick(["request failed", "request served"]);
  const status = random.pick([200, 404, 500]);
  const lines = {
    json: JSON.stringify({ level, status, msg, ms: row % 400, id }),
    logfmt: `level=${level} took=${row === 800 ? "1m2.5s" : `${row % 300}ms`} id=${id}`,
    access: `10.0.0.1 GET /cart ${status} ${id}`,
  };
  return Object.entries(lines).map(([format, line]) => ({
    labels: createLabels({ format }),
    time: EPOCH + BigInt(1 + row * 30) * 1_000_000n,
    line: row < 5 ? "starting up" : line,
    metadata: createLabels({ zone: row < 20 ? "z1" : "z2", trace: id }),
  }));
});

/** All lines are flushed and have index segments. */
const indexedQuerier = await createLayoutQuerier(
  ENTRIES,
  { ...INDEXED_LAYOUT, blockSize: 16_384 },
  TASK_BYTES,
);
const unindexedQuerier = await createLayoutQuerier(ENTRIES, MEMORY);

/**
 * Returns the number of blocks that a query reads. Also checks its result against a scan without an
 * index, and the `explain` output against its statistics.
 */
async function blocksRead(query: string): Promise<number> {
  const times = { start: EPOCH, end: EPOCH + 60n * SECOND, stepMs: 15_000, interval: 0n };
  const request = { kind: "range", query, limit: 100, direction: "forward", ...times } as const;
  const { signal } = new AbortController();
  const { result, stats } = await indexedQuerier.prepare([SINGLE_TENANT], request).run(signal);
  const expected = (await unindexedQuerier.prepare([SINGLE_TENANT], request).run(signal)).result;
  if (!isSameMatrix(result, expected)) assert.deepEqual(result, expected, query);
  const { json, text } = await indexedQuerier.explain([SINGLE_TENANT], request, {
    analyze: true,
    signal,
  });
  const [scan] = (json as { analysis: { scans: ScanMeasurement[] } }).analysis.scans;
  assert.equal(scan!.blocks, stats.scan.blocksRead, query);
  assert.equal(scan!.stats.postFilterLines, stats.scan.postFilterLines, query);
  assert.equal(text.includes("text read from"), scan!.blocks > 0, text);
  return stats.scan.blocksRead;
}

/**
 * Builds a query that counts the lines passing `stages`, grouped by the label `by`. `format`
 * selects the stream: "json", "logfmt" or "access".
 */
const countQuery = (stages: string, by = "", format = "json") =>
  `sum by (${by}) (count_over_time({format="${format}"} ${stages} [15s]))`;
const NO_ERROR_FILTER = '| __error__=""';
const PATTERN = '| pattern "<_> <method> <_>"';
const MAX_QUERY = `max_over_time({format="json"} | json | unwrap ms ${NO_ERROR_FILTER} [15s])`;

/** Groups of queries, with the number of blocks that each of them must read. */
const CASES: Readonly<Record<string, { blocks: number; queries: string[] }>> = {
  "no-op filters": {
    blocks: 0,
    queries: [countQuery(""), countQuery('|= ""'), countQuery('|~ ".*"'), countQuery('|~ "(?i)"')],
  },
  "a word": {
    blocks: 0,
    queries: [
      ...[
        '|= "error"',
        '|~ "error"',
        '|= "" |= "error"',
        '|= "fail"',
        '|= "failed"',
        '|~ "(?i)ERROR"',
        '!= "served"',
        '|= "error" or "warn"',
      ].map((stage) => countQuery(stage)),
    ],
  },
  "a line filter behind a parser": {
    blocks: 0,
    queries: [countQuery(`|= "error" | json`, "status"), countQuery(`| json |= "error"`, "status")],
  },
  "json fields": {
    blocks: 0,
    queries: [
      ...["json", "json level, status", 'json status="status"'].map((stage) =>
        countQuery(`| ${stage} ${NO_ERROR_FILTER}`, "status"),
      ),
      countQuery("| json | logfmt | drop __error__, __error_details__", "status"),
    ],
  },
  "logfmt fields": {
    blocks: 0,
    queries: [
      countQuery("| logfmt", "level", "logfmt"),
      countQuery("| logfmt level", "level", "logfmt"),
    ],
  },
  "a label filter beside pattern": {
    blocks: 1,
    queries: [
      countQuery(`${PATTERN} | zone="z1"`, "method", "access"),
      countQuery(`| zone="z1" ${PATTERN}`, "method", "access"),
      countQuery(`${PATTERN} | zone!="z2"`, "method", "access"),
    ],
  },
  "grouping of a maximum": {
    blocks: 0,
    queries: [`${MAX_QUERY} by (level)`, `max by (level) (${MAX_QUERY})`],
  },
  "the number of distinct values": {
    blocks: 0,
    queries: ["sum", "count"].map((op) => distinctQuery(op, `| json ${NO_ERROR_FILTER}`)),
  },
  "a total of groups, or of scaled series": {
    blocks: 0,
    queries: [
      `sum(${countQuery(`| json ${NO_ERROR_FILTER}`, "id, level")})`,
      `sum by (level) (count_over_time({format="json"} | json ${NO_ERROR_FILTER} [15s]) * 4)`,
      `max(${MAX_QUERY} by (id))`,
    ],
  },
  "a projection instead of a grouping": {
    blocks: 0,
    queries: [
      `count_over_time({format="json"} | json ${NO_ERROR_FILTER} | keep level [15s])`,
      `max_over_time({format="json"} | json ${NO_ERROR_FILTER} | keep level, ms | unwrap ms [15s])`,
    ],
  },
  "filters that match any value": {
    blocks: 0,
    queries: ['=~".*"', '=~".+"', '!~"(.+)"', '=".*"', '!=""'].map((filter) =>
      countQuery(`| json | drop __error__, __error_details__ | msg${filter}`, "level"),
    ),
  },
  "absent metadata": {
    blocks: 0,
    queries: ['{format="json"} | trace="absent"', '{format="json"} | trace=~"absent"'],
  },
  "unused stages": {
    blocks: 0,
    queries: [
      countQuery(PATTERN, "zone"),
      countQuery("| decolorize"),
      countQuery('| line_format "{{.a}}"'),
    ],
  },
  "a label template": {
    blocks: 0,
    queries: [countQuery(`| json ${NO_ERROR_FILTER} | label_format l="{{.level | upper}}"`, "l")],
  },
  "unusual values": {
    blocks: 0,
    queries: [
      countQuery(`| json ${NO_ERROR_FILTER}`, "msg"),
      'sum(sum_over_time({format="logfmt"} | logfmt | unwrap duration(took) [15s]))',
    ],
  },
  "an id": {
    blocks: 1,
    queries: [
      ...[
        `|= "${SEARCHED_ID}"`,
        `|~ "(?i)${SEARCHED_ID}"`,
        `|> "<_>${SEARCHED_ID}<_>"`,
        `| json | id="${SEARCHED_ID}"`,
        `| trace="${SEARCHED_ID}"`,
      ].map((stage) => `{format="json"} ${stage}`),
      `${countQuery(`|= "${SEARCHED_ID}"`)} / ${countQuery("")}`,
    ],
  },
};

for (const [name, { blocks, queries }] of Object.entries(CASES)) {
  test(`${name}: each form of the query reads ${blocks} blocks`, async () => {
    for (const query of queries) assert.equal(await blocksRead(query), blocks, query);
  });
}

function distinctQuery(innerOp: string, stages: string): string {
  return `count(${innerOp} by (status) (count_over_time({format="json"} ${stages} [15s])))`;
}

test("counting groups without their other labels changes no result and no error", async () => {
  const run = (query: string) => runRangeQuery(indexedQuerier, query).catch(({ name }) => name);
  // The planner does not rewrite `avg`, which has the same groups.
  for (const stages of [
    "",
    "| json",
    `| json ${NO_ERROR_FILTER}`,
    "| json | drop __error__",
    "| logfmt",
  ])
    assert.deepEqual(
      await run(distinctQuery("count", stages)),
      await run(distinctQuery("avg", stages)),
      stages,
    );
});
