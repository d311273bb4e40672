/** `lokits compare`: sends the queries of dashboards, rules and query logs to two servers. */
import { type ArgsDef, defineCommand } from "citty";
import { printMatchers } from "../../../core/lib/labels/matcher.ts";
import { collectSelectors } from "../../../core/logql/syntax/visit.ts";
import { getOrInsert } from "../../../core/model/maps.ts";
import { nsToMs } from "../../../core/model/time.ts";
import { Client } from "../../client/client.ts";
import {
  CLIENT_ARGS,
  CLIENT_ENVIRONMENT,
  GLOBAL_ARGS,
  parseClientOptions,
  REPEATABLE_CLIENT_FLAGS,
} from "../../client/client-flags.ts";
import { ExitError } from "../../platform/exit-error.ts";
import { runtime } from "../../platform/runtime.ts";
import { type Flags, parseFlags, UsageError } from "../../terminal/flags.ts";
import { closedPipe, print } from "../../terminal/output.ts";
import { Progress } from "../../terminal/progress.ts";
import { warn } from "../../terminal/stderr-log.ts";
import { defaultToLastHour, parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { FLUSHED_AFTER_MS, findCommonRange, type Probe, SEARCHED_MS } from "./common-range.ts";
import {
  type CompareOptions,
  type Comparison,
  compareQuery,
  prepareQuery,
} from "./compare-query.ts";
import type { ComparedQuery, ComparedRange } from "./compared-query.ts";
import { PacedServer, toRangeParams } from "./paced-server.ts";
import { readQueries } from "./read-queries.ts";
import { formatComparison, formatTotals, HEADER } from "./report.ts";

/** Credentials are given for each server, so that neither receives those of the other. */
const CREDENTIAL_FLAGS = ["username", "password", "bearer-token", "bearer-token-file", "header"];

const args: ArgsDef = {
  files: {
    type: "positional",
    description: "Grafana dashboards, rule files, Loki's log, or folders of them",
    required: true,
  },
  reference: { type: "string", valueHint: "URL", description: "The server to compare --addr with" },
  var: {
    type: "string",
    valueHint: "NAME=VALUE",
    description: "Value of a dashboard variable, may be repeated",
  },
  since: {
    type: "string",
    valueHint: "DURATION",
    default: "1h",
    description: "Length of the range",
  },
  from: { type: "string", valueHint: "TIME", description: "Start of the range" },
  to: {
    type: "string",
    valueHint: "TIME",
    description: "End of the range; default: the last flushed lines that both servers have",
  },
  limit: {
    type: "string",
    valueHint: "N",
    description: "Lines of each log query; default: the query's own limit, or 1000",
  },
  rate: {
    type: "string",
    valueHint: "N",
    default: "2",
    description: "Most requests per second to each server",
  },
  "max-queries": {
    type: "string",
    valueHint: "N",
    default: "500",
    description: "Skip the queries after this many",
  },
  output: {
    type: "enum",
    alias: "o",
    options: ["default", "jsonl"],
    default: "default",
    description: "Output format",
  },
  quiet: GLOBAL_ARGS["quiet"]!,
  timezone: GLOBAL_ARGS["timezone"]!,
  ...Object.fromEntries(
    ["org-id", ...CREDENTIAL_FLAGS].map((name) => [
      `reference-${name}`,
      { type: "string", description: `--${name} for the reference` },
    ]),
  ),
  ...CLIENT_ARGS,
};

export const command = defineCommand({
  meta: {
    name: "compare",
    description: `Check that two servers give the same query results

It exits with 1 if a result differs in an undocumented way, and with 3 if a
request failed or no query returned anything.

Examples:
  lokits compare --reference http://loki:3100 dashboards/ rules/
  lokits compare --reference http://loki:3100 shop.json --var app=orders
  lokits compare --reference http://loki:3100 loki.log --since 6h -o jsonl`,
  },
  args,
  run: ({ rawArgs }) =>
    compare(rawArgs).catch((error) => {
      throw error instanceof UsageError ? error : new ExitError(error, EXIT_UNDECIDED);
    }),
});

const EXIT_UNDECIDED = 3;
const MAX_PROBES = 5;
/** The comparison stops after this many failures in a row, because a server is down or overloaded. */
const MAX_CONSECUTIVE_FAILURES = 5;

async function compare(rawArgs: readonly string[]): Promise<number> {
  const repeatable = [...REPEATABLE_CLIENT_FLAGS, "reference-header", "var"];
  const flags = parseFlags(rawArgs, { args, repeatable, environment: CLIENT_ENVIRONMENT });
  if (flags.positionals.length === 0)
    throw new UsageError("dashboards, rule files or a query log are required");
  const { reference, candidate } = openServers(flags);
  const limit = flags.integer("limit", 1);
  const now = runtime.clock.now();
  const nowMs = nsToMs(now);
  const { start, end } = defaultToLastHour(parseTimeRangeFlags(flags, now), now);
  const given = { startMs: nsToMs(start), endMs: nsToMs(end) };
  if (given.endMs - given.startMs < 1000)
    throw new UsageError("the range must be at least 1s long");
  const isFixed = flags.wasPassed("from") || flags.wasPassed("to");

  const queries = await loadQueries(
    flags,
    reference,
    isFixed ? given : { startMs: nowMs - SEARCHED_MS, endMs: nowMs },
  );
  const probes = isFixed ? [] : listProbes(queries, given);
  const range =
    probes.length === 0
      ? given
      : await findCommonRange([candidate, reference], probes, {
          nowMs,
          lengthMs: given.endMs - given.startMs,
        });
  if (range === undefined)
    throw new Error(
      `found no time in the last 7 days at which both servers have lines of ${probes[0]!.selector}; check --org-id, or pass --from and --to. A read-only server has only the lines that Loki has flushed and indexed`,
    );
  const isQuiet = flags.isEnabled("quiet");
  if (!isQuiet) {
    const bounds = toRangeParams(range);
    console.error(
      `reference  ${reference.url}\ncandidate  ${candidate.url}\nrange      --from ${bounds.start} --to ${bounds.end}\n`,
    );
  }

  closedPipe.exitCode = EXIT_UNDECIDED;
  const comparisons = await runQueries(queries, { reference, candidate, range, limit }, flags);
  if (!isQuiet) console.error(`\n${formatTotals(comparisons)}`);
  if (comparisons.some(({ status }) => status === "different")) {
    if (!isQuiet && range.endMs > nowMs - FLUSHED_AFTER_MS)
      warn("the range is recent, and a read-only server lacks the lines that Loki has not flushed");
    return 1;
  }
  if (comparisons.some(({ status }) => status === "failed")) return EXIT_UNDECIDED;
  if (comparisons.some(({ entries, status }) => entries || status === "documented")) return 0;
  throw new Error("no query returned anything; check --var, --org-id, --from and --to");
}

function openServers(flags: Flags) {
  const address = flags.text("reference");
  if (address === undefined || !/^https?:\/\//.test(address) || !URL.canParse(address))
    throw new UsageError(
      "--reference must be the URL of the other server, such as http://loki:3100",
    );
  const rate = Number(flags.text("rate"));
  if (!(rate >= 0.001))
    throw new UsageError(`--rate is "${flags.text("rate")}", want a number of at least 0.001`);
  const rename = (name: string) => (CREDENTIAL_FLAGS.includes(name) ? `reference-${name}` : name);
  const referenceFlags: Flags = {
    ...flags,
    text: (name) => flags.text(rename(name)),
    list: (name) => flags.list(rename(name)),
  };
  const tenant = flags.text("reference-org-id") ?? flags.text("org-id");
  // A cached result would say nothing about the data or the speed.
  const shared = {
    bypassesCache: true,
    queryTags: flags.text("query-tags") ?? "source=lokits-compare",
  };
  const reference = new Client({
    ...parseClientOptions(referenceFlags),
    ...shared,
    address,
    tenant,
  });
  const candidate = new Client({ ...parseClientOptions(flags), ...shared });
  if (reference.baseUrl === candidate.baseUrl && tenant === flags.text("org-id"))
    throw new UsageError(`--reference and --addr (LOKI_ADDR) are both ${reference.baseUrl}`);
  return {
    reference: new PacedServer(reference, 1000 / rate),
    candidate: new PacedServer(candidate, 1000 / rate),
  };
}

/** Reads the files, and marks repeated queries and those beyond --max-queries as skipped. */
async function loadQueries(
  flags: Flags,
  reference: PacedServer,
  range: ComparedRange,
): Promise<ComparedQuery[]> {
  const maxQueries = flags.integer("max-queries", 1)!;
  const overrides = new Map<string, string[]>();
  for (const text of flags.list("var")) {
    const [, name, value] = /^(\w+)=(.*)$/s.exec(text) ?? [];
    if (name === undefined) throw new UsageError(`--var is "${text}", want NAME=VALUE`);
    getOrInsert(overrides, name, () => []).push(value!);
  }
  const usedOverrides = new Set<string>();
  const queries = await readQueries(flags.positionals, {
    overrides,
    usedOverrides,
    listLabelValues: (label, selector) => reference.listLabelValues(label, selector, range),
  });
  for (const name of overrides.keys())
    if (!usedOverrides.has(name)) warn(`no query uses --var ${name}`);
  const sources = new Map<string, string>();
  return queries.map((query) => {
    if (query.skipReason !== undefined) return query;
    const key = JSON.stringify({ ...query, source: "" });
    if (sources.has(key)) return { ...query, skipReason: `it repeats ${sources.get(key)}` };
    if (sources.size >= maxQueries)
      return { ...query, skipReason: `--max-queries is ${maxQueries}` };
    sources.set(key, query.source);
    return query;
  });
}

function listProbes(queries: readonly ComparedQuery[], range: ComparedRange): Probe[] {
  const probes = new Map<string, Probe>();
  for (const query of queries.filter(({ skipReason }) => skipReason === undefined)) {
    const { expr } = prepareQuery(query, range);
    for (const selector of (expr ? collectSelectors(expr) : []).map(printMatchers))
      probes.set(`${query.tenant} ${selector}`, { selector, tenant: query.tenant });
  }
  return [...probes.values()].slice(0, MAX_PROBES);
}

async function runQueries(
  queries: readonly ComparedQuery[],
  options: CompareOptions,
  flags: Flags,
): Promise<Comparison[]> {
  const isJson = flags.text("output") === "jsonl";
  const progress = new Progress("compare", {
    quiet: flags.isEnabled("quiet"),
    unit: "queries",
    showsRate: false,
  });
  const comparisons: Comparison[] = [];
  let failures = 0;
  if (!isJson) await print([HEADER]);
  for (const query of queries) {
    const stop = failures >= MAX_CONSECUTIVE_FAILURES && {
      skipReason: `${failures} queries in a row failed`,
    };
    const comparison = await compareQuery({ ...stop, ...query }, options);
    if (comparison.status !== "skipped")
      failures = comparison.status === "failed" ? failures + 1 : 0;
    comparisons.push(comparison);
    progress.done();
    await print(isJson ? [JSON.stringify(comparison)] : formatComparison(comparison));
    progress.add({ bytes: 1, items: 1, totalBytes: queries.length });
  }
  progress.done();
  return comparisons;
}
