/** `lokits compare`: sends the queries of dashboards, rules and query logs to two servers. */

import { nsToMs } from "../../../core/model/time.ts";
import { Client } from "../../client/client.ts";
import { CLIENT_ARGS, GLOBAL_ARGS, parseClientOptions } from "../../client/client-flags.ts";
import { ExitError } from "../../platform/exit-error.ts";
import { runtime } from "../../platform/runtime.ts";
import { type FlagDefinitions, type Flags, UsageError } from "../../terminal/flags.ts";
import { closedPipe, print, REPORT_OUTPUT_ARG } from "../../terminal/output.ts";
import { Progress } from "../../terminal/progress.ts";
import { warn } from "../../terminal/stderr-log.ts";
import { defaultToLastHour, parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { defineFlagCommand } from "../define-command.ts";
import { FLUSHED_AFTER_MS, findCommonRange, listProbes, SEARCHED_MS } from "./common-range.ts";
import type { ComparedQuery } from "./compared-query.ts";
import { ComparisonRun, type Outcome } from "./comparison-run.ts";
import { PacedServer, toRangeParams } from "./paced-server.ts";
import { QueryCollector } from "./query-collector.ts";
import { readFiles } from "./read-files.ts";
import { readGrafana } from "./read-grafana.ts";
import { formatComparison, HEADER } from "./report.ts";
import { createStreamLookup } from "./stream-lookup.ts";
import { formatSummary } from "./summary.ts";

/** Credentials are given for each server, so that neither receives those of the other. */
const CREDENTIAL_FLAGS = ["username", "password", "bearer-token", "bearer-token-file", "header"];

const args: FlagDefinitions = {
  files: {
    type: "positional",
    description: "Grafana dashboards, rule files, Loki's log, or folders of them",
    required: false,
  },
  reference: { type: "string", valueHint: "URL", description: "The server to compare --addr with" },
  grafana: {
    type: "string",
    valueHint: "URL",
    description: "Read the dashboards, library panels and alert rules of this Grafana",
  },
  "grafana-token": {
    type: "string",
    valueHint: "TOKEN",
    description: "Token of a service account with the role Viewer",
    variable: "GRAFANA_TOKEN",
  },
  "fail-on-change": { type: "boolean", description: "Exit with 1 for a documented difference too" },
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
    description: "Skip the queries after this many; by default all are compared",
  },
  output: REPORT_OUTPUT_ARG,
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

export const command = defineFlagCommand({
  description: `Check that two servers give the same query results

It exits with 1 if a result differs in an undocumented way, and with 3 if a
request failed or no query found lines.

Examples:
  lokits compare --reference http://loki:3100 --grafana http://grafana:3000
  lokits compare --reference http://loki:3100 dashboards/ rules/
  lokits compare --reference http://loki:3100 shop.json --var app=orders
  lokits compare --reference http://loki:3100 loki.log --since 6h -o jsonl`,
  args,
  run: (flags) =>
    compare(flags).catch((error) => {
      throw error instanceof UsageError ? error : new ExitError(error, EXIT_UNDECIDED);
    }),
});

const EXIT_UNDECIDED = 3;

async function compare(flags: Flags): Promise<number> {
  if (flags.positionals.length === 0 && flags.text("grafana") === undefined)
    throw new UsageError("--grafana, dashboards, rule files or a query log are required");
  const maxQueries = flags.integer("max-queries", 1) ?? Number.POSITIVE_INFINITY;
  const variables = { overrides: parseOverrides(flags), usedOverrides: new Set<string>() };
  const isQuiet = flags.isEnabled("quiet");
  const { reference, candidate } = openServers(flags);
  const limit = flags.integer("limit", 1);
  const now = runtime.clock.now();
  const nowMs = nsToMs(now);
  const { start, end } = defaultToLastHour(parseTimeRangeFlags(flags, now), now);
  const given = { startMs: nsToMs(start), endMs: nsToMs(end) };
  if (given.endMs - given.startMs < 1000)
    throw new UsageError("the range must be at least 1s long");
  const isFixed = flags.wasPassed("from") || flags.wasPassed("to");

  const queries = await loadQueries(flags);
  if (!isFixed && !isQuiet && process.stderr.isTTY)
    console.error("Looking for a range in which both servers have lines…");
  const lastWeek = createStreamLookup(reference, { startMs: nowMs - SEARCHED_MS, endMs: nowMs });
  const probes = isFixed ? [] : await listProbes(queries, { ...variables, lookup: lastWeek });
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
  if (!isQuiet) {
    const bounds = toRangeParams(range);
    console.error(
      `reference  ${reference.url}\ncandidate  ${candidate.url}\nrange      --from ${bounds.start} --to ${bounds.end}\n`,
    );
  }

  closedPipe.exitCode = EXIT_UNDECIDED;
  const lookup = createStreamLookup(reference, range);
  const options = { ...variables, reference, candidate, lookup, range, limit, maxQueries };
  const outcomes = await runQueries(queries, new ComparisonRun(options), flags);
  for (const name of variables.overrides.keys())
    if (!variables.usedOverrides.has(name)) warn(`no query uses --var ${name}`);
  if (!isQuiet) console.error(`\n${formatSummary(outcomes).join("\n")}`);
  const comparisons = outcomes.map(({ comparison }) => comparison);
  if (comparisons.some(({ status }) => status === "different")) {
    if (!isQuiet && range.endMs > nowMs - FLUSHED_AFTER_MS)
      warn("the range is recent; a read-only server lacks Loki's unflushed lines");
    return 1;
  }
  const hasChanges = comparisons.some(({ status }) => status === "documented");
  if (hasChanges && flags.isEnabled("fail-on-change")) return 1;
  if (comparisons.some(({ status }) => status === "failed")) return EXIT_UNDECIDED;
  if (comparisons.some(({ entries, difference }) => entries || difference)) return 0;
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
    wasPassed: (name) => flags.wasPassed(rename(name)),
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

async function loadQueries(flags: Flags): Promise<ComparedQuery[]> {
  const collector = new QueryCollector();
  const grafana = openGrafana(flags);
  await readFiles(flags.positionals, collector);
  if (grafana !== undefined) {
    const options = { quiet: flags.isEnabled("quiet"), unit: "dashboards", showsRate: false };
    await readGrafana(grafana, collector, new Progress("grafana", options));
  }
  const queries = collector.finish();
  if (queries.length > 0) return queries;
  const hint = grafana ? "; check that --grafana-token has the role Viewer" : "";
  throw new Error(`found no dashboards, rules or query logs${hint}`);
}

/** Grafana shares the TLS, proxy and retry flags, but gets no server's credentials or tenant. */
function openGrafana(flags: Flags): Client | undefined {
  const address = flags.text("grafana");
  if (address === undefined) {
    if (flags.wasPassed("grafana-token")) throw new UsageError("--grafana-token needs --grafana");
    return undefined;
  }
  if (!/^https?:\/\//.test(address) || !URL.canParse(address))
    throw new UsageError("--grafana must be Grafana's URL, such as http://grafana:3000");
  const withheld = [...CREDENTIAL_FLAGS, "auth-header", "org-id", "query-tags"];
  const text = (name: string) => (withheld.includes(name) ? undefined : flags.text(name));
  return new Client({
    ...parseClientOptions({ ...flags, text, list: () => [] }),
    // A URL from the browser's address bar ends in a query such as `?orgId=1`.
    address: address.replace(/[?#].*/s, ""),
    bearerToken: flags.text("grafana-token")?.trim(),
  });
}

function parseOverrides(flags: Flags): Map<string, string[]> {
  const overrides = new Map<string, string[]>();
  for (const text of flags.list("var")) {
    const [, name, value] = /^(\w+)=(.*)$/s.exec(text) ?? [];
    if (name === undefined) throw new UsageError(`--var is "${text}", want NAME=VALUE`);
    overrides.getOrInsertComputed(name, () => []).push(value!);
  }
  return overrides;
}

async function runQueries(
  queries: readonly ComparedQuery[],
  run: ComparisonRun,
  flags: Flags,
): Promise<Outcome[]> {
  const isJson = flags.text("output") === "jsonl";
  const progress = new Progress("compare", {
    quiet: flags.isEnabled("quiet"),
    unit: "queries",
    showsRate: false,
  });
  const outcomes: Outcome[] = [];
  const printedHints = new Set<string>();
  if (!isJson) await print([HEADER]);
  for (const query of queries) {
    const outcome = await run.compare(query);
    const { comparison } = outcome;
    outcomes.push(outcome);
    progress.done();
    // A file's reason for skipping is explained once.
    const hint = `${query.owner?.file ?? query.source} ${comparison.reason}`;
    const isExplained = comparison.status === "skipped" && printedHints.has(hint);
    printedHints.add(hint);
    if (isJson) await print([JSON.stringify(comparison)]);
    else if (!isExplained) await print(formatComparison(comparison));
    else if (!query.isForeign) await print(formatComparison(comparison).slice(0, 1));
    progress.add({ bytes: 1, items: 1, totalBytes: queries.length });
  }
  progress.done();
  return outcomes;
}
