import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { addFastPathUses, configureFastPaths, FAST_PATHS, takeFastPathUses } from "./fast-paths.ts";

afterEach(() => configureFastPaths(""));

test("only paths that are on are taken and counted, until the defaults are restored", () => {
  takeFastPathUses();
  configureFastPaths("pushdown=off,columns.maxColumns=2");
  assert.deepEqual([FAST_PATHS.pushdown.take(), FAST_PATHS.columns.take()], [false, true]);
  assert.equal(FAST_PATHS.columns.thresholds.maxColumns, 2);
  addFastPathUses({ columns: 2 });
  assert.deepEqual(takeFastPathUses(), { columns: 3 });
  configureFastPaths("");
  assert.ok(FAST_PATHS.pushdown.take());
  assert.deepEqual(FAST_PATHS.columns.thresholds, FAST_PATHS.columns.defaults);
});

test("unknown names, bad numbers and raised thresholds are rejected", () => {
  for (const list of [
    "x=off",
    "columns",
    "columns.x=1",
    "columns.maxColumns=1.2.3",
    "columns.maxColumns=999",
    "columns.constructor=1",
  ])
    assert.throws(() => configureFastPaths(list), /want PATH=off/, list);
});
