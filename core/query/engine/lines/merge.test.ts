/**
 * Tests `mergeRuns`, which merges sorted inputs (runs) by time and breaks ties by rank. Its output
 * for random runs must equal a stable sort of all their items.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { Random } from "../../../sim/random.ts";
import { createBudget } from "../runtime/budget.ts";
import { mergeRuns, type Run } from "./merge.ts";

/** The budget has room for only four of up to forty runs. */
const RUN_BYTES = 3 << 20;
const BUDGET_BYTES = 13 << 20;

interface Item {
  readonly time: bigint;
  readonly rank: bigint;
  readonly id: number;
}

/**
 * Creates one sorted input of the merge. It returns the items in batches of random size, and claims
 * to occupy `bytes` of memory.
 */
function makeRun(items: readonly Item[], bytes: number, random: Random): Run<Item> {
  const rest = [...items];
  const next = async () => {
    if (rest.length === 0) return undefined;
    const batch = rest.splice(0, random.int(0, 5));
    const item = (index: number) => batch[index]!;
    return {
      count: batch.length,
      item,
      time: (index: number) => item(index).time,
      rank: (index: number) => item(index).rank,
    };
  };
  return { watermark: items[0]!.time, start: items[0]!.time, bytes, next };
}

/** Generates lists with many ties, ordered by their start. Times descend if `sign` is -1. */
function generateSortedInputs(random: Random, sign: number): Item[][] {
  let id = 0;
  let start = 0;
  return Array.from({ length: random.int(0, 40) }, () => {
    const rank = BigInt(random.int(0, 4));
    start += random.pick([0, 0, 0, 1]);
    let time = start;
    return Array.from({ length: random.int(1, 20) }, (_, index): Item => {
      if (index > 0) time += random.int(0, 3);
      return { time: BigInt(sign * time), rank, id: id++ };
    });
  });
}

test("mergeRuns() equals a stable sort, and under a limit holds few runs at a time", async () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Random(seed);
    const direction = random.pick(["forward", "backward"] as const);
    const sign = direction === "forward" ? 1 : -1;
    const limit = random.pick([1, 7, 50, Infinity]);
    const inputs = generateSortedInputs(random, sign);
    const runs = inputs.map((items) => makeRun(items, RUN_BYTES, random));
    // A budget of 0 is unlimited.
    const budget = createBudget(limit === Infinity ? 0 : BUDGET_BYTES, unlimitedMemory());
    const merged: Item[] = [];
    for await (const batch of mergeRuns(runs, { direction, limit, budget, size: () => 100 }))
      merged.push(...batch);
    const sorted = inputs
      .flat()
      .sort((a, b) => sign * Number(a.time - b.time) || Number(a.rank - b.rank));
    assert.deepEqual(merged, sorted.slice(0, limit), `seed ${seed}`);
  }
});
