/**
 * Runs each scenario of the cluster simulation once. scripts/stress/cluster-seeds.ts runs more
 * seeds and all injected bugs.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { runCluster } from "./testing/cluster-run.ts";
import { SCENARIOS } from "./testing/cluster-scenarios.ts";

const WRONG_RULE_RESULT = /the rule "\w+" of member-\d found/;

for (const { name: scenario } of SCENARIOS.filter(({ name }) => name !== "long partition")) {
  test(`a simulated cluster loses nothing and shows nothing twice: ${scenario}`, async () => {
    const { counts } = await runCluster(1, { scenario });
    // `runCluster` checks the lines itself. These bounds only ensure that the run did enough work.
    assert.ok(counts.acknowledged > 20);
    assert.ok(counts.ruleResults > 0);
    // A store outage takes most of its run.
    const maxFailedShare = scenario.startsWith("store outage") ? 0.9 : 0.5;
    assert.ok(counts.queriesFailed < counts.queries * maxFailedShare);
  });
}

test("the same seed gives the same run", async () => {
  assert.deepEqual(
    await runCluster(5, { scenario: "faults" }),
    await runCluster(5, { scenario: "faults" }),
  );
});

test("the simulation detects injected bugs", async () => {
  const cases = [
    ["one query response is enough", /lines missing/],
    ["each replica gets different timestamps", /lines twice/],
    ["whoever has the address of a member answers in its name", /lines missing/],
    ["there are no heartbeats", /sees the ring as|does not recover/],
  ] as const;
  for (const [bug, expectedError] of cases) {
    // Any change to the code can shift which seeds meet a bug.
    const runSeeds = async () => {
      for (let seed = 1; seed <= 40; seed++) {
        await runCluster(seed, { bug }).catch((error: Error) => {
          // A rule may meet the bug first, which says nothing about the check under test.
          if (!WRONG_RULE_RESULT.test(error.message)) throw error;
        });
      }
    };
    await assert.rejects(runSeeds, expectedError, bug);
  }
});

test("the simulation detects a rule that uses an incomplete result", async () => {
  await assert.rejects(async () => {
    for (let seed = 1; seed <= 20; seed++) await runCluster(seed, { bug: "rules ignore warnings" });
  }, WRONG_RULE_RESULT);
});
