/** Figures of machines that are not alike fast are held against each other by their yardsticks. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Measures } from "./measure.ts";
import { type Run, tableOf } from "./report.ts";

/** On a machine on which everything takes so many times as long. */
function runOf(slowness: number, regexMs: number): Run {
  const lokits: Measures = {
    stored: { value: 99e6 },
    regex: {
      value: regexMs * slowness,
      cpuMs: 70,
      firstMs: 300,
      reads: { bytes: 7_900_000, blocks: 3, skipped: 124 },
    },
    zstd: { value: 304 * slowness },
  };
  return { at: "2026-12-22", commit: "abc", machine: "2 × x", subjects: { lokits } };
}

const rowOf = (run: Run, before: Run | undefined, name: string) =>
  [...tableOf(run, before)].find((line) => line.startsWith(`| ${name}`))?.split(" | ");

test("goals and changes are in the time of the yardstick, sizes as they are", () => {
  const row = rowOf(runOf(2, 55), runOf(1, 110), "regex");
  assert.deepEqual(row?.slice(1, 2), ["110 (70)"]);
  assert.deepEqual(row?.slice(-4), ["reached", "300", "7.9 MB, 3 of 127 blocks", "−50 % |"]);
  assert.deepEqual(rowOf(runOf(3, 90), undefined, "regex")?.at(-3), "1.5 ×");
  assert.deepEqual(rowOf(runOf(3, 90), runOf(1, 90), "stored")?.slice(-4), [
    "1.5 ×",
    "",
    "",
    "same |",
  ]);
});

test("a row is held against the yardstick that was taken beside it", () => {
  const run = runOf(1, 90);
  const lokits = { ...run.subjects["lokits"], regex: { value: 90, zstdMs: 228 } };
  assert.equal(rowOf({ ...run, subjects: { lokits } }, undefined, "regex")?.at(-3), "2.0 ×");
});
