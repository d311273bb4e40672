/** Checks that the web UI suits the supported browsers, and stays within its size budget. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { buildUi } from "./build.ts";
import { measureBundleSizes } from "./testing/bundle-size.ts";

test("the UI calls no method that browsers of 2024 lack", async () => {
  const scripts = Object.values(await buildUi()).join("\n");
  // The compiler allows ES2026 everywhere, and the tests' Chromium has it.
  const recent = /\.(getOrInsert\w*|(to|from)(Hex|Base64)|sumPrecise|isError)\(/;
  assert.equal(recent.exec(scripts)?.[0], undefined);
});

test("the initial load is at most 60 kB, and each lazy chunk at most 30 kB", async () => {
  const { initialKb, largestLazyKb } = await measureBundleSizes();
  assert.ok(initialKb <= 60, `${initialKb} kB`);
  assert.ok(largestLazyKb > 0 && largestLazyKb <= 30, `${largestLazyKb} kB`);
});
