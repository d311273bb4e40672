/**
 * Runs the cluster fault simulation once per seed and prints the failures. `--mistakes` checks that
 * it detects deliberately injected bugs.
 *
 * bun scripts/stress/cluster-seeds.ts --from 1 --count 2000 [--scenario "rolling restart"]
 * bun scripts/stress/cluster-seeds.ts --mistakes
 */

import { parseArgs } from "node:util";
import { runCluster } from "../../core/server/roles/testing/cluster-run.ts";
import { listUnusedFeatures } from "../../core/server/roles/testing/feature-usage.ts";
import type { InjectedBug } from "../../core/server/roles/testing/injected-bugs.ts";
import { INJECTED_BUGS } from "../../core/server/roles/testing/injected-bugs.ts";

const MAX_SEEDS_PER_BUG = 400;

const { values } = parseArgs({
  options: {
    from: { type: "string", default: "1" },
    count: { type: "string", default: "2000" },
    scenario: { type: "string" },
    mistakes: { type: "boolean", default: false },
  },
});
const from = Number(values.from);
const count = Number(values.count);
if (values.mistakes) process.exit((await detectsAllBugs()) ? 0 : 1);
const totals: Record<string, number> = {};
let failed = 0;
for (let seed = from; seed < from + count; seed++) {
  try {
    const { counts } = await runCluster(seed, { scenario: values.scenario });
    for (const [name, value] of Object.entries(counts)) totals[name] = (totals[name] ?? 0) + value;
  } catch (error) {
    failed++;
    console.error(error instanceof Error ? error.message : String(error));
  }
  if (seed % 100 === 0) console.error(`seeds ${from} to ${seed}: ${failed} failed`);
}
console.log(`${count - failed} of ${count} seeds passed: ${JSON.stringify(totals)}`);
const unused = values.scenario === undefined ? listUnusedFeatures(totals, count) : [];
if (unused.length > 0) console.error(`no seed used these features: ${unused.join(", ")}`);
process.exit(failed > 0 || unused.length > 0 ? 1 : 0);

/** Prints the first seed that detects each injected bug, and returns whether all were detected. */
async function detectsAllBugs(): Promise<boolean> {
  let allDetected = true;
  for (const bug of Object.keys(INJECTED_BUGS) as InjectedBug[]) {
    const failure = await findFailure(bug);
    allDetected &&= failure !== undefined;
    console.log(`${bug}: ${failure ?? "NOT FOUND"}`);
  }
  return allDetected;
}

async function findFailure(bug: InjectedBug): Promise<string | undefined> {
  for (let seed = from; seed < from + Math.min(count, MAX_SEEDS_PER_BUG); seed++) {
    const failure = await runCluster(seed, { bug }).catch((error: Error) => error);
    if (!(failure instanceof Error)) continue;
    // This throws if the seed fails without the bug too.
    await runCluster(seed, { scenario: INJECTED_BUGS[bug].scenario });
    return failure.message.split("\n")[0];
  }
  return undefined;
}
