/**
 * Tests `RankedRuns`, which finds the k-th smallest value in a sliding window of sorted arrays
 * (runs). It keeps a cut between smaller and larger values, and moves the cut by one value at a
 * time.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../../../sim/random.ts";
import { RankedRuns } from "./rank.ts";

test("RankedRuns matches a full sort as runs are inserted and removed", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Random(seed);
    // The narrow range makes ties common, and its two extremes become infinities.
    const value = () => {
      const number = random.int(-20, 21);
      return Math.abs(number) === 20 ? Math.sign(number) * Infinity : number;
    };
    const runs = Array.from({ length: random.int(1, 90) }, () =>
      Float64Array.from({ length: random.int(0, 12) }, value).sort(),
    );
    const ranked = new RankedRuns(runs);
    for (let first = 0, end = 0; first < runs.length;) {
      // The window holds the runs [first, end). It grows if it is empty, and otherwise two times in
      // three.
      if (end < runs.length && (first === end || random.int(0, 3) > 0))
        ranked.insert(end++, random.int(0, 5) / 4);
      else ranked.remove(first++);
      const all = Float64Array.from(runs.slice(first, end).flatMap((run) => [...run])).sort();
      assert.equal(ranked.size, all.length);
      if (all.length === 0) continue;
      const rank = random.int(0, all.length);
      assert.equal(ranked.valueAtRank(rank), all[rank], `seed ${seed}`);
    }
  }
});

test("sliding the window costs at most one move per value that enters or leaves", () => {
  const random = new Random(1);
  const runLength = 5;
  const windowRuns = 1000;
  const runs = Array.from({ length: 3 * windowRuns }, () =>
    Float64Array.from({ length: runLength }, () => random.int(0, 1000)).sort(),
  );
  const ranked = new RankedRuns(runs);
  for (const run of runs.keys()) {
    ranked.insert(run, 0.9);
    if (run >= windowRuns) ranked.remove(run - windowRuns);
    assert.ok(ranked.moveCutToward(Math.floor(0.9 * ranked.size), 2 * runLength), `run ${run}`);
  }
});
