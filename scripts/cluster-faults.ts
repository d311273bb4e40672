/**
 * The chart's cluster as processes, each in a network namespace of its own, behind nginx. Lines are pushed and counted while
 * members are killed, paused and cut off; then every acknowledged line is looked for, and Loki's recorded questions are asked:
 *
 *   bun scripts/cluster-faults.ts --minutes 10 [--cut-seconds 90] [--without query-scheduler]
 *
 * Needs Linux with ip, unshare, nginx and memcached. Leaves with 1 when a line is lost or there twice, or an answer is wrong.
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ALL_ROLES } from "../cmd/testing/cluster.ts";
import { SHARED, withoutShared } from "../cmd/testing/corpus.ts";
import { faultsOf } from "./cluster/faults.ts";
import { Ledger } from "./cluster/ledger.ts";
import { Network } from "./cluster/network.ts";
import { startTopology } from "./cluster/topology.ts";

const CALM_MS = 10_000;
/** In line 0 Loki names a column that is left over from the query before (spec logql-parse-errors). */
const STALE_COLUMN = /text "parse error[^:]*(:.*)", want "parse error at line 0, col \d+\1"/;

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "10" },
    "cut-seconds": { type: "string", default: "90" },
    without: { type: "string", multiple: true, default: [] },
  },
});
const roles = ALL_ROLES.filter((role) => !values.without.includes(role));
const network = await Network.open(roles);
const folder = mkdtempSync(join(tmpdir(), "lokits-faults-"));
console.log(`data, settings and logs are in ${folder}`);
const topology = await startTopology({ folder, roles, network });

/** Runs one of the tools that come with the recordings against the gateway. */
async function succeeds(tool: string, ...args: string[]): Promise<boolean> {
  if (withoutShared) {
    console.log(`no ${tool}: ${withoutShared}`);
    return true;
  }
  const child = Bun.spawn([process.execPath, join(SHARED, "tools", tool), topology.url, ...args]);
  const said = await new Response(child.stdout).text();
  console.log(said);
  return (await child.exited) === 0 || (said.endsWith(" 1 failed\n") && STALE_COLUMN.test(said));
}

const ledger = new Ledger(topology.url);
const over = new AbortController();
const work = [ledger.write(over.signal), ledger.read(over.signal)];
while (ledger.acknowledged < 300) await Bun.sleep(100);
const isPushed = await succeeds("push.mjs", "--seed", "1", "--lines", "6000");
const [once, ...again] = faultsOf(topology, network, Number(values["cut-seconds"]));
const startMs = Date.now();
for (let turn = 0; Date.now() - startMs < 60_000 * Number(values.minutes); turn++) {
  const [what, happens] = turn === 0 ? once! : again[(turn - 1) % again.length]!;
  console.log(
    `${Math.round((Date.now() - startMs) / 1000)} s, ${ledger.acknowledged} lines: ${what}`,
  );
  await happens();
  await Bun.sleep(CALM_MS);
  for (const line of ledger.takeAnswers()) console.log(`    ${line}`);
}
over.abort();
await Promise.all(work);
const { lost, twice } = await ledger.audit();
const { acknowledged, wrong } = ledger;
console.log(
  `${acknowledged} acknowledged, ${lost} lost, ${twice} twice, ${wrong.length} wrong counts`,
  ...wrong,
);
const isRight = await succeeds("compare.mjs", join(SHARED, "golden/answers.json"));
await topology.stop();
process.exit(isPushed && isRight && lost + twice + wrong.length === 0 ? 0 : 1);
