/** Varies the engine's fast paths for the differential test, and says how each one is reached. */
import { availableParallelism } from "node:os";
import { FAST_PATH_NAMES, FAST_PATHS, type FastPathName } from "../../../core/model/fast-paths.ts";
import type { Random } from "../../../core/sim/random.ts";
import { SECOND, SPAN_SECONDS, START } from "./data.ts";
import type { TestRequest } from "./results.ts";

export const NO_FAST_PATHS = FAST_PATH_NAMES.map((name) => `${name}=off`).join();

/** Switches off some paths, and lowers thresholds so that the small dataset lies on both sides. */
export function drawFastPaths(random: Random): string {
  return FAST_PATH_NAMES.flatMap((name) => {
    if (random.chance(0.15)) return [`${name}=off`];
    return Object.entries<number>(FAST_PATHS[name].defaults).map(([threshold, limit]) => {
      const exponent = random.pick([0, 0.25, 0.5, 0.75, 1]);
      const value = limit > 1 ? Math.floor(limit ** exponent) : limit * exponent;
      return `${name}.${threshold}=${value}`;
    });
  }).join();
}

const end = `${START + BigInt(SPAN_SECONDS) * SECOND}`;
const instant = (query: string): TestRequest => ({ query, time: end });
const graph = (query: string): TestRequest => ({ query, start: `${START}`, end, step: 1800 });
const lines = (query: string): TestRequest => ({
  query,
  start: `${START}`,
  end,
  limit: 1000,
  direction: "forward",
});

const COUNT = graph('sum(count_over_time({app=~"json|logfmt"} [30m]))');
const BULK_COUNT = instant('sum(count_over_time({app="bulk"} [3h]))');
const COUNT_ALL = instant('sum(count_over_time({app=~".+"} [3h]))');
const CAPTURES = instant(
  'sum by (user) (count_over_time({app="access"} | regexp `- (?P<user>u\\d+) ` [3h]))',
);
const ABSENT_ID = lines('{app="json"} |= "0123456789abcdef"');
const RARE_VALUE = lines('{app="json"} | json | user="u13" | ms > 4000');
const BULK_ERRORS = lines('{app="bulk"} |= "error"');

/**
 * For each path, a setup that must take it, and a request that does so for any seed. The setup
 * "files" is files.test.ts.
 */
const PROBES: Record<FastPathName, readonly [setup: string, TestRequest]> = {
  pushKernel: ["small-parts", COUNT],
  idFilter: ["indexed", ABSENT_ID],
  idSummary: ["long-range", ABSENT_ID],
  chunkRuns: ["long-range", graph('sum(count_over_time({app="small"} [30m]))')],
  dayWindows: ["long-range", RARE_VALUE],
  timeWindows: ["memory-half-flushed", BULK_ERRORS],
  streamPasses: ["passes", COUNT_ALL],
  indexThread: ["small-parts", COUNT],
  wholeRuns: ["small-parts", COUNT_ALL],
  indexTasks: ["small-parts", COUNT_ALL],
  parts: ["memory-cut", COUNT],
  narrowSelections: ["memory-cut", lines('{app="small", pod=~".*00"}')],
  blockReads: ["long-range", lines('{app="bulk"} |= "panic disk"')],
  paneReuse: ["indexed", COUNT],
  rowReuse: ["sliding", { ...BULK_ERRORS, direction: "backward" }],
  replicaDigests: ["replicas", COUNT],
  snapshots: ["cluster", BULK_COUNT],
  pushdown: ["cluster", BULK_COUNT],
  unlistedStreams: ["unlisted", COUNT_ALL],
  smallTenants: ["pods", BULK_COUNT],
  spread: ["pods", BULK_COUNT],
  smallQueries: ["frontend", ABSENT_ID],
  workerThreads: ["threads", BULK_COUNT],
  filterTasks: ["threads", RARE_VALUE],
  columns: ["indexed", COUNT],
  valueClasses: ["indexed", RARE_VALUE],
  outcomeCache: ["indexed", COUNT],
  flatTable: ["indexed", COUNT],
  tupleCounts: ["indexed", COUNT],
  topValues: [
    "indexed",
    instant('topk(3, sum by (user) (count_over_time({pod="json-0"} | json [3h])))'),
  ],
  regexpFallback: [
    "indexed",
    instant('sum by (user) (count_over_time({app="json"} | json | regexp `(?P<user>u\\d+)` [3h]))'),
  ],
  seriesDigests: ["indexed", instant('count(count_over_time({pod="json-0"} | json [3h]))')],
  blockPrefilter: ["threads", instant('sum(count_over_time({app="json"} |= "u13" [3h]))')],
  needleKernel: ["threads", lines('{app="json"} |~ "(?i)panic disk"')],
  textColumns: ["threads", CAPTURES],
  cachedColumns: ["indexed", CAPTURES],
  fileSelector: ["files", BULK_ERRORS],
  fileSecondCore: ["files", BULK_ERRORS],
  timestampKernel: ["files", COUNT],
  levelKernel: ["files", lines('{app="json"} | detected_level="error"')],
  estimatedSpan: ["files", graph('sum(count_over_time({app="bulk"} [30m]))')],
};

/** Returns the paths that a setup must take, and the requests that take them. */
export function getRequiredPaths(setup: string) {
  const paths = FAST_PATH_NAMES.filter(
    // A server starts no threads on a single core.
    (path) =>
      PROBES[path][0] === setup &&
      (!/^(workerThreads|indexThread|indexTasks)$/.test(path) || availableParallelism() > 1),
  );
  return { paths, requests: [...new Set(paths.map((path) => PROBES[path][1]))] };
}
