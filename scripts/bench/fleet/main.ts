/**
 * The entry point of `npm run bench`. This benchmark ingests and queries the generated logs of a
 * fleet of services, and compares lokits with VictoriaLogs, Loki or another checkout.
 */

import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { createStealMeter, formatStealTime } from "../steal-time.ts";
import { createClusterPlan } from "./cluster-plan.ts";
import { runCluster } from "./cluster-workload.ts";
import {
  createHourPlan,
  createRefreshPlan,
  createWarmPlan,
  type DashboardOptions,
  measureRefreshes,
  measureSearches,
  measureShapes,
  measureWarmShapes,
} from "./dashboards.ts";
import { measureLive } from "./live.ts";
import { createLivePlan } from "./live-plan.ts";
import { createOwnPlan, measureOwnLogs, type OwnPlan } from "./own-logs.ts";
import { createProductionPlan, measureProduction } from "./production.ts";
import { type Column, findProblems, formatTable } from "./report.ts";
import { type StoredPlan, StoredRun } from "./stored.ts";
import { StoredLoad } from "./stored-load.ts";
import { type Compaction, Loki, Lokits, type Subject, VictoriaLogs } from "./subjects.ts";
import { formatSummary, type Results, WORKLOADS, type WorkloadName } from "./summary.ts";
import { createWidePlan, measureWide } from "./wide.ts";
import { DRAWS } from "./workload.ts";

const USAGE = `Usage: npm run bench -- [options]

Runs each workload on each server, and prints the ratios. Exits with 1 if a
query fails, or if answers of lokits and Loki differ.

  --workload LIST  of those below; default: all but dense, month, warm, own
  --seed N         default: a new one
  --only REGEX     only these query families
  --peer PROGRAM   VictoriaLogs, always on disk; default: victoria-logs
  --no-peer        run without it
  --loki PROGRAM   also measure this Loki binary
  --baseline DIR   also measure another installed checkout, as one process and
                   without compaction
  --out FILE       write every measurement as JSON
  --keep           keep the data and logs

live: queries and a dashboard on recent lines, while pushes keep arriving
  --rate N         lines a second; default: 100

stored: queries after a restart, and again after joining and packing
  --days N         default: 1
  --lines N        default: a million for each day
  --draws N        queries in each family, at most ${DRAWS} (the default)
  --s3             a bucket with 20 ms of latency; each query goes to a new
                   process with an empty disk cache, and again after a restart
  --compact        only merge the index and the segments
  --join, --pack   the same, and join small chunks or recompress chunks
  --no-compact     skip compaction
  --cluster        query again through a frontend and a querier
  --ready          measure /ready during a second ingest with queries

dense: the same with ten million lines in a day, and without compaction
month: 30 days with three million lines, with --compact and --draws 3, first on
       disk and then as with --s3

wide: many tenants, and many streams in memory
  --tenants N      default: 200
  --streams N      default: 50000

shapes: the queries of public dashboards, on recent and on stored lines
warm: the same, after the server has answered them on other lines
searches: searches as they are typed, and the LogQL that an expert would write
refresh: instant queries over 6 hours, asked again every 30 seconds
  --lines N        default: a million

own: your logs and LogQL queries; not on VictoriaLogs
  --logs DIR       NAME.log is the stream {job="NAME"}. Files that end in .logql
                   have a query on each line, with [$step] for a graph or
                   [$range] for an instant query. Makes this the default
  --lines N        cut or repeat each log to N lines

cluster: one process, the reference roles, the chart, and Loki's roles
  --rate N         lines a second; default: 30
  --streams N      active streams; default: about 300

production: the small pushes of 50 nodes, a dashboard, a kill and a flush
  --streams N      active streams; default: 2000
  --gb N           gigabytes a day; default: 100
  --minutes N      minutes to load; default: 6
  --speed N        load them N times as fast as real time; default: 3
  --batch N        seconds of lines in each push while loading; default: 1
  --limit MIB      the memory limit, at which the server is killed
  --kill-after N   also kill an ingester in minute N of the load; not VictoriaLogs
  --roles          the reference roles under their limits; not VictoriaLogs
  --members        three members, as with --join; not VictoriaLogs`;

const PEER_MODULE = "github.com/VictoriaMetrics/VictoriaLogs/app/victoria-logs@v1.52.2";

const stringOption = { type: "string" } as const;
const booleanOption = { type: "boolean", default: false } as const;
const options = {
  workload: stringOption,
  rate: stringOption,
  tenants: stringOption,
  streams: stringOption,
  gb: stringOption,
  minutes: stringOption,
  speed: stringOption,
  batch: stringOption,
  limit: stringOption,
  "kill-after": stringOption,
  roles: booleanOption,
  members: booleanOption,
  loki: stringOption,
  logs: stringOption,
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
  "no-compact": booleanOption,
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
const rate = integerFlag("rate", 100, 10_000);
const tenants = integerFlag("tenants", 200, 10_000);
const streams = integerFlag("streams", 50_000, 1e6);
const only = new RegExp(flags.only ?? "");
const workloads =
  flags.workload?.split(",").map(parseWorkloadName) ??
  WORKLOADS.filter((name) =>
    flags.logs === undefined ? !["dense", "month", "warm", "own"].includes(name) : name === "own",
  );
if (workloads.includes("own") !== (flags.logs !== undefined))
  exitWithUsageError("--logs and the workload own need each other");
const subjects = await openSubjects();
const folder = mkdtempSync(join(tmpdir(), "lokits-bench-"));
const readStealTime = createStealMeter();
const results: Partial<Results> = {};
const runners = {
  live: runLive,
  // Its compaction does what the default server does to a finished day.
  stored: createStoredRunner({ compaction: { join: true, pack: true } }),
  dense: createStoredRunner({ linesPerDay: 1e7 }),
  month: createStoredRunner({
    days: 30,
    linesPerDay: 1e5,
    draws: 3,
    compaction: { join: false, pack: false },
    endsOnS3: true,
  }),
  wide: runWide,
  shapes: createDashboardRunner(createHourPlan, measureShapes),
  warm: createDashboardRunner(createWarmPlan, measureWarmShapes),
  own: runOwn,
  searches: createDashboardRunner(createHourPlan, measureSearches),
  refresh: createDashboardRunner(createRefreshPlan, measureRefreshes),
  cluster: (folder: string) => {
    console.error(`seed ${seed}: generating the cluster's lines`);
    const sizes = { rate: flags.rate ? rate : 30, streams: flags.streams ? streams : undefined };
    const plan = createClusterPlan({ seed, ...sizes, only, nowMs: Date.now() });
    if (plan.queries.recent.length === 0) exitWithUsageError(`no family matches ${only}`);
    return runCluster(subjects, plan, folder);
  },
  production: runProduction,
};

console.log(`Seed ${seed}. In parentheses: the first column divided by this one.`);
for (const workload of workloads) {
  const columns: Column[] = [];
  results[workload] = columns;
  for await (const column of runners[workload](join(folder, workload))) {
    columns.push(column);
    if (flags.out) writeFileSync(flags.out, JSON.stringify({ seed, flags, ...results }));
  }
  console.log(`\nThe ${workload} workload; ${formatStealTime(readStealTime())}.\n`);
  console.log(formatTable(columns));
  for (const problem of findProblems(columns)) {
    console.log(problem);
    process.exitCode = 1;
  }
}
console.log(`\n${formatSummary(results, [...subjects.keys()].slice(1))}`);
if (flags.keep) console.error(`data and logs are in ${folder}`);
else rmSync(folder, { recursive: true });

async function* runLive(folder: string): AsyncGenerator<Column> {
  console.error(`seed ${seed}: generating recent lines, ${rate} a second`);
  const plan = createLivePlan({ seed, rate, only, nowMs: Date.now() });
  if (plan.firstQueries.length === 0) exitWithUsageError(`no family matches ${only}`);
  for (const [name, subject] of subjects) yield await measureLive(name, subject, plan, folder);
}

function createStoredRunner(defaults: StoredDefaults) {
  return async function* (folder: string): AsyncGenerator<Column> {
    const plan = createStoredPlan(defaults);
    const peerPlan = { ...plan, compaction: undefined, cluster: false };
    for (const [name, subject] of subjects)
      yield* new StoredRun(
        name,
        subject,
        name === "lokits" ? { ...plan, counts: true } : peerPlan,
        folder,
      ).run();
  };
}

async function* runWide(folder: string): AsyncGenerator<Column> {
  const plan = createWidePlan({ seed, tenants, streams, nowMs: Date.now() });
  for (const [name, subject] of subjects) yield await measureWide(name, subject, plan, folder);
}

async function* runProduction(folder: string): AsyncGenerator<Column> {
  const minutes = integerFlag("minutes", 6, 1440);
  const hasKill = flags["kill-after"] !== undefined;
  const plan = createProductionPlan({
    seed,
    only,
    streams: integerFlag("streams", 2000, 1e6),
    gbPerDay: integerFlag("gb", 100, 10_000),
    minutes,
    killAfterMinutes: hasKill ? integerFlag("kill-after", 1, minutes) : undefined,
    speed: integerFlag("speed", 3, 1000),
    batchSeconds: integerFlag("batch", 1, 600),
    limitMib: flags.limit === undefined ? undefined : integerFlag("limit", 1, 1e6),
    cluster: flags.roles ? "roles" : flags.members ? "members" : undefined,
  });
  if (plan.adHocQueries.length === 0) exitWithUsageError(`no family matches ${only}`);
  for (const [name, subject] of subjects)
    if (!plan.cluster || subject.program)
      yield await measureProduction(name, subject, plan, folder);
}

async function* runOwn(folder: string): AsyncGenerator<Column> {
  const lines = flags.lines === undefined ? undefined : integerFlag("lines", 1, 1e8);
  let plan: OwnPlan;
  try {
    plan = createOwnPlan({ folder: flags.logs!, lines, only, nowMs: Date.now() });
  } catch (error) {
    exitWithUsageError(`--logs: ${(error as Error).message}`);
  }
  for (const [name, subject] of subjects)
    if (!(subject instanceof VictoriaLogs)) yield await measureOwnLogs(name, subject, plan, folder);
}

function createDashboardRunner<Plan>(
  createPlan: (options: DashboardOptions) => Plan,
  measure: (name: string, subject: Subject, plan: Plan, folder: string) => Promise<Column>,
) {
  return async function* (folder: string): AsyncGenerator<Column> {
    const lineCount = integerFlag("lines", 1e6, 1e8);
    console.error(`seed ${seed}: generating ${lineCount} lines`);
    const plan = createPlan({ seed, lines: lineCount, only, nowMs: Date.now() });
    for (const [name, subject] of subjects) yield await measure(name, subject, plan, folder);
  };
}

/** What a workload on stored logs does unless a flag says otherwise. */
interface StoredDefaults {
  readonly days?: number;
  readonly linesPerDay?: number;
  readonly draws?: number;
  readonly compaction?: Compaction;
  readonly endsOnS3?: boolean;
}

function createStoredPlan(defaults: StoredDefaults): StoredPlan {
  const days = integerFlag("days", defaults.days ?? 1, 365);
  const lines = integerFlag("lines", days * (defaults.linesPerDay ?? 1e6), 1e8);
  const draws = integerFlag("draws", defaults.draws ?? DRAWS, DRAWS);
  const sample = new StoredLoad({ seed, lines: 1000, days });
  if (!sample.queries.some(({ family }) => only.test(family)))
    exitWithUsageError(`no family matches ${only}`);
  console.error(`seed ${seed}: generating ${lines} lines`);
  const compaction = flags.compact || flags.join || flags.pack ? flags : defaults.compaction;
  return {
    load: new StoredLoad({ seed, lines, days }),
    only,
    draws,
    s3: flags.s3,
    compaction: flags["no-compact"] ? undefined : compaction,
    endsOnS3: defaults.endsOnS3 ?? false,
    cluster: flags.cluster,
    ready: flags.ready,
  };
}

/** Returns the programs to measure by name, with this checkout first. */
async function openSubjects(): Promise<Map<string, Subject>> {
  const subjects = new Map<string, Subject>([["lokits", await Lokits.open()]]);
  if (flags.baseline) subjects.set("baseline", await Lokits.open(resolve(flags.baseline)));
  const peer = findPeer();
  if (peer) subjects.set("VictoriaLogs", peer);
  if (flags.loki) {
    const program =
      Bun.which(flags.loki) ?? exitWithUsageError(`${flags.loki} is not an executable`);
    subjects.set("Loki", new Loki(program));
  }
  return subjects;
}

function parseWorkloadName(text: string): WorkloadName {
  const name = WORKLOADS.find((known) => known === text);
  return name ?? exitWithUsageError(`--workload takes ${WORKLOADS.join(", ")}, not "${text}"`);
}

/** Returns the VictoriaLogs to compare with, or undefined if it is disabled or not installed. */
function findPeer(): VictoriaLogs | undefined {
  if (flags["no-peer"] || workloads.join() === "own") return undefined;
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

function integerFlag(name: keyof typeof options, fallback: number, max: number): number {
  const value = Number(flags[name] ?? fallback);
  if (!Number.isInteger(value) || value < 1 || value > max)
    exitWithUsageError(`--${name} must be an integer from 1 to ${max}`);
  return value;
}

function exitWithUsageError(message: string): never {
  console.error(`bench: ${message} (see --help)`);
  process.exit(2);
}
