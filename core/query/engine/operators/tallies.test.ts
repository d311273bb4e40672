/** Tests that a tally of unique values stays within the memory that its query has left. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget } from "../../../lib/concurrency/memory-budget.ts";
import { createBudget } from "../runtime/budget.ts";
import { ValueTally } from "./tallies.ts";

const MB = 1 << 20;
const UNIQUE_VALUES = 100_000;

for (const competitor of ["the query's scan", "another holder"]) {
  test(`top values finish if ${competitor} takes most of the memory after the start`, () => {
    const memory = new MemoryBudget(8 * MB);
    const reservation = memory.holder("queries").createReservation("ordinary");
    const tally = new ValueTally(createBudget(0, reservation));
    if (competitor === "another holder")
      memory
        .holder("untracked")
        .createReservation()
        .forceReserve(5 * MB);
    else reservation.reserve(5 * MB);
    for (let index = 0; index < UNIQUE_VALUES; index++) {
      tally.add("frequent");
      tally.add(`id-${index}`);
    }
    const { values, approximate } = tally.result(1);
    assert.deepEqual(values, [{ value: "frequent", lines: UNIQUE_VALUES }]);
    assert.equal(approximate, true);
  });
}
