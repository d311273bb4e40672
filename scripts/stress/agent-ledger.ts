/**
 * Checks that the agent delivers each line exactly once while files rotate and the agent and server
 * are killed. Fails if a line is `missing`, stored `twice`, or `invented` (stored but never
 * written).
 */
import assert from "node:assert/strict";
import { runExactlyOnceTest } from "../../cmd/agent/testing/exactly-once.ts";
import { defineScenario } from "../harness/scenario.ts";

const FLAGS = {
  seconds: 600,
  seed: Date.now() % 100_000,
  files: 20,
  rate: 1000,
  "rotate-seconds": 5,
  "kill-seconds": 8,
};

export const scenario = defineScenario("agent", FLAGS, async ({ folder, options }, flags) => {
  const { missing, twice, invented, ...totals } = await runExactlyOnceTest({
    ...flags,
    folder,
    linesPerSecond: flags.rate,
    rotateSeconds: flags["rotate-seconds"],
    killSeconds: flags["kill-seconds"],
    port: options.port ?? 0,
    report: console.log,
  });
  console.log(JSON.stringify(totals));
  assert.deepEqual({ missing, twice, invented }, { missing: [], twice: [], invented: [] });
  assert.equal(totals.counted, totals.written);
});
