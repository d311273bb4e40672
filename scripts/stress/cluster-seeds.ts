/**
 * Runs the cluster fault simulation once per seed and prints the failures. `--mistakes` checks that
 * it detects deliberately injected bugs.
 *
 * bun scripts/stress/cluster-seeds.ts --from 1 --count 2000
 * bun scripts/stress/cluster-seeds.ts --mistakes
 */
import { parseArgs } from "node:util";
import { runCluster } from "../../core/server/grpc/testing/cluster-run.ts";
import { INJECTED_BUGS, type InjectedBug } from "../../core/server/grpc/testing/injected-bugs.ts";

const MAX_SEEDS_PER_BUG = 400;

const { values } = parseArgs({
  options: {
    from: { type: "string", default: "1" },
    count: { type: "string", default: "2000" },
    seconds: { type: "string", default: "20" },
    mistakes: { type: "boolean", default: false },
  },
});
const from = Number(values.from);
const count = Number(values.count);
if (values.mistakes) process.exit((await detectsAllBugs()) ? 0 : 1);
const totals = { acknowledged: 0, refused: 0, queries: 0, queriesFailed: 0, faults: 0 };
let failed = 0;
for (let seed = from; seed < from + count; seed++) {
  try {
    const report = await runCluster(seed, { seconds: Number(values.seconds) });
    for (const name of ["acknowledged", "refused", "queries", "queriesFailed"] as const)
      totals[name] += report[name];
    totals.faults += report.faults.length;
  } catch (error) {
    failed++;
    console.error(error instanceof Error ? error.message : String(error));
  }
  if (seed % 100 === 0) console.error(`seeds ${from} to ${seed}: ${failed} failed`);
}
console.log(`${count - failed} of ${count} seeds passed: ${JSON.stringify(totals)}`);
process.exit(failed > 0 ? 1 : 0);

/** Prints the first seed that detects each injected bug, and returns whether all were detected. */
async function detectsAllBugs(): Promise<boolean> {
  let allDetected = true;
  for (const bug of INJECTED_BUGS) {
    const detectingSeed = await findDetectingSeed(bug);
    allDetected &&= detectingSeed !== undefined;
    console.log(
      `${bug}: ${detectingSeed === undefined ? "NOT FOUND" : `found by seed ${detectingSeed}`}`,
    );
  }
  return allDetected;
}

async function findDetectingSeed(bug: InjectedBug): Promise<number | undefined> {
  for (let seed = from; seed < from + Math.min(count, MAX_SEEDS_PER_BUG); seed++) {
    const isFound = await runCluster(seed, { bug }).then(
      () => false,
      () => true,
    );
    if (isFound) return seed;
  }
  return undefined;
}
