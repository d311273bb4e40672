/**
 * A short run of the LogQL fuzzer in fuzz.ts. The seed is the current date, so the inputs change
 * daily.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fuzz } from "./fuzz.ts";

test("4,000 fuzzed inputs cause no crash or hang", { timeout: 300_000 }, async () => {
  const seed = Math.floor(Date.now() / 86_400_000);
  const { outcomes, crashes, hangs } = await fuzz({ seed, count: 4_000 });
  const inputs = Object.values(outcomes).reduce((sum, count) => sum + count, 0);
  assert.deepEqual([crashes, hangs, inputs], [[], [], 4_000], `seed ${seed}`);
  assert.ok(outcomes["answered"]! > 400, "too few inputs are valid queries");
});

test("1,000 damaged exports cause no crash or hang", { timeout: 300_000 }, async () => {
  const seed = Math.floor(Date.now() / 86_400_000);
  const { outcomes, crashes, hangs } = await fuzz({ target: "exports", seed, count: 1_000 });
  assert.deepEqual([crashes, hangs], [[], []], `seed ${seed}`);
  assert.ok(outcomes["read"]! > 500, "too few inputs are readable");
});

test("the scanners agree with the stages on 200 blocks of damaged lines", {
  timeout: 300_000,
}, async () => {
  const { outcomes, crashes, hangs } = await fuzz({ target: "scanners", seed: 1, count: 200 });
  assert.deepEqual([crashes, hangs, outcomes], [[], [], { equal: 200 }]);
});
