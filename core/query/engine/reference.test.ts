/**
 * Compares the engine with the reference implementation on malformed lines.
 * scripts/stress/compare-answers.ts runs more cases.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { compareOne } from "./testing/compare-with-reference.ts";

const SEED = 20261218;

test("random queries over malformed lines match the reference implementation", {
  timeout: 300_000,
}, async () => {
  let nonEmpty = 0;
  for (let index = 0; index < rounds(2000); index++) {
    const { found, difference } = await compareOne(SEED, index);
    assert.equal(difference, undefined, `case ${index}`);
    if (found !== undefined && found > 0) nonEmpty++;
  }
  // Empty results would agree trivially.
  assert.ok(nonEmpty > rounds(500), `${nonEmpty} results were not empty`);
});
