/**
 * `lokits query`: searches a server, a bucket or local files. The input is one of three kinds:
 * plain text as for grep, a search such as `level=error (lease OR route)`, or LogQL.
 *
 * This file works out the kind of input and the source, and hands file searches, --follow and
 * parallel downloads to their own modules. It runs and prints the other queries itself.
 */

import { existsSync, fstatSync } from "node:fs";
import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { prettyExpr } from "../../../core/logql/syntax/pretty.ts";
import { escapeForTerminal } from "../../platform/terminal-escape.ts";
import { explainEmptyResult } from "../../query/empty-result.ts";
import {
  getLooksLikeRegexWarning,
  getLooksLikeSearchWarning,
  getQueryHighlights,
  hasNoSelector,
  isPlainSearch,
  searchToLogql,
} from "../../query/grep-to-logql.ts";
import { openRemoteSource } from "../../query/remote-source.ts";
import type { UserQuery } from "../../query/user-query.ts";
import { isMetric, tryParseQuery } from "../../query/user-query.ts";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { reportOmissions } from "../../terminal/omissions.ts";
import { closedPipe, print } from "../../terminal/output.ts";
import { logToStderr, warn } from "../../terminal/stderr-log.ts";
import { parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { defineFlagCommand } from "../define-command.ts";
import { toAllStreamsQuery } from "./all-streams.ts";
import {
  EXIT_GATE_ERROR,
  getExitCode,
  isGate,
  rejectBlindSpot,
  reportIncomplete,
  withExitCode,
} from "./exit-code.ts";
import { runNewestLast } from "./newest-last.ts";
import { downloadParts, planParts } from "./parallel-download.ts";
import { createOutput, Printer } from "./print.ts";
import { buildUserQuery, QUERY_ARGS } from "./query-args.ts";
import {
  buildPrinterOptions,
  GREP_FLAGS,
  hasBucketFlag,
  parseGrepFlags,
  parseRemoteLocation,
  readsBucket,
} from "./query-flags.ts";
import { OFTEN_ESCAPED, reportHiddenLines, SOMETIMES_ESCAPED } from "./report-hidden-lines.ts";
import { withQuotingHint, withSyntaxHint } from "./syntax-hints.ts";
import { checkUnusedFlags } from "./unused-flags.ts";

export const command = defineFlagCommand({
  description: `Query a server, a bucket or files

Examples:
  lokits query 'connection refused' /var/log/shop/*.log
  lokits query -s 'level=error (lease OR route)' --since 2h
  dmesg | lokits query -i oom -C 3
  lokits query '|~ "(?i)fatal"' build/*.log --fail-on-match
  lokits query 'sum by (detected_level) (count_over_time({}[1h]))' app.log*
  lokits query '{app="shop"} |= "error"' --since 2h
  lokits query '{app="shop"} | json | status >= 500' --store file:///srv/loki --output jsonl
  lokits query 'sum by (app) (rate({cluster="a"}[5m]))' --since 6h --step 5m`,
  args: QUERY_ARGS,
  run: query,
});

/**
 * `lokits instant-query`, logcli's command for evaluating a metric query at a single point in time.
 */
export const instantCommand = defineFlagCommand({
  description: `Evaluate a metric query at a single point in time

Examples:
  lokits instant-query 'sum by (app) (rate({cluster="a"}[5m]))'`,
  args: QUERY_ARGS,
  run: (flags) => query(flags, { instant: true }),
});

async function query(flags: Flags, { instant = false } = {}): Promise<number> {
  const [text = "", ...files] = flags.positionals;
  let isSearch = false;
  try {
    const input = { text, files, instant };
    isSearch = await usesSearchSyntax(flags, input);
    if (isSearch) return await runSearch(flags, input);
    const warning = getLooksLikeSearchWarning(text, parseGrepFlags(flags));
    const failsOnMatch = flags.isEnabled("fail-on-match");
    if (warning !== undefined && (failsOnMatch || !flags.isEnabled("quiet"))) warn(warning);
    const code = await runQuery(flags, input);
    // A search that was taken literally could have missed lines.
    return code === 0 && failsOnMatch && warning !== undefined ? EXIT_GATE_ERROR : code;
  } catch (error) {
    throw withExitCode(flags, isSearch ? withQuotingHint(error) : withSyntaxHint(error, text));
  }
}

interface CommandInput {
  readonly text: string;
  readonly files: readonly string[];
  readonly instant: boolean;
  readonly search?: UserQuery["search"];
}

/**
 * Whether the input uses the search syntax. Without --search, it does in two cases: plain words
 * sent to the default server, and words after a selector. Plain text is literal on files and on a
 * source that a flag names.
 */
async function usesSearchSyntax(flags: Flags, { text, files }: CommandInput): Promise<boolean> {
  const textFlag = GREP_FLAGS.find(flags.isEnabled);
  if (flags.isEnabled("search") && textFlag !== undefined)
    throw new UsageError(`use either --search or --${textFlag}, not both`);
  if (flags.isEnabled("search")) return true;
  if (textFlag !== undefined || text.trim() === "") return false;
  const logql = expandAngleSelectors(text);
  const search = parseGrepFlags(flags);
  if (isPlainSearch(logql, search) && hasNoSelector(logql, search))
    return !hasExplicitSource(flags) && !searchesFiles(flags, logql, files);
  if (!logql.startsWith("{") || tryParseQuery(logql) !== undefined) return false;
  return (await import("../../query/search-syntax.ts")).findSearchAfterQuery(logql) !== undefined;
}

async function runSearch(flags: Flags, input: CommandInput): Promise<number> {
  const syntax = await import("../../query/search-syntax.ts");
  const search = syntax.parseSearchInput(input.text);
  const { getPrecedenceWarning } = await import("../../../core/logql/search/readings.ts");
  const warning = getPrecedenceWarning(search.words);
  if (warning !== undefined) warn(warning);
  const isFileSearch = searchesFiles(flags, input.text, input.files);
  const text = isFileSearch
    ? syntax.translateForFiles(search)
    : await syntax.translateForRemote(search, parseRemoteLocation(flags), {
        window: parseTimeRangeFlags(flags, systemClock.now()),
      });
  if (flags.isEnabled("format")) {
    await print([text]);
    return 0;
  }
  // The translated query has a selector, so standard input must be named to keep it from going to a
  // server.
  const files =
    isFileSearch && input.files.length === 0 && !flags.isEnabled("stdin") ? ["-"] : input.files;
  return await runQuery(flags, {
    ...input,
    text,
    files,
    search: search.words === "" ? undefined : search,
  });
}

async function runQuery(
  flags: Flags,
  { text, files, instant, search }: CommandInput,
): Promise<number> {
  const logql = expandAngleSelectors(text);
  const isFileSearch = !flags.isEnabled("format") && searchesFiles(flags, logql, files);
  const allStreamsQuery = isFileSearch ? undefined : toAllStreamsQuery(text, flags);
  if (allStreamsQuery) {
    const code = await runQuery(allStreamsQuery.flags, {
      text: allStreamsQuery.text,
      files,
      instant,
    });
    const looksLikeRegex = getLooksLikeRegexWarning(text, parseGrepFlags(flags)) !== undefined;
    // A regular expression that was searched literally could have missed lines.
    return code === 0 && looksLikeRegex && flags.isEnabled("fail-on-match")
      ? EXIT_GATE_ERROR
      : code;
  }
  const remoteSource = readsBucket(flags) ? "bucket" : "server";
  const source = isFileSearch ? "files" : remoteSource;
  // The placeholder selector only makes the query parsable for `isMetric`.
  const fullQuery = isFileSearch ? searchToLogql(logql, '{a="b"}', parseGrepFlags(flags)) : logql;
  checkUnusedFlags(flags, { source, isMetric: isMetric(fullQuery), isInstant: instant });
  // If the reader closes stdout during a write, something has matched, so --fail-on-match must
  // still fail.
  closedPipe.exitCode = flags.isEnabled("fail-on-match") ? 1 : 0;
  if (flags.isEnabled("format")) {
    await print([prettyExpr(parseQuery(logql))]);
    return 0;
  }
  if (!isFileSearch && (flags.isEnabled("tail") || flags.isEnabled("follow")))
    return await (await import("../tail/tail.ts")).follow(flags, text);
  const userQuery = { ...buildUserQuery(flags, { text, instant, isFileSearch }), search };
  const downloadPlan = planParts(flags, userQuery);
  if (downloadPlan !== undefined) return await downloadParts(flags, userQuery, downloadPlan);
  if (isFileSearch)
    return await (await import("./search-files.ts")).searchFiles(flags, userQuery, files);
  return await queryServerOrBucket(flags, userQuery);
}

/** Prints the result, examines an empty one, and returns the exit code. */
async function queryServerOrBucket(flags: Flags, typedQuery: UserQuery): Promise<number> {
  const patterns = getQueryHighlights(typedQuery.text);
  const options = buildPrinterOptions(flags, { batch: typedQuery.batch, patterns });
  const printer = new Printer(createOutput(options), options);
  const location = parseRemoteLocation(flags);
  const source = await openRemoteSource(location, {
    quiet: flags.isEnabled("quiet"),
    isStrict: false,
  });
  const userQuery = isGate(flags)
    ? await (await import("../../query/gate-check.ts")).withGaplessSteps(typedQuery, source)
    : typedQuery;
  const showsNewestLast =
    options.columns !== undefined && !["forward", "backward"].some(flags.wasPassed);
  const response = flags.isEnabled("count")
    ? await (await import("./remote-count.ts")).countRemoteLines(userQuery, source)
    : await (showsNewestLast
        ? runNewestLast(source.runQuery, userQuery)
        : source.runQuery(userQuery));
  const found = await printer.print(response);
  const isCut = response.kind === "lines" && found >= userQuery.limit && !flags.wasPassed("limit");
  const which = userQuery.direction === "forward" ? "oldest" : "newest";
  reportOmissions(flags, {
    cut: isCut ? `the ${which} ${found} lines` : undefined,
    hasDefaultRange: source.kind === "server" && userQuery.instantTime === undefined,
    hasFolded: printer.hasFolded,
  });
  reportIncomplete(flags, response.diagnostics.warnings);
  // The URLs of follow-up requests are not logged.
  const querySource =
    source.kind === "server" ? await openRemoteSource(location, { isStrict: false }) : source;
  // With --fail-on-match an empty result is expected and needs no explanation.
  const wantsReason =
    !flags.isEnabled("quiet") && !flags.isEnabled("fail-on-match") && !userQuery.explain;
  if (found === 0 && wantsReason && !printer.hasWarnings) {
    const reason = await explainEmptyResult(userQuery, querySource);
    if (reason !== undefined) logToStderr(`Nothing found: ${escapeForTerminal(reason)}`);
  }
  if (flags.isEnabled("stats")) printer.printStats();
  const [typed = ""] = flags.positionals;
  await reportHiddenLines(flags, userQuery, {
    found,
    // A query that reached its limit has stopped early, whereas the check may scan the whole range.
    isCostly: found >= userQuery.limit,
    mayBeEscaped:
      isPlainSearch(typed, parseGrepFlags(flags)) &&
      (OFTEN_ESCAPED.test(typed) || SOMETIMES_ESCAPED.test(typed)),
    source: querySource,
  });
  if (found === 0 && flags.isEnabled("fail-on-match") && !printer.hasWarnings) {
    const { findBlindSpot } = await import("../../query/gate-check.ts");
    const blindSpot = await findBlindSpot(userQuery, querySource).catch(({ message }: Error) => ({
      kind: "input" as const,
      message: `cannot tell whether the query could have matched: ${message}`,
    }));
    rejectBlindSpot(flags, blindSpot);
  }
  return getExitCode(flags, { found, isComplete: !printer.hasWarnings });
}

/**
 * Decides whether to search files or piped input, which is the default for a query without a
 * selector.
 */
function searchesFiles(flags: Flags, text: string, files: readonly string[]): boolean {
  if (flags.isEnabled("stdin") && files.length > 0)
    throw new UsageError("use either --stdin or files, not both");
  if (flags.isEnabled("stdin") || files.length > 0) return true;
  if (hasExplicitSource(flags) || !hasNoSelector(text, parseGrepFlags(flags))) return false;
  if (existsSync(text))
    throw new UsageError(`${text} is a file; put the search text or query before it`);
  // Input is piped or redirected unless stdin is a character device: a terminal, or /dev/null as
  // under cron.
  if (!fstatSync(0).isCharacterDevice()) return true;
  // If a list of files expanded to nothing, a gate must not pass by checking a server instead.
  if (flags.isEnabled("fail-on-match"))
    throw new UsageError("--fail-on-match needs files, piped input, --addr or --store");
  return false;
}

function hasExplicitSource(flags: Flags): boolean {
  return flags.wasPassed("addr") || hasBucketFlag(flags);
}
