import assert from "node:assert/strict";
import { test } from "node:test";
import type { LabelSet } from "../logql/stages/label-set.ts";
import { Random } from "../sim/random.ts";
import type { LeafRun } from "./operators/range/leaf.ts";
import { addByKind } from "./rows-by-kind.ts";

const sets = ["a", undefined, "b", "a"] as unknown as (LabelSet | undefined)[];
const values = Float64Array.of(1, 10, 100, 1000);

/** What is added to each series and pane; undefined when that is left to a look at each row. */
function sumsOf(kinds: Uint16Array, starts: number[]): Record<string, number> | undefined {
  const sums: Record<string, number> = {};
  const addSum: LeafRun["addSum"] = (set, pane, sum) => {
    sums[`${set} ${pane}`] = (sums[`${set} ${pane}`] ?? 0) + sum;
  };
  const runs = { starts, panes: starts.slice(1).map((_, run) => 2 * run) };
  return addByKind({ addSum } as LeafRun, runs, { sets, values }, { numbers: kinds })
    ? sums
    : undefined;
}

test("addByKind() adds what a look at each row adds, of the rows between the first edge and the last", () => {
  for (let seed = 1; seed <= 100; seed++) {
    const random = new Random(seed);
    const kinds = Uint16Array.from({ length: 600 }, () =>
      random.pick([0, 0, 0, 0, 0, 1, 1, 2, seed % 4]),
    );
    const inner = Array.from({ length: random.int(0, 12) }, () => random.int(100, 500));
    const starts = [
      random.int(0, 3),
      ...new Set(inner.sort((a, b) => a - b)),
      random.int(597, 600),
    ];
    const want: Record<string, number> = {};
    for (let row = starts[0]!; row < starts.at(-1)!; row++) {
      const kind = kinds[row]!;
      const name = `${sets[kind]} ${2 * starts.findLastIndex((start) => start <= row)}`;
      if (sets[kind] !== undefined) want[name] = (want[name] ?? 0) + values[kind]!;
    }
    assert.deepEqual(sumsOf(kinds, starts), want, `seed ${seed}`);
  }
});

test("addByKind() leaves panes of a few rows alone", () => {
  assert.equal(sumsOf(Uint16Array.of(0, 2, 3, 0), [0, 2, 4]), undefined);
});
