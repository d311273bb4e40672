/**
 * A short run of the differential test, which checks that every read path returns the same results
 * as a plain scan. Use differential.ts for longer runs with new seeds.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../fixtures/rounds.ts";
import { findDifference, type QueryOutcome } from "./differential/results.ts";
import { runDifferential } from "./differential/run.ts";

/**
 * A setup is one way to store and query the data. These start quickly; `.ci/run all` also runs those
 * that must prepare their own bucket.
 */
const SETUPS = ["indexed", "threads", "unflushed", "damaged", "cluster", "frontend", "library"];

test("every read path returns the same results as a plain scan", { timeout: 900_000 }, async () => {
  const count = rounds(400);
  const { failures, outcomes } = await runDifferential({
    seed: 1,
    count,
    setups: SETUPS,
    always: "indexed",
    fanout: 1,
    maxFailures: 3,
  });
  assert.equal(failures.join("\n\n"), "");
  assert.ok(
    outcomes.results > 0.6 * count,
    `too few queries have results: ${JSON.stringify(outcomes)}`,
  );
});

function createResult(
  ...rows: [time: number, value: string | number, labels?: string][]
): QueryOutcome {
  return { rows: rows.map(([time, value, labels = "{}"]) => ({ time: `${time}`, value, labels })) };
}

test("samples may differ by rounding, and by nothing else", () => {
  const compare = (actual: QueryOutcome) =>
    findDifference({ query: "" }, createResult([1, 0.3]), actual);
  assert.equal(compare(createResult([1, 0.1 + 0.2])), undefined);
  for (const wrong of [
    createResult(),
    createResult([1, 0.30001]),
    createResult([1, Infinity]),
    createResult([1, NaN]),
    createResult([2, 0.3]),
    createResult([1, 0.3, '{a="b"}']),
    createResult([1, 0.3], [1, 0.3]),
  ])
    assert.ok(compare(wrong), JSON.stringify(wrong));
  assert.ok(
    findDifference({ query: "" }, createResult(), {
      rows: [],
      error: { status: 500, message: "" },
    }),
  );
});

test("lines must be the same and in order, except for a tie at the limit", () => {
  const compare = (limit: number, actual: QueryOutcome) =>
    findDifference(
      { query: "", limit, direction: "forward" },
      createResult([1, "a"], [2, "b"]),
      actual,
    );
  // With a limit of 2, the result may have been cut between "b" and "c", which share a timestamp.
  // With a limit of 3 it is complete, so they must match.
  assert.equal(compare(2, createResult([1, "a"], [2, "c"])), undefined);
  assert.ok(compare(3, createResult([1, "a"], [2, "c"])));
  assert.ok(compare(2, createResult([1, "c"], [2, "b"])));
  assert.ok(compare(2, createResult([2, "b"], [1, "a"])));
});
