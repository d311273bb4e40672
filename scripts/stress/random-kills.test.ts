/**
 * A short run of random-kills.ts, which repeatedly kills the server during pushes. `spurious` counts
 * lines that are duplicated or were never sent.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runRandomKills } from "./random-kills.ts";

test("killing the server neither loses acknowledged lines nor adds spurious ones", async () => {
  const report = await runRandomKills({ rounds: 8, seed: 20261123, port: 39_201, log: () => {} });
  assert.ok(report.acknowledged > 100, `${report.acknowledged} acknowledged`);
  assert.deepEqual({ lost: report.lost, spurious: report.spurious }, { lost: 0, spurious: 0 });
});
