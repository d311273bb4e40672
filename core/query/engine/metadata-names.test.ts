/**
 * Tests that queries normalize structured metadata names, such as `http.method` to `http_method`.
 * Older versions of Loki stored these names unnormalized.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import { blockOf } from "../../logql/stages/testing/blocks.ts";
import {
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { CompiledQuery } from "../../storage/deletes/compiled-query.ts";

const NAMES = {
  stored: ["http.method", "x-request-id", "2xx.bytes", "k8s.pod", "서울", "a__b"],
  normalized: ["http_method", "x_request_id", "key_2xx_bytes", "k8s_pod", "U_c11c_c6b8", "a_b"],
};

/** Generates 300 entries. The first has only unrelated names, to use up the index's columns. */
function generateEntries(getNames: (row: number) => readonly string[], unrelatedNameCount = 0) {
  return Array.from({ length: 300 }, (_, row) => {
    // The values correspond to `NAMES` by position. The last looks like a name, and must not be
    // normalized.
    const values = [
      row % 3 ? "GET" : "PUT",
      `r${row}`,
      `${row % 7}`,
      "inner",
      "yes",
      "http.method",
    ];
    const pairs =
      row === 0
        ? Array.from({ length: unrelatedNameCount }, (_, index) => [`other${index}`, "x"])
        : getNames(row).map((name, index) => [name, values[index]!]);
    return {
      labels: createLabels({ app: "x", k8s_pod: "outer" }),
      time: EPOCH + SECOND + BigInt(row) * 1_000_000n,
      line: `n=${row}`,
      metadata: createLabels(Object.fromEntries(pairs)),
    };
  });
}

const QUERIES = [
  '{app="x"}',
  '{app="x"} | http_method="GET"',
  '{app="x"} | x_request_id="r41"',
  '{app="x"} | x_request_id="r42"',
  '{app="x"} | logfmt | x_request_id=~"r4.*"',
  '{app="x"} | k8s_pod_extracted="inner" | U_c11c_c6b8="yes" | a_b="http.method"',
  'sum by (http_method) (count_over_time({app="x"} [1h]))',
  'sum by (k8s_pod_extracted) (count_over_time({app="x"} [1h]))',
  'sum by (key_2xx_bytes) (count_over_time({app="x"} [1h]))',
  'sum without (x_request_id) (count_over_time({app="x"} [1h]))',
  'sum(count_over_time({app="x"} | http_method!="GET" [1h]))',
  'sum(sum_over_time({app="x"} | unwrap key_2xx_bytes [1h]))',
];

const SMALL_BLOCK_LAYOUT = { ...INDEXED_LAYOUT, blockSize: 4096 };
const getStoredNames = () => NAMES.stored;
const getNormalizedNames = () => NAMES.normalized;
const getMixedNames = (row: number) => (row % 2 ? NAMES.stored : NAMES.normalized);

for (const [title, layout, getNames, unrelatedNameCount] of [
  ["in memory", MEMORY, getStoredNames, 0],
  ["in a segment", SMALL_BLOCK_LAYOUT, getStoredNames, 0],
  ["in a segment with both spellings", SMALL_BLOCK_LAYOUT, getMixedNames, 0],
  ["in a segment with more names than columns", SMALL_BLOCK_LAYOUT, getMixedNames, 600],
  // The index has columns for 512 names, so 506 other names leave room for the six of one spelling.
  ["in a segment with columns for one spelling only", SMALL_BLOCK_LAYOUT, getMixedNames, 506],
] as const) {
  test(`stored metadata names are normalized ${title}`, async () => {
    const querier = await createLayoutQuerier(
      generateEntries(getNames, unrelatedNameCount),
      layout,
    );
    const reference = await createLayoutQuerier(
      generateEntries(getNormalizedNames, unrelatedNameCount),
      MEMORY,
    );
    for (const query of QUERIES) {
      const expected = await runRangeQuery(reference, query);
      // Require some streams or series, since empty results would agree trivially.
      assert.ok(Object.values(expected).some((it) => Array.isArray(it) && it.length > 0));
      assert.deepEqual(await runRangeQuery(querier, query), expected, query);
    }
  });
}

test("a delete request finds stored metadata by its normalized name", () => {
  const block = blockOf(generateEntries(getStoredNames));
  const rows: number[] = [];
  new CompiledQuery('{app="x"} | x_request_id="r41"')
    .forStream([])!
    .run(block, { first: 0, end: block.rows }, (row) => rows.push(row));
  assert.deepEqual(rows, [41]);
});
