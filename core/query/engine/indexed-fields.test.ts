/**
 * Tests that queries over `json` and `logfmt` fields return the same results from the index's
 * columns as from parsing the lines. Each test compares a querier over indexed lines with one that
 * has the same lines in memory.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { rounds } from "../../../fixtures/rounds.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { QueryResult } from "../../model/result.ts";
import {
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  isSameMatrix,
  MEMORY,
  runRangeQuery,
} from "../../server/routes/testing/storage-layouts.ts";
import type { Querier } from "./querier.ts";
import type { TestEntry } from "./scan/memory-scanner.ts";

const TASK_BYTES = 1 << 20;
const SEED = 20261222;

const fields = fc.record(
  {
    level: fc.constantFrom("info", "warn", "error", "", "two words", 'q"uoted', "naïve", "tab\t"),
    code: fc.constantFrom(200, 404, 500, 1.5, true, null),
    took: fc.nat(3000).map((ms) => `${ms / 10}ms`),
    http: fc.record({ status: fc.constantFrom("200", "503"), path: fc.constantFrom("/", "/a b") }),
    // This collides with the flattened name of `http.status`, and `app` collides with a stream
    // label.
    http_status: fc.constant("flat"),
    app: fc.constant("of the line"),
    "odd key!": fc.constantFrom("x", "y"),
  },
  { requiredKeys: ["took"] },
);

type LineFormatter = (input: Record<string, unknown>) => string;

const formatJson: LineFormatter = (input) => JSON.stringify(input);

/** Formats a logfmt line, quoting values only where necessary. */
const formatLogfmt: LineFormatter = (input) =>
  Object.entries(input)
    .map(([key, value]) => {
      const text = typeof value === "string" ? value : JSON.stringify(value);
      return `${key.replaceAll(" ", "_")}=${/[\s"={]/.test(text) ? JSON.stringify(text) : text}`;
    })
    .join(" ");

function arbitraryEntries(formatLine: LineFormatter): fc.Arbitrary<TestEntry[]> {
  const row = fc.record({
    input: fields,
    ms: fc.nat(60_000),
    /** The line is truncated if this is 0, which happens to one line in nine. */
    truncationDraw: fc.integer({ min: 0, max: 8 }),
    level: fc.constantFrom(undefined, "info", "error"),
  });
  return fc.array(row, { minLength: 5, maxLength: 60 }).map((rows) =>
    rows.map(({ input, ms, truncationDraw, level }, index) => {
      const line = formatLine({ n: index, ...input });
      return {
        labels: createLabels({ app: "x" }),
        time: EPOCH + BigInt(ms) * 1_000_000n + BigInt(index),
        line: truncationDraw === 0 ? line.slice(0, line.length >> 1) : line,
        metadata: level === undefined ? [] : createLabels({ level }),
      };
    }),
  );
}

const buildQueries = (parser: string) => [
  `sum by (level) (count_over_time({app="x"} | ${parser} [15s]))`,
  `sum by (level) (count_over_time({app="x"} | ${parser} | __error__="" [15s]))`,
  `sum by (http_status) (count_over_time({app="x"} | ${parser} | __error__="" | level="info" [15s]))`,
  `sum by (level_extracted, app_extracted) (rate({app="x"} | ${parser} | code > 250 | __error__="" [15s]))`,
  `sum by (code) (bytes_over_time({app="x"} | ${parser} | level!="info" or code=200 | __error__="" [15s]))`,
  `quantile_over_time(0.9, {app="x"} | ${parser} | unwrap duration(took) | __error__="" [15s]) by (level)`,
  `avg_over_time({app="x"} | ${parser} | keep took, code | unwrap duration(took) | __error__="" [15s]) by (code)`,
  `sum by (l) (count_over_time({app="x"} | ${parser} | label_format l=http_path | __error__="" [15s]))`,
  `sum by (odd_key_) (count_over_time({app="x"} | ${parser} | drop level | __error__="" [15s]))`,
  `sum by (level) (rate({app="x"} |= "error" | ${parser} | __error__="" [15s]))`,
  `sum by (level) (count_over_time({app="x"} != "warn" |= "error" [15s]))`,
  `bytes_rate({app="x"} !="error" [15s])`,
  `sum by (__error__) (count_over_time({app="x"} | ${parser} [15s]))`,
  `sum(count_over_time({app="x"} | ${parser} [15s]))`,
];

/** Returns the result, or the error message. */
function runOrGetError(querier: Querier, query: string): Promise<QueryResult | string> {
  return runRangeQuery(querier, query).catch((error: Error) => error.message);
}

for (const [parser, formatLine] of [
  ["json", formatJson],
  ["logfmt", formatLogfmt],
] as const) {
  test(`${parser}: field columns give the same results as the text`, () =>
    fc.assert(
      fc.property(
        arbitraryEntries(formatLine),
        fc.constantFrom(...buildQueries(parser)),
        fc.integer({ min: 100, max: 3000 }),
        async (input, query, blockSize) => {
          const layout = { ...INDEXED_LAYOUT, blockSize };
          const want = await runOrGetError(await createLayoutQuerier(input, MEMORY), query);
          const got = await runOrGetError(
            await createLayoutQuerier(input, layout, TASK_BYTES),
            query,
          );
          if (typeof want === "string") assert.equal(got, want);
          else assert.ok(typeof got === "object" && isSameMatrix(got, want), query);
        },
      ),
      { seed: SEED, numRuns: rounds(400) },
    ));
}

test("the first field in the line wins when two map to the same label", async () => {
  for (const [parser, formatLine] of [
    ["json", formatJson],
    ["logfmt", formatLogfmt],
  ] as const) {
    // `app` is a stream label and `level` is metadata, so those fields are renamed with
    // `_extracted` and collide with the explicit ones.
    const input = [
      { app: "r", k: 1 },
      { app_extracted: "q", app: "r" },
      { level: "r", k: 1 },
      { level_extracted: "q", level: "r" },
    ].map((record, index) => ({
      labels: createLabels({ app: "x" }),
      metadata: createLabels({ level: "info" }),
      time: EPOCH + BigInt(index + 1),
      line: formatLine(record),
    }));
    const plain = await createLayoutQuerier(input, MEMORY);
    const indexed = await createLayoutQuerier(input, INDEXED_LAYOUT, TASK_BYTES);
    for (const name of ["app_extracted", "level_extracted"]) {
      for (const query of [
        `sum by (${name}) (count_over_time({app="x"} | ${parser} [15s]))`,
        `{app="x"} | ${parser} | ${name}="q"`,
      ])
        assert.deepEqual(
          await runRangeQuery(indexed, query),
          await runRangeQuery(plain, query),
          query,
        );
    }
  }
});

test("grouping, filtering and errors see each stream's own labels when fields are read from columns", async () => {
  // Only pod p2 has a stream label `n`, which collides with the field. The last line is invalid
  // JSON.
  const input = Array.from({ length: 12 }, (_, index) => ({
    labels: createLabels({ app: "x", pod: `p${index % 3}`, ...(index % 3 === 2 && { n: "7" }) }),
    metadata: [],
    time: EPOCH + BigInt(index + 1),
    line: index === 11 ? '{"cut' : formatJson({ n: index % 2, took: index, ok: true }),
  }));
  const plain = await createLayoutQuerier(input, MEMORY);
  const indexed = await createLayoutQuerier(input, INDEXED_LAYOUT, TASK_BYTES);
  for (const query of [
    'sum by (n) (count_over_time({app="x"} | json | __error__="" [15s]))',
    'sum by (n_extracted) (count_over_time({app="x"} | json | __error__="" [15s]))',
    'sum by (was) (count_over_time({app="x"} | label_format was=pod [15s]))',
    'sum(count_over_time({app="x"} | json | __error__="" | pod="p1" or n="0" [15s]))',
    'max_over_time({app="x"} | json | unwrap n [15s]) by (__error__)',
  ])
    assert.deepEqual(await runOrGetError(indexed, query), await runOrGetError(plain, query), query);
});
