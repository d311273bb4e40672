/** Compares the search for one line's trace with running the detector on all lines. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { RECORDED_TRACES } from "../../../fixtures/traces/traces.ts";
import { Random } from "../../lib/bytes/random.ts";
import { findStackTraces } from "../../lib/log-format/stack-trace.ts";
import { TraceLocator } from "./trace-locator.ts";

const ORDINARY = [
  "2026-01-01 12:00:00 INFO ready",
  '{"msg":"ok"}',
  "INFO served",
  "level=info n=1",
];

test("any sample of rows gives the traces that the detector finds", () => {
  for (let seed = 0; seed < 60; seed++) {
    const random = new Random(seed);
    const ordinary = random.pick(ORDINARY);
    const lines = Array.from({ length: 8 }, () => [
      ...random.pick(RECORDED_TRACES).lines,
      ...Array<string>(random.int(1, 14)).fill(ordinary),
    ]).flat();
    const expected = findStackTraces(lines);
    const locator = new TraceLocator({
      count: lines.length,
      getCode: (row, offset) => lines[row]!.charCodeAt(offset),
      getText: (row) => lines[row]!,
      getTimeMs: (row) => row,
    });
    for (let row = 0; row < lines.length; row += random.int(1, 2 + (seed % 30))) {
      const trace = expected.find(({ start, end }) => start <= row && row < end);
      assert.deepEqual(locator.find(row), trace, `seed ${seed}: ${lines[row]}`);
    }
  }
});
