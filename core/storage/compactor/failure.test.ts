/** Tests which data has to wait for a failure. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { affects } from "./failure.ts";

const FAILURE = { table: "index_1", error: new Error("damaged") };

test("a failure affects data that ends in the first millisecond of its range", () => {
  const failure = { ...FAILURE, range: { fromMs: 1000, throughMs: 1999 } };
  assert.equal(affects(failure, { tenant: "a", fromMs: 0, throughMs: 999 }), false);
  assert.equal(affects(failure, { tenant: "a", fromMs: 0, throughMs: 1000 }), true);
  assert.equal(affects(failure, { tenant: "a", fromMs: 1999, throughMs: 3000 }), true);
  assert.equal(affects(failure, { tenant: "a", fromMs: 2000, throughMs: 3000 }), false);
});

test("a failure without a range affects data of a single millisecond", () => {
  assert.equal(affects(FAILURE, { tenant: "a", fromMs: 1000, throughMs: 1000 }), true);
});
