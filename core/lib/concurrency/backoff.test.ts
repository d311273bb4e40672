/** Tests the exponential backoff delays of retry loops. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { backoffMs } from "./backoff.ts";

test("backoffMs() doubles from the minimum up to the maximum", () => {
  const delays = [1, 2, 3, 4, 5000].map((failures) =>
    backoffMs({ minMs: 100, maxMs: 500 }, failures),
  );
  assert.deepEqual(delays, [100, 200, 400, 500, 500]);
  assert.equal(backoffMs({ minMs: 100 }, 11), 102_400);
  assert.equal(backoffMs({ minMs: 0, maxMs: 500 }, 5000), 0);
});
