/**
 * Property tests that results do not depend on where lines are stored, on chunk, block and task
 * sizes, or on how the time range is split.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { rounds } from "../../../fixtures/rounds.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import type { QueryResult } from "../../model/result.ts";
import {
  createLayoutQuerier,
  EPOCH,
  isSameMatrix,
  MEMORY,
  runRangeQuery,
  type StorageLayout,
} from "../../server/routes/testing/storage-layouts.ts";
import type { TestEntry } from "./scan/memory-scanner.ts";

const SEED = 20261123;
/** Random ways to store the lines. */
const layouts: fc.Arbitrary<StorageLayout> = fc.record({
  blockSize: fc.integer({ min: 40, max: 600 }),
  targetSize: fc.integer({ min: 60, max: 1500 }),
  flushedTenths: fc.integer({ min: 0, max: 10 }),
  pushesFlushedAgain: fc.boolean(),
  hasSegments: fc.boolean(),
});

/** The task size in bytes. Undefined runs without workers. */
const taskSizes = fc.option(fc.integer({ min: 1, max: 2000 }), { nil: undefined });

const entries: fc.Arbitrary<TestEntry[]> = fc
  .array(
    fc.record({
      stream: fc.constantFrom("a", "b", "c"),
      // Timestamps are coarse, so that lines share them.
      ms: fc.nat(120).map((halfSeconds) => 500 * halfSeconds),
      value: fc.integer({ min: -9, max: 99 }),
      level: fc.constantFrom("info", "warn", "error"),
      traced: fc.boolean(),
    }),
    { maxLength: 60 },
  )
  .map((rows) =>
    rows.map(({ stream, ms, value, level, traced }, index) => ({
      labels: createLabels({ app: "x", stream }),
      time: EPOCH + BigInt(ms) * 1_000_000n,
      line:
        stream === "b"
          ? formatJsonLine({ n: index, v: value, level })
          : `n=${index} v=${value} level=${level}`,
      metadata: traced ? createLabels({ trace: `t${index % 2}` }) : [],
    })),
  );

/** Formats a JSON line. One in nine is truncated. */
function formatJsonLine(
  fields: Readonly<Record<string, unknown>> & { readonly n: number },
): string {
  const line = JSON.stringify(fields);
  return fields.n % 9 === 8 ? line.slice(0, 14) : line;
}

const LOG_QUERIES = [
  '{app="x"}',
  '{app="x"} |= "warn"',
  '{app="x"} |= "=7 level=warn"',
  '{app="x"} |~ "v=(1 level=info|2 level=error)"',
  '{app="x", stream=~"a|b"} | logfmt | v > 10 | keep level, stream',
  '{app="x"} | trace="t1" | line_format "{{.stream}} {{.trace}}"',
  '{app="x"} |~ "v=[1-5].* level=(info|warn)" | label_format app="y"',
  '{app="x"} | pattern "n=<n> <_>" | n < 30',
  '{app="x"} | logfmt | level="error" | v > 50',
  '{stream="b"} | json | v < 3 or level="warn"',
  '{stream="b"} | json | __error__!=""',
  '{app="x"} |= "error" != "warn" | logfmt | n > 9',
  '{app="x"} | trace="t0" | json | level!="info"',
];

const METRIC_QUERIES = [
  'sum by (stream) (count_over_time({app="x"}[15s]))',
  'rate({app="x"} |= "error" [20s])',
  'sum by (level) (sum_over_time({app="x"} | logfmt | unwrap v [10s]))',
  'max_over_time({app="x"} | logfmt | unwrap v [10s] offset 5s) by (trace)',
  'quantile_over_time(0.9, {app="x"} | logfmt | unwrap v [30s]) by (stream)',
  'first_over_time({app="x"} | logfmt | unwrap v [30s]) by (app)',
  'bytes_over_time({app="x"}[1m])',
  'sum by (trace) (count_over_time({app="x"}[15s]))',
  'sum(rate({app="x"} |= "=7 level=warn" [20s]))',
  'topk(2, sum by (stream) (count_over_time({app="x"}[30s])))',
  'count_over_time({stream="a"}[20s]) / on(app) group_left sum by (app) (count_over_time({app="x"}[20s]))',
  'absent_over_time({app="x", stream="c"}[5s])',
  'sum by (level) (count_over_time({stream="b"} | json | __error__="" [15s]))',
  'sum by (v) (count_over_time({stream="b"} | json | level=~"info|error" [15s]))',
  'sum by (level) (rate({stream="b"} | json [15s]))',
  'max_over_time({stream="b"} | json | level!="warn" | unwrap v | __error__="" [10s]) by (level)',
  'sum by (__error__) (bytes_over_time({stream="b"} | json [15s]))',
  'sum by (kind) (count_over_time({app="x"} | logfmt | label_format kind=level | v > 20 [15s]))',
  'count_over_time({app="x"} | logfmt | drop n, v [15s])',
];

test("a log query returns the same lines for any storage layout", () =>
  fc.assert(
    fc.property(
      entries,
      layouts,
      fc.constantFrom(...LOG_QUERIES),
      fc.constantFrom("forward", "backward"),
      fc.constantFrom(5, 1000),
      taskSizes,
      async (input, layout, query, direction, limit, taskBytes) => {
        const options = { direction, limit } as const;
        const want = await runRangeQuery(await createLayoutQuerier(input, MEMORY), query, options);
        const querier = await createLayoutQuerier(input, layout, taskBytes);
        assert.deepEqual(await runRangeQuery(querier, query, options), want, query);
      },
    ),
    { seed: SEED, numRuns: rounds(200) },
  ));

test("a metric query returns the same samples for any storage layout and task size", () =>
  fc.assert(
    fc.property(
      entries,
      layouts,
      fc.constantFrom(...METRIC_QUERIES),
      taskSizes,
      async (input, layout, query, taskBytes) => {
        const want = await runRangeQuery(await createLayoutQuerier(input, MEMORY), query);
        const got = await runRangeQuery(await createLayoutQuerier(input, layout, taskBytes), query);
        assert.ok(isSameMatrix(got, want), query);
      },
    ),
    { seed: SEED, numRuns: rounds(200) },
  ));

test("a log query over a subrange returns that part of the full result", () =>
  fc.assert(
    fc.property(
      entries,
      layouts,
      fc.constantFrom(...LOG_QUERIES),
      fc.nat(60_000),
      fc.nat(60_000),
      fc.constantFrom("forward", "backward"),
      async (input, layout, query, firstMs, secondMs, direction) => {
        const querier = await createLayoutQuerier(input, layout);
        const start = EPOCH + BigInt(Math.min(firstMs, secondMs)) * 1_000_000n;
        const end = EPOCH + BigInt(Math.max(firstMs, secondMs)) * 1_000_000n;
        const all = flattenLines(await runRangeQuery(querier, query, { direction }));
        const part = flattenLines(await runRangeQuery(querier, query, { direction, start, end }));
        const want = all.filter(({ time }) => time >= start && time < end);
        assert.deepEqual(part, want, query);
      },
    ),
    { seed: SEED, numRuns: rounds(80) },
  ));

test("log queries over adjacent ranges together return the full result", () =>
  fc.assert(
    fc.property(
      entries,
      layouts,
      fc.constantFrom(...LOG_QUERIES),
      fc.array(fc.nat(60_000), { maxLength: 5 }),
      async (input, layout, query, bounds) => {
        const querier = await createLayoutQuerier(input, layout);
        // The end is exclusive, and the last line can be at 60,000 ms.
        const boundariesMs = [0, ...bounds.toSorted((a, b) => a - b), 60_001];
        const pieces = [];
        for (let index = 1; index < boundariesMs.length; index++) {
          const [start, end] = [boundariesMs[index - 1]!, boundariesMs[index]!].map(
            (ms) => EPOCH + BigInt(ms) * 1_000_000n,
          );
          pieces.push(
            ...flattenLines(await runRangeQuery(querier, query, { start: start!, end: end! })),
          );
        }
        assert.deepEqual(
          sortLines(pieces),
          sortLines(flattenLines(await runRangeQuery(querier, query))),
          query,
        );
      },
    ),
    { seed: SEED, numRuns: rounds(60) },
  ));

interface Line {
  readonly labels: string;
  readonly time: bigint;
  readonly line: string;
}

function flattenLines(result: QueryResult): Line[] {
  assert.ok(result.kind === "streams");
  return result.streams.flatMap(({ labels, entries: rows }) =>
    rows.map(({ time, line }) => ({ labels: printLabels(labels), time, line })),
  );
}

function sortLines(lines: readonly Line[]): Line[] {
  const key = ({ time, labels, line }: Line) => `${time} ${labels} ${line}`;
  return lines.toSorted((a, b) => (key(a) < key(b) ? -1 : 1));
}
