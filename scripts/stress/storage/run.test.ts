/**
 * Runs the storage fault simulation with a few seeds. Use scripts/stress/storage-seeds.ts to run
 * many.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runStorage } from "./run.ts";

/** Enables every fault. `lagMs` is how far bucket listings may lag behind writes. */
const ALL_FAULTS_SETUP = {
  mergesChunks: true,
  recompressesChunks: true,
  killChance: 0.003,
  failureChance: 0.005,
  delayChance: 0.01,
  fullDiskChance: 0.003,
  losesPower: true,
  lagMs: 5000,
  action: undefined,
};

for (const [seed, topology] of (["single", "cron", "cluster", "replicated"] as const).entries()) {
  test(`the storage invariants hold under faults: ${topology}`, async () => {
    const { violations, counts } = await runStorage(seed, {
      setup: { ...ALL_FAULTS_SETUP, topology },
    });
    assert.deepEqual(violations, []);
    for (const name of [
      "acknowledged",
      "completeQueries",
      "deletes",
      "expired",
      "kills",
      "spills",
      "staleListings",
    ])
      assert.ok(counts[name]! > 0, `the run had no ${name}`);
  });
}

test("a seed reproduces every request and log line", async () => {
  const trace = async () => {
    const lines: string[] = [];
    await runStorage(4, {
      setup: { ...ALL_FAULTS_SETUP, segments: true },
      print: (line) => lines.push(line),
    });
    return lines;
  };
  const first = await trace();
  assert.ok(first.length > 1000);
  assert.deepEqual(await trace(), first);
});
