/** Checks that the gzipped web UI stays within its size budget. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { measureBundleSizes } from "./testing/bundle-size.ts";

test("the initial load is at most 60 kB, and each lazy chunk at most 30 kB", async () => {
  const { first, later } = await measureBundleSizes();
  assert.ok(first <= 60, `${first} kB`);
  assert.ok(later > 0 && later <= 30, `${later} kB`);
});
