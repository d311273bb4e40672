/**
 * Compares the engine with the reference implementation on random queries over malformed lines:
 * `bun scripts/stress/compare-answers.ts --count 100000 --seed 1`. The seed and index determine each
 * query, so `--first 4711 --count 1` reproduces one.
 */
import { parseArgs } from "node:util";
import { compareOne } from "../../core/query/engine/testing/compare-with-reference.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "100000" },
    seed: { type: "string", default: "1" },
    first: { type: "string", default: "0" },
  },
});
const seed = Number(values.seed);
const count = Number(values.count);
const first = Number(values.first);
const outcomes = { nonEmptyResult: 0, emptyResult: 0, noResult: 0 };
let mismatchCount = 0;
for (let index = first; index < first + count; index++) {
  const { found: resultCount, difference } = await compareOne(seed, index);
  if (resultCount === undefined) outcomes.noResult++;
  else if (resultCount > 0) outcomes.nonEmptyResult++;
  else outcomes.emptyResult++;
  if (difference === undefined) continue;
  mismatchCount++;
  console.log(`--seed ${seed} --first ${index} --count 1: ${difference}\n`);
}
console.log(`${count} queries, ${mismatchCount} differ from the reference`, outcomes);
process.exit(mismatchCount > 0 ? 1 : 0);
