/**
 * Tests filters on high-cardinality metadata, such as trace IDs, for which index segments prune
 * chunks.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import {
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import type { TestEntry } from "./scan/memory-scanner.ts";

const SMALL_TASK_BYTES = 1 << 14;
const STREAM_COUNT = 8;
const LINES_PER_STREAM = 400;
const SMALL_BLOCK_LAYOUT = { ...INDEXED_LAYOUT, blockSize: 4096 };

/**
 * Each line has a unique `trace_id` in its metadata. The last stream also has a stream label of
 * that name, so queries see its metadata as `trace_id_extracted`.
 */
const LINES: TestEntry[] = Array.from(
  { length: STREAM_COUNT * LINES_PER_STREAM },
  (_, lineIndex) => {
    const stream = lineIndex % STREAM_COUNT;
    return {
      labels: createLabels({
        app: "x",
        pod: `${stream}`,
        ...(stream === STREAM_COUNT - 1 && { trace_id: "own" }),
      }),
      time: EPOCH + SECOND + BigInt(lineIndex) * 1_000_000n,
      line: `n=${lineIndex} parsed=p${lineIndex}`,
      metadata: createLabels({
        trace_id: `t${lineIndex}`,
        span_id: `s${lineIndex}`,
        even: `${lineIndex % 2 === 0}`,
      }),
    };
  },
);

const LAST_STREAM_LINES = Array.from(
  { length: LINES_PER_STREAM },
  (_, row) => STREAM_COUNT * row + STREAM_COUNT - 1,
);

/** Each case is a pipeline and the indexes of the lines that it must return. */
const CASES: readonly [string, readonly number[]][] = [
  ['| trace_id="t42"', [42]],
  ['| trace_id="none"', []],
  ['| span_id="t42"', []],
  ['| trace_id="t42" or span_id="s43"', [42, 43]],
  ['| trace_id="t42" or span_id=~"s4[45]"', [42, 44, 45]],
  ['| trace_id="t42" or pod="7"', [42, ...LAST_STREAM_LINES]],
  ['|= "n=" | even="true", trace_id="t42"', [42]],
  ['| even="false" | trace_id="t42"', []],
  ['| trace_id="own"', LAST_STREAM_LINES],
  ['| trace_id="t7"', []],
  ['| trace_id_extracted="t7"', [7]],
  ['| logfmt | parsed="p42"', [42]],
  ['| label_format trace_id="made" | trace_id="made" | span_id="s42"', [42]],
  ['| other="" | span_id="s42"', [42]],
];

for (const [name, layout, taskBytes] of [
  ["in memory", MEMORY, undefined],
  ["in memory in small tasks", { ...SMALL_BLOCK_LAYOUT, flushedTenths: 0 }, SMALL_TASK_BYTES],
  ["stored", SMALL_BLOCK_LAYOUT, SMALL_TASK_BYTES],
] as const) {
  test(`${name}: log and metric queries with a metadata filter select the expected lines`, async () => {
    const querier = await createLayoutQuerier(LINES, layout, taskBytes);
    for (const [stages, expectedIndexes] of CASES) {
      const lines = await runRangeQuery(querier, `{app="x"} ${stages}`);
      assert.ok(lines.kind === "streams");
      const found = lines.streams.flatMap(({ entries }) => entries.map(({ line }) => line));
      assert.deepEqual(
        found.sort(),
        expectedIndexes.map((lineIndex) => LINES[lineIndex]!.line).sort(),
        stages,
      );
      const counts = await runRangeQuery(querier, `sum(count_over_time({app="x"} ${stages} [1h]))`);
      assert.ok(counts.kind === "matrix");
      assert.equal(counts.series[0]?.values.at(-1) ?? 0, expectedIndexes.length, stages);
    }
  });
}

test("chunks that lack the trace ID are not fetched", async () => {
  const querier = await createLayoutQuerier(LINES, SMALL_BLOCK_LAYOUT, SMALL_TASK_BYTES);
  const selected = '{app="x", pod!="7"} | trace_id="t42"';
  for (const query of [selected, `sum(count_over_time(${selected} [1m]))`]) {
    const times = { start: EPOCH, end: EPOCH + 60n * SECOND, stepMs: 60_000, interval: 0n };
    const request = { kind: "range", query, limit: 100, direction: "forward", ...times } as const;
    const { stats } = await querier
      .prepare([SINGLE_TENANT], request)
      .run(new AbortController().signal);
    // The log query fetches the one chunk with the line. The metric query is answered from the
    // index segments.
    const expectedDownloads = query === selected ? 1 : 0;
    const { chunksRef, chunksDownloaded } = stats.scan;
    assert.deepEqual([chunksRef, chunksDownloaded], [STREAM_COUNT - 1, expectedDownloads], query);
  }
});
