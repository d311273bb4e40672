/**
 * Tests that the line filters `|=` and `!=` compare raw bytes, including sequences that are not
 * valid UTF-8.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { printExpr } from "../../logql/syntax/print.ts";
import {
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";

const LINES = ["the order of the café is late", "the order of the cafe is late", "lost: \ufffd"];
const ENTRIES = LINES.map((line, index) => ({
  labels: createLabels({ app: "x" }),
  time: EPOCH + BigInt(index + 1) * SECOND,
  line,
  metadata: [],
}));

/** Maps each filter to the indexes of the lines that pass. In UTF-8, "é" is the bytes 0xc3 0xa9. */
const FILTERS: Readonly<Record<string, readonly number[]>> = {
  '|= "\\xc3"': [0],
  '|= "the order of the caf\\xc3"': [0],
  '|= "\\xa9 is late" or "lost"': [0, 2],
  '!= "\\xc3"': [1, 2],
  '|= "\\xff"': [],
};

test("a line filter matches part of a character, in memory and with the index", async () => {
  for (const layout of [MEMORY, INDEXED_LAYOUT]) {
    const taskBytes = 10;
    const querier = await createLayoutQuerier(ENTRIES, layout, taskBytes);
    for (const [filter, indexes] of Object.entries(FILTERS)) {
      const result = await runRangeQuery(querier, `{app="x"} ${filter}`);
      assert.ok(result.kind === "streams");
      const lines = result.streams.flatMap(({ entries }) => entries.map(({ line }) => line));
      assert.deepEqual(
        lines,
        indexes.map((index) => LINES[index]),
        filter,
      );
    }
  }
});

test("a filter with invalid UTF-8 round-trips through the printer", () => {
  for (const filter of Object.keys(FILTERS))
    assert.equal(printExpr(parseQuery(`{app="x"} ${filter}`)), `{app="x"} ${filter}`);
});
