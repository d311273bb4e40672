/**
 * Measures what each fast path of the query engine gains on whole workloads. A workload is all the
 * queries on one layout of the data. Those that take a path run alternately with and without it.
 *
 * bun scripts/bench/fast-paths.ts [--seed N] [--lines N] [--enough 1.2] [--paths A,B] [--layouts A,B]
 *
 * A path is measured no further once it has made a workload `--enough` times as fast. The exit code
 * is 1 if a path was taken and gains less than 5% on every workload.
 */
import { parseArgs } from "node:util";
import {
  configureFastPaths,
  FAST_PATH_NAMES,
  type FastPathUses,
  takeFastPathUses,
} from "../../core/model/fast-paths.ts";
import { median } from "../harness/statistics.ts";
import { createLayouts, type RunQuery } from "./fast-path-layouts.ts";
import { ALL_STREAMS, drawQueries, type Query } from "./fleet/queries.ts";
import { Workload } from "./fleet/workload.ts";

const MIN_RATIO = 1.05;
/** A comparison has at least this many pairs of runs, and takes at least this long. */
const MIN_PAIRS = 5;
const MIN_COMPARISON_MS = 200;
/** These paths save waiting by using another core, so they are judged by wall time, not CPU time. */
const PARALLEL_PATHS = ["workerThreads", "filterTasks", "fileSecondCore"];

const { values: flags } = parseArgs({
  options: {
    seed: { type: "string", default: `${Date.now() % 1e6}` },
    lines: { type: "string", default: "200000" },
    paths: { type: "string", default: FAST_PATH_NAMES.join() },
    layouts: { type: "string" },
    enough: { type: "string", default: "1.2" },
  },
});
const workload = new Workload({ seed: Number(flags.seed), lines: Number(flags.lines), days: 1 });
const layouts = createLayouts([...workload.entries()]);
const queries = listQueries();
const paths = flags.paths.split(",");
const best = new Map<string, { readonly ratio: number; readonly row: string }>();

for (const name of flags.layouts?.split(",") ?? Object.keys(layouts)) {
  const layout = layouts[name];
  if (layout === undefined) throw new Error(`--layouts: want some of ${Object.keys(layouts)}`);
  const run = await layout.create();
  const baselines: Baseline[] = [];
  for (const query of queries.filter(({ family }) => layout.hasQuery(family)))
    baselines.push(await measureBaseline(run, query));
  for (const path of paths) {
    const bestRatio = best.get(path)?.ratio ?? 0;
    if (bestRatio >= Number(flags.enough)) continue;
    if (!baselines.some(({ taken }) => path in taken)) continue;
    const { total, mean, most } = await measureGain(run, baselines, path);
    const row = `${path.padEnd(18)} total ${total.toFixed(2)}  mean ${mean.toFixed(2)}  ${name}; ${most}`;
    console.error(row);
    const ratio = Math.max(total, mean);
    if (ratio > bestRatio) best.set(path, { ratio, row });
  }
}
console.log(`\nseed ${flags.seed}: the time without each path, divided by the time with it`);
for (const path of paths) console.log(best.get(path)?.row ?? `${path.padEnd(18)} never taken`);
process.exit([...best.values()].every(({ ratio }) => ratio >= MIN_RATIO) ? 0 : 1);

interface Baseline {
  readonly query: Query;
  readonly taken: FastPathUses;
  readonly time: Time;
}

interface Time {
  readonly cpuMs: number;
  readonly wallMs: number;
}

async function measureBaseline(run: RunQuery, query: Query): Promise<Baseline> {
  await timeQuery(run, query);
  takeFastPathUses();
  const times = [await timeQuery(run, query), await timeQuery(run, query)];
  return { query, taken: takeFastPathUses(), time: times.sort((a, b) => a.cpuMs - b.cpuMs)[0]! };
}

/** Returns the ratio of the workload's total times, and the geometric mean of its queries' ratios. */
async function measureGain(run: RunQuery, baselines: readonly Baseline[], path: string) {
  const clock = PARALLEL_PATHS.includes(path) ? "wallMs" : "cpuMs";
  const results: { family: string; ms: number; ratio: number }[] = [];
  for (const { query, taken, time } of baselines) {
    const result =
      path in taken ? await compare(run, query, path, clock) : { ms: time[clock], ratio: 1 };
    results.push({ family: query.family, ...result });
  }
  const sum = (term: (result: (typeof results)[number]) => number) =>
    results.reduce((total, result) => total + term(result), 0);
  const { family, ratio } = results.toSorted((a, b) => b.ratio - a.ratio)[0]!;
  return {
    total: sum(({ ms, ratio }) => ms * ratio) / sum(({ ms }) => ms),
    mean: Math.exp(sum(({ ratio }) => Math.log(ratio)) / results.length),
    most: `at most ${ratio.toFixed(2)} (${family})`,
  };
}

/** Returns one query of each of the fleet's families, and some shapes that those lack. */
function listQueries(): Query[] {
  const drawn = drawQueries(workload);
  const findFirst = (family: string) => drawn.find((query) => query.family === family)!;
  const [json, , , access] = workload.services.map(({ name }) => `{service_name="${name}"}`);
  const { highCardinality: user } = workload.services[0]!.fields;
  const shapes = {
    plain_count: `sum by (namespace) (count_over_time(${ALL_STREAMS} [5m]))`,
    day_count: `sum(count_over_time(${ALL_STREAMS} [1d]))`,
    pattern_count: `sum by (method) (count_over_time(${access} | pattern \`<_> "<method> <_>\` [5m]))`,
    one_user: `${json} | json user="${user}" | user="u1234"`,
    users: `count(sum by (${user}) (count_over_time(${json} | json | __error__="" [1d])))`,
    field_or_text: `sum by (${user}) (count_over_time(${json} | json | regexp \`user=(?P<${user}>\\w+)\` | ${user}="u1234" [5m]))`,
    file_word: '{filename=~".+"} |= "timeout"',
    file_regex: '{filename=~".+"} |~ `[a-f]{8}-[a-f]{3}`',
    file_field: `{filename=~".+"} | json | ${user}="u1234"`,
    file_count: 'sum(count_over_time({filename=~".+"} [1h]))',
    file_levels: 'sum by (detected_level) (count_over_time({filename=~".+"} [1h]))',
  };
  return [
    ...Object.entries(shapes).map(([family, logql]) => ({
      ...findFirst("id_in_line"),
      family,
      logql,
      instant: logql.includes("[1d]"),
    })),
    ...drawn.filter((query) => query === findFirst(query.family)),
  ];
}

async function compare(run: RunQuery, query: Query, path: string, clock: keyof Time) {
  const time = async (fastPaths = "") => (await timeQuery(run, query, fastPaths))[clock];
  const off = `${path}=off`;
  await time(off);
  const pairs: { ms: number; ratio: number }[] = [];
  const endMs = performance.now() + MIN_COMPARISON_MS;
  while (pairs.length < MIN_PAIRS || performance.now() < endMs) {
    // The order alternates, so that neither side always pays for the other's garbage.
    const offMs = pairs.length % 2 === 0 ? await time(off) : undefined;
    const ms = await time();
    pairs.push({ ms, ratio: (offMs ?? (await time(off))) / ms });
  }
  return { ratio: median(pairs.map(({ ratio }) => ratio)), ms: median(pairs.map(({ ms }) => ms)) };
}

async function timeQuery(run: RunQuery, query: Query, fastPaths = ""): Promise<Time> {
  configureFastPaths(fastPaths);
  const startMs = performance.now();
  const startUsage = process.cpuUsage();
  await run(query);
  const { user, system } = process.cpuUsage(startUsage);
  return { cpuMs: (user + system) / 1000, wallMs: performance.now() - startMs };
}
