/**
 * Measures what each fast path of the query engine gains. Every query runs on every layout of the
 * data, and then alternately with and without each path that it took.
 *
 * bun scripts/bench/fast-paths.ts [--seed N] [--lines N] [--enough 1.5]
 *   [--paths A,B] [--layouts A,B] [--queries A,B]
 *
 * A path is measured no further once it has made a query `--enough` times as fast. The exit code
 * is 1 if a path gains less than 10% on every query.
 */
import { parseArgs } from "node:util";
import {
  configureFastPaths,
  FAST_PATH_NAMES,
  takeFastPathUses,
} from "../../core/model/fast-paths.ts";
import { median } from "../harness/statistics.ts";
import { createLayouts, type RunQuery } from "./fast-path-layouts.ts";
import { ALL_STREAMS, drawQueries, type Query } from "./fleet/queries.ts";
import { Workload } from "./fleet/workload.ts";

const MIN_RATIO = 1.1;
/** A comparison has at least this many pairs of runs, and takes at least this long. */
const MIN_PAIRS = 5;
const MIN_COMPARISON_MS = 300;

const { values: flags } = parseArgs({
  options: {
    seed: { type: "string", default: `${Date.now() % 1e6}` },
    lines: { type: "string", default: "200000" },
    paths: { type: "string", default: FAST_PATH_NAMES.join() },
    queries: { type: "string" },
    layouts: { type: "string" },
    enough: { type: "string", default: "1.5" },
  },
});
const workload = new Workload({ seed: Number(flags.seed), lines: Number(flags.lines), days: 1 });
const layouts = createLayouts([...workload.entries()]);
const queries = listQueries();
const best = new Map(
  flags.paths.split(",").map((path) => [path, { ratio: 0, where: "never taken" }]),
);

for (const name of flags.layouts?.split(",") ?? Object.keys(layouts)) {
  const layout = layouts[name];
  if (layout === undefined) throw new Error(`--layouts: want some of ${Object.keys(layouts)}`);
  const run = await layout.create();
  for (const query of queries.filter(({ family }) => layout.families?.includes(family) ?? true)) {
    if (flags.queries?.split(",").includes(query.family) === false) continue;
    await timeQuery(run, query);
    takeFastPathUses();
    await timeQuery(run, query);
    for (const path of Object.keys(takeFastPathUses())) {
      const bestRatio = best.get(path)?.ratio ?? Infinity;
      if (bestRatio >= Number(flags.enough)) continue;
      const first = await compare(run, query, path);
      // The best of many noisy ratios is too high, so a narrow gain is measured again.
      const isNarrow = first.ratio > bestRatio && first.ratio < Number(flags.enough);
      const { ratio, ms } = isNarrow ? await compare(run, query, path) : first;
      const where = `${name}, ${query.family} (${ms.toFixed(1)} ms)`;
      console.error(formatRow(path, ratio, where));
      if (ratio > bestRatio) best.set(path, { ratio, where });
    }
  }
}
console.log(`\nseed ${flags.seed}: the time without each path, divided by the time with it`);
for (const [path, { ratio, where }] of best) console.log(formatRow(path, ratio, where));
process.exit([...best.values()].every(({ ratio }) => ratio >= MIN_RATIO) ? 0 : 1);

function formatRow(path: string, ratio: number, where: string): string {
  return `${path.padEnd(18)} ${ratio.toFixed(2).padStart(6)}  ${where}`;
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
    file_regex: '{filename=~".+"} |~ `[a-f]{8}-[a-f]{3}`',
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

async function compare(run: RunQuery, query: Query, path: string) {
  const off = `${path}=off`;
  await timeQuery(run, query, off);
  const pairs: { ms: number; ratio: number }[] = [];
  const endMs = performance.now() + MIN_COMPARISON_MS;
  while (pairs.length < MIN_PAIRS || performance.now() < endMs) {
    // The order alternates, so that neither side always pays for the other's garbage.
    const offMs = pairs.length % 2 === 0 ? await timeQuery(run, query, off) : undefined;
    const ms = await timeQuery(run, query);
    pairs.push({ ms, ratio: (offMs ?? (await timeQuery(run, query, off))) / ms });
  }
  return { ratio: median(pairs.map(({ ratio }) => ratio)), ms: median(pairs.map(({ ms }) => ms)) };
}

async function timeQuery(run: RunQuery, query: Query, fastPaths = ""): Promise<number> {
  configureFastPaths(fastPaths);
  const startMs = performance.now();
  await run(query);
  return performance.now() - startMs;
}
