/**
 * Runs the differential test on one dataset. Each generated query goes to a reference server, which
 * does a plain scan, and to the setups in setups.ts. A query whose results differ is shrunk to a
 * simpler one that still fails.
 */

import { generateData } from "./data.ts";
import { getRequiredPaths } from "./fast-paths.ts";
import { type GeneratedQuery, generateQuery, probeRequests } from "./queries.ts";
import { printQuery, simplifications } from "./query-tree.ts";
import { findDifference, type QueryOutcome, queryReference, type TestRequest } from "./results.ts";
import { type OptimizationCounts, type QueryTarget, SETUPS, startReference } from "./setups.ts";
import { readMetric, Testbed } from "./testbed.ts";

export interface RunOptions {
  readonly seed: number;
  readonly count: number;
  readonly setups: readonly string[];
  /** How many of the setups get each query, in rotation; all by default. */
  readonly fanout?: number | undefined;
  /** A setup that gets every query, beside those in rotation. */
  readonly always?: string | undefined;
  /**
   * The maximum number of lines per stream. Setting it disables the probe queries, because a small
   * dataset may not trigger every read path.
   */
  readonly lines?: number | undefined;
  /** Another checkout to run as the reference. */
  readonly reference?: string | undefined;
  /** A request to send instead of generated queries. */
  readonly request?: TestRequest | undefined;
  readonly clusterPort?: number | undefined;
  readonly maxFailures: number;
  readonly onFailure?: (text: string) => void;
  readonly onProgress?: (queries: number) => void;
}

export interface Report {
  readonly failures: string[];
  /** Query counts by their outcome on the reference. */
  readonly outcomes: { results: number; empty: number; errors: number };
  readonly setups: {
    name: string;
    compared: number;
    ms: number;
    // How often the setup used each read path that it is meant to test.
    pathUsage: Record<string, number>;
  }[];
}

interface RunningSetup {
  readonly name: string;
  readonly target: QueryTarget;
  readonly optimizations: OptimizationCounts;
  compared: number;
  ms: number;
}

const CONCURRENT_QUERIES = 4;
const PROBE_ATTEMPTS = 30;

export async function runDifferential(options: RunOptions): Promise<Report> {
  const testbed = new Testbed(
    generateData(options.seed, options.lines),
    options.seed,
    options.clusterPort,
  );
  try {
    const reference = startReference(testbed, options.reference);
    const starting = options.setups.map(async (name): Promise<RunningSetup> => {
      const optimizations = { pruned: 0, aggregated: 0, split: 0, sharded: 0 };
      return { name, target: await SETUPS[name]!(testbed), optimizations, compared: 0, ms: 0 };
    });
    // Wait for every setup, so that none starts a process after another's failure has triggered the
    // cleanup.
    await Promise.allSettled([reference, ...starting]);
    return await compareAll(testbed, (await reference).url, await Promise.all(starting), options);
  } finally {
    testbed.close();
  }
}

async function compareAll(
  { data, seed }: Testbed,
  reference: string,
  setups: readonly RunningSetup[],
  options: RunOptions,
): Promise<Report> {
  const { count, maxFailures, request: fixedRequest } = options;
  const fixed = setups.filter(({ name }) => name === options.always);
  const rotating = setups.filter(({ name }) => name !== options.always);
  const fanout = Math.min(options.fanout ?? rotating.length, rotating.length);
  const report: Report = {
    failures: [],
    outcomes: { results: 0, empty: 0, errors: 0 },
    setups: [],
  };
  const fail = (text: string) => {
    report.failures.push(text);
    options.onFailure?.(text);
  };
  const compareOne = async (index: number) => {
    const generated = fixedRequest
      ? { tree: fixedRequest.query, request: fixedRequest }
      : generateQuery(data, seed, index);
    const expected = await queryReference(reference, generated.request);
    if (expected.error) report.outcomes.errors++;
    else if (expected.rows.length > 0) report.outcomes.results++;
    else report.outcomes.empty++;
    // A query's index determines its kind. The rotation shifts periodically so that every setup
    // gets every kind.
    const first = index * fanout + Math.floor(index / (4 * rotating.length));
    const chosen = Array.from(
      { length: fanout },
      (_, offset) => rotating[(first + offset) % rotating.length]!,
    );
    const differing: { setup: RunningSetup; difference: string }[] = [];
    for (const setup of [...fixed, ...chosen]) {
      const difference = await compareWithReference(setup, generated.request, expected);
      if (difference !== undefined) differing.push({ setup, difference });
    }
    if (differing.length === 0) return;
    const { setup, difference } = differing[0]!;
    const shrunk = await shrink(generated, difference, async (request) =>
      compareWithReference(setup, request, await queryReference(reference, request)),
    );
    const names = differing.map((item) => item.setup.name).join(", ");
    fail(
      `query ${index} differs in ${names}\n${shrunk.request.query}\n${shrunk.difference}\n${formatReproCommand(options, setup.name, shrunk.request)}`,
    );
  };
  if (options.lines === undefined) {
    const createProbes = (requests: readonly TestRequest[]) =>
      Promise.all(
        requests.map(async (request) => ({
          request,
          expected: await queryReference(reference, request),
        })),
      );
    const common = await createProbes(probeRequests(data));
    for (const { request, expected } of common)
      if (expected.rows.length === 0) fail(`the reference has no result for ${request.query}`);
    const verifying = setups.map(async (setup) => {
      const own = await createProbes(getRequiredPaths(setup.name).requests);
      return await verifyPathsAreUsed(setup, [...common, ...own], options);
    });
    for (const problem of await Promise.all(verifying)) if (problem !== undefined) fail(problem);
  }
  let next = 0;
  const runWorker = async () => {
    while (next < count && report.failures.length < maxFailures) {
      options.onProgress?.(next);
      await compareOne(next++);
    }
  };
  await Promise.all(Array.from({ length: CONCURRENT_QUERIES }, runWorker));
  for (const setup of setups) {
    const { name, compared, ms } = setup;
    report.setups.push({ name, compared, ms, pathUsage: await readPathUsage(setup) });
  }
  return report;
}

async function readPathUsage({ name, target, optimizations }: RunningSetup) {
  const usage = { ...(await target.pathUsage?.(optimizations)) };
  for (const path of getRequiredPaths(name).paths)
    usage[path] = await readMetric(
      target.url!,
      `lokits_query_fast_paths_total\\{path="${path}"\\}`,
    );
  return usage;
}

/**
 * Repeats the probe queries until the setup shows that it uses the read paths under test, since it
 * may still be indexing. Returns a description of any failure.
 */
async function verifyPathsAreUsed(
  setup: RunningSetup,
  probes: readonly { request: TestRequest; expected: QueryOutcome }[],
  options: RunOptions,
): Promise<string | undefined> {
  for (let attempt = 1; ; attempt++) {
    for (const { request, expected } of probes) {
      const difference = await compareWithReference(setup, request, expected);
      if (difference !== undefined)
        return `a probe differs in ${setup.name}\n${difference}\n${formatReproCommand(options, setup.name, request)}`;
    }
    const pathUsage = await readPathUsage(setup);
    if (!Object.values(pathUsage).includes(0)) return undefined;
    if (attempt === PROBE_ATTEMPTS)
      return `${setup.name} does not take the paths that it tests: ${JSON.stringify(pathUsage)}`;
    await Bun.sleep(1000);
  }
}

/**
 * Sends the request to one setup and returns how its result differs, if it does. Also counts in
 * `setup.observed` which optimizations the query used.
 */
async function compareWithReference(
  setup: RunningSetup,
  request: TestRequest,
  expected: QueryOutcome,
): Promise<string | undefined> {
  const started = performance.now();
  const results = await setup.target.query(request).catch((cause) => {
    throw new Error(`${setup.name} did not answer ${JSON.stringify(request)}`, { cause });
  });
  setup.ms += performance.now() - started;
  // A setup returns no results for a request that it does not support.
  if (results.length > 0) setup.compared++;
  const stats = results[0]?.stats;
  if (stats !== undefined && expected.stats !== undefined) {
    const { optimizations } = setup;
    const readLess = stats.totalBytesProcessed < expected.stats.totalBytesProcessed / 2;
    // A query that reaches its limit stops early, with or without an index.
    if (readLess && expected.rows.length < (request.limit ?? 0)) optimizations.pruned++;
    // Only log queries have a limit, so this counts metric queries.
    if (readLess && request.limit === undefined && expected.rows.length > 0)
      optimizations.aggregated++;
    if (stats.splits > 1) optimizations.split++;
    if (stats.shards > 1) optimizations.sharded++;
  }
  return results
    .map((result) => findDifference(request, result.expected ?? expected, result))
    .find((difference) => difference !== undefined);
}

/** Simplifies a failing query for as long as it keeps failing. */
async function shrink(
  { tree, request }: GeneratedQuery,
  difference: string,
  test: (request: TestRequest) => Promise<string | undefined>,
): Promise<{ request: TestRequest; difference: string }> {
  for (const simpler of simplifications(tree)) {
    const candidate = { ...request, query: printQuery(simpler) };
    // Skip candidates that are unchanged, or that have no stream selector and so read no data.
    if (candidate.query === request.query || !candidate.query.includes("{")) continue;
    const candidateDifference = await test(candidate);
    if (candidateDifference !== undefined)
      return await shrink({ tree: simpler, request: candidate }, candidateDifference, test);
  }
  return { request, difference };
}

function formatReproCommand(
  { seed, reference, lines }: RunOptions,
  setup: string,
  request: TestRequest,
): string {
  const quote = (text: string) => `'${text.replaceAll("'", "'\\''")}'`;
  const flags = [`--seed ${seed}`];
  if (lines) flags.push(`--lines ${lines}`);
  flags.push(`--setups ${setup}`);
  if (reference !== undefined) flags.push(`--reference ${quote(reference)}`);
  flags.push(`--request ${quote(JSON.stringify(request))}`);
  return `npx bun scripts/stress/differential.ts ${flags.join(" ")}`;
}
