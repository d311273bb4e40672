/**
 * Tests the web UI's handling of log lines that needs no browser: the pixel positions of list rows,
 * the buffer of a live tail, the comparison of two samples, and the parsing of streamed responses.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import type { Line } from "./line.ts";
import { LineReader } from "./line-reader.ts";
import { RowHeights } from "./row-heights.ts";
import { MAX_LIVE_LINES, TailBuffer } from "./tail-buffer.ts";

const labels = { stream: {}, metadata: {}, parsed: {} };
const createLines = (length: number, text: (index: number) => string): Line[] =>
  Array.from({ length }, (_, index) => ({
    time: String(index),
    text: text(index),
    labels,
    level: "none",
  }));

test("RowHeights matches a plain array while it grows and shrinks", async () => {
  // Each step has a new row count, a number that picks a row, and that row's new height. Other rows
  // default to 24 px.
  const step = fc.tuple(
    fc.integer({ min: 1, max: 3000 }),
    fc.nat(),
    fc.integer({ min: 1, max: 500 }),
  );
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const heights = new RowHeights(24);
      let expectedHeights: number[] = [];
      for (const [length, rowSeed, height] of steps) {
        const row = rowSeed % length;
        expectedHeights = Array.from({ length }, (_, index) =>
          index === row ? height : (expectedHeights[index] ?? 24),
        );
        heights.resize(length);
        heights.set(row, height);
        const top = expectedHeights.slice(0, row).reduce((a, b) => a + b, 0);
        assert.deepEqual(
          [heights.getRowTop(row), heights.findRowAt(top), heights.findRowAt(top + height - 1)],
          [top, row, row],
        );
      }
    }),
    { seed: 1 },
  );
});

test("TailBuffer deduplicates lines and evicts the oldest by count and by size", () => {
  const many = createLines(MAX_LIVE_LINES + 1, () => "x");
  const large = "x".repeat(1e6);
  for (const lines of [many, createLines(100, () => large)]) {
    const buffer = new TailBuffer();
    buffer.add(lines);
    // `add` returns the lines that are new, and these three are already buffered.
    assert.deepEqual(buffer.add(lines.slice(-3), { needsSorting: true }), []);
    assert.ok(buffer.all().length < lines.length);
    assert.equal(buffer.all().at(-1), lines.at(-1));
  }
});

test("LineReader is not misled by lines and labels that look like its own JSON", () => {
  const line = '},"line":"a","timestamp":"b"}';
  const labels = { a: "},", line, timestamp: "c" };
  const reader = new LineReader();
  for (const [fraction, digits] of [
    ["", "000000000"],
    [".000000001", "000000001"],
    [".12", "120000000"],
  ]) {
    const read = reader.read(
      JSON.stringify({ labels, line, timestamp: `2023-11-14T22:13:20${fraction}Z` }),
    )!;
    assert.deepEqual(
      [read.time, read.text, read.labels.stream],
      [`1700000000${digits}`, line, labels],
    );
  }
  assert.equal(reader.read(JSON.stringify({ error: line })), undefined);
  assert.equal(reader.trailer.error, line);
});
