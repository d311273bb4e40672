/** The engine against the reference, on lines as no program should write them; scripts/stress/compare-answers.ts asks more. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { compareOne } from "./testing/compare.ts";

test("random queries over damaged lines are answered as by the reference", {
  timeout: 300_000,
}, async () => {
  let answered = 0;
  for (let index = 0; index < rounds(2000); index++) {
    const { found, difference } = await compareOne(20261218, index);
    assert.equal(difference, undefined, `question ${index}`);
    if (found !== undefined && found > 0) answered++;
  }
  // Questions that find nothing would agree on anything.
  assert.ok(answered > rounds(500), `${answered} found something`);
});
