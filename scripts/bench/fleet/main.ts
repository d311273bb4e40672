/**
 * The entry point of `npm run bench`. This benchmark ingests and queries the generated logs of a
 * fleet of services, and compares lokits with VictoriaLogs or another checkout.
 */
import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { createStealMeter, formatStealTime } from "../steal-time.ts";
import { Measurement, type Plan } from "./measure.ts";
import { encodePushes } from "./pushes.ts";
import { drawQueries } from "./queries.ts";
import { type Column, findProblems, formatTable } from "./report.ts";
import { Lokits, VictoriaLogs } from "./subjects.ts";
import { DRAWS, Workload } from "./workload.ts";

const USAGE = `Usage: npm run bench -- [options]

Each server ingests a generated cluster's logs, is restarted, and answers each
query once. Exits with 1 if a query fails or answers of lokits differ.

  --seed N        default: a new one
  --days N        default: 1
  --lines N       default: a million for each day
  --draws N       queries in each family, at most ${DRAWS} (the default)
  --only REGEX    only these families
  --s3            a bucket with 20 ms of latency, a new process for each query
  --compact       query again after merging the index and the segments
  --join, --pack  the same, and join small chunks or recompress chunks
  --cluster       query again through a frontend and a querier
  --ready         measure /ready during a second ingest with queries
  --baseline DIR  also measure another installed checkout, as one process and
                  without compaction
  --peer PROGRAM  VictoriaLogs, always on disk; default: victoria-logs
  --no-peer       run without it
  --out FILE      write every measurement as JSON
  --keep          keep the data and logs`;

const PEER_MODULE = "github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs@v1.52.2";

const stringOption = { type: "string" } as const;
const booleanOption = { type: "boolean", default: false } as const;
const options = {
  seed: stringOption,
  days: stringOption,
  lines: stringOption,
  draws: stringOption,
  only: stringOption,
  baseline: stringOption,
  peer: stringOption,
  out: stringOption,
  s3: booleanOption,
  compact: booleanOption,
  join: booleanOption,
  pack: booleanOption,
  cluster: booleanOption,
  ready: booleanOption,
  "no-peer": booleanOption,
  keep: booleanOption,
  help: booleanOption,
};
const flags = parseFlags();
if (flags.help) {
  console.log(USAGE);
  process.exit(0);
}
// Exit handlers stop the servers.
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(130));

const seed = integerFlag("seed", randomInt(1, 2 ** 31), 2 ** 32 - 1);
const days = integerFlag("days", 1, 365);
const lines = integerFlag("lines", days * 1e6, 1e8);
const draws = integerFlag("draws", DRAWS, DRAWS);
const peer = findPeer();
const lokits = await Lokits.open();
const baseline = flags.baseline && (await Lokits.open(resolve(flags.baseline)));
const plan = makePlan();
const folder = mkdtempSync(join(tmpdir(), "lokits-bench-"));
const readStealTime = createStealMeter();
const columns: Column[] = [];

await measure("lokits", lokits, plan);
if (baseline)
  await measure("baseline", baseline, { ...plan, compaction: undefined, cluster: false });
if (peer) await measure("VictoriaLogs", peer, plan);

console.log(`Seed ${seed}, ${lines} lines, ${days} d; ${formatStealTime(readStealTime())}.`);
console.log(`In parentheses: the first column divided by this one.\n\n${formatTable(columns)}`);
for (const problem of findProblems(columns)) {
  console.log(problem);
  process.exitCode = 1;
}
if (flags.keep) console.error(`data and logs are in ${folder}`);
else rmSync(folder, { recursive: true });

async function measure(name: string, subject: Lokits | VictoriaLogs, plan: Plan): Promise<void> {
  for await (const column of new Measurement(name, subject, plan, folder).run()) {
    columns.push(column);
    if (flags.out) writeFileSync(flags.out, JSON.stringify({ seed, days, lines, columns }));
  }
}

function makePlan(): Plan {
  console.error(`seed ${seed}: generating ${lines} lines`);
  const only = new RegExp(flags.only ?? "");
  const workload = new Workload({ seed, lines, days });
  const pushes: Uint8Array<ArrayBuffer>[] = [];
  for (const push of encodePushes(workload.entries()))
    if (pushes.push(push) % 200 === 0) console.error(`${pushes.length} MiB generated`);
  const matching = drawQueries(workload).filter(({ family }) => only.test(family));
  if (matching.length === 0) exitWithUsageError(`no family matches ${only}`);
  return {
    pushes,
    days,
    queries: matching.slice(0, (matching.length / DRAWS) * draws),
    s3: flags.s3,
    compaction: flags.compact || flags.join || flags.pack ? flags : undefined,
    cluster: flags.cluster,
    ready: flags.ready,
  };
}

/** Returns the VictoriaLogs to compare with, or undefined if it is disabled or not installed. */
function findPeer(): VictoriaLogs | undefined {
  if (flags["no-peer"]) return undefined;
  const program = Bun.which(flags.peer ?? "victoria-logs");
  if (program !== null) return new VictoriaLogs(program);
  if (flags.peer !== undefined) exitWithUsageError(`${flags.peer} is not an executable`);
  console.error(
    `Running without a peer. To get one, put this on the PATH:\ngo install ${PEER_MODULE}`,
  );
  return undefined;
}

function parseFlags() {
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    return exitWithUsageError((error as Error).message);
  }
}

function integerFlag(
  name: "seed" | "days" | "lines" | "draws",
  fallback: number,
  max: number,
): number {
  const value = Number(flags[name] ?? fallback);
  if (!Number.isInteger(value) || value < 1 || value > max)
    exitWithUsageError(`--${name} must be an integer from 1 to ${max}`);
  return value;
}

function exitWithUsageError(message: string): never {
  console.error(`bench: ${message} (see --help)`);
  process.exit(2);
}
