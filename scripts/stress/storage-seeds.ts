/**
 * Runs the storage simulation once per seed, and prints the violated invariants.
 *
 * Usage: bun scripts/stress/storage-seeds.ts [--from 1] [--count 2000] [--only REGEX] [--trace] [--mistakes]
 *
 * `--trace` prints every request, log line and kill. `--mistakes` checks that the simulation
 * detects deliberately injected bugs. `--only` selects the operator's actions, or the bugs, by name.
 */

import { parseArgs } from "node:util";
import { listUnusedFeatures } from "../../core/server/roles/testing/feature-usage.ts";
import { detectsBug, INJECTED_BUGS } from "./storage/injected-bugs.ts";
import { ACTIONS, type OperatorAction, runStorage } from "./storage/run.ts";

const MAX_SEEDS_PER_BUG = 200;

const { values } = parseArgs({
  options: {
    from: { type: "string", default: "1" },
    count: { type: "string", default: "2000" },
    only: { type: "string" },
    mistakes: { type: "boolean", default: false },
    trace: { type: "boolean", default: false },
  },
});
const from = Number(values.from);
const count = Number(values.count);
if (!Number.isSafeInteger(from) || !Number.isSafeInteger(count) || count < 1)
  throw new Error("--from and --count must be whole numbers, and --count at least 1");
const only = new RegExp(values.only ?? "");
process.exitCode = (await (values.mistakes ? detectsAllBugs() : runSeeds())) ? 0 : 1;

async function runSeeds(): Promise<boolean> {
  const totals: Record<string, number> = {};
  const actions = (Object.keys(ACTIONS) as OperatorAction[]).filter((name) => only.test(name));
  if (actions.length === 0)
    throw new Error(`--only matches none of: ${Object.keys(ACTIONS).join(", ")}`);
  let failed = 0;
  for (let seed = from; seed < from + count; seed++) {
    const { setup, counts, violations } = await runStorage(seed, {
      ...(values.trace && { print: console.log }),
      ...(values.only && { setup: { action: actions[seed % actions.length] } }),
    });
    for (const [name, value] of Object.entries(counts)) totals[name] = (totals[name] ?? 0) + value;
    if (violations.length > 0) {
      failed++;
      console.error(`seed ${seed}: ${JSON.stringify(setup)}`);
      for (const { invariant, detail } of violations) console.error(`  ${invariant}: ${detail}`);
    }
    if (seed % 100 === 0) console.error(`seeds ${from} to ${seed}: ${failed} failed`);
  }
  console.log(`${count - failed} of ${count} seeds passed: ${JSON.stringify(totals)}`);
  const unused = listUnusedFeatures(totals, count, [
    "overlapsByCommand",
    "overlapsByServer",
    "packedAtOnce",
    "diskCacheHits",
    "summarySearches",
    "fullDisks",
    "damagedFiles",
  ]);
  if (unused.length > 0) console.error(`no seed used these features: ${unused.join(", ")}`);
  return failed === 0 && unused.length === 0;
}

async function detectsAllBugs(): Promise<boolean> {
  const end = from + Math.min(count, MAX_SEEDS_PER_BUG);
  const bugs = INJECTED_BUGS.filter(({ name }) => only.test(name));
  if (bugs.length === 0) throw new Error("--only matches no bug");
  let foundAll = true;
  for (const bug of bugs) {
    let seed = from;
    while (seed < end && !(await detectsBug(seed, bug))) seed++;
    foundAll &&= seed < end;
    console.log(`${bug.name}: ${seed < end ? `${bug.violates} in seed ${seed}` : "NOT FOUND"}`);
  }
  return foundAll;
}
