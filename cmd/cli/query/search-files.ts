/**
 * Implements `lokits query` for local files and piped input. It opens the inputs, adapts the query
 * to their format, and prints the matches or counts. A grep-style text search ("plain search") is
 * converted to LogQL first.
 */

import { compileMatcher, matchesAll } from "../../../core/lib/labels/matcher.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { collectLogExprs, collectSelectors } from "../../../core/logql/syntax/visit.ts";
import { DETECTED_LEVEL } from "../../../core/model/levels.ts";
import { msToNs } from "../../../core/model/time.ts";
import { sumBytes } from "../../../core/query/engine/files/file-reader.ts";
import { onStop } from "../../platform/stop-signals.ts";
import { escapeForTerminal } from "../../platform/terminal-escape.ts";
import { ALL_FILES, planFileSearch } from "../../query/files/file-search.ts";
import type { FileQueryOptions } from "../../query/files/input-files.ts";
import {
  type InputFiles,
  type InputFilesOptions,
  openFiles,
  wasFullyRead,
} from "../../query/files/input-files.ts";
import {
  describeGuessedTimes,
  describeMissingTimes,
  hasNoTimes,
} from "../../query/files/timestamp-notes.ts";
import { getLooksLikeRegexWarning, getSearchHighlights } from "../../query/grep-to-logql.ts";
import type { QuerySource, UserQuery } from "../../query/user-query.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { reportOmissions } from "../../terminal/omissions.ts";
import { isStdoutTerminal } from "../../terminal/output.ts";
import { Progress } from "../../terminal/progress.ts";
import { logToStderr, warn } from "../../terminal/stderr-log.ts";
import { resolveTimezone } from "../../terminal/timezone.ts";
import {
  countInRawBytes,
  countRecords,
  countResultLines,
  createQueryCounter,
  printCounts,
} from "./counts.ts";
import { EXIT_GATE_ERROR, getExitCode, rejectBlindSpot } from "./exit-code.ts";
import { createOutput, Printer } from "./print.ts";
import {
  buildPrinterOptions,
  type PrinterOptions,
  parseEncodingFlag,
  parseGrepFlags,
  parseLabelFlag,
} from "./query-flags.ts";
import { OFTEN_ESCAPED, reportHiddenLines, SOMETIMES_ESCAPED } from "./report-hidden-lines.ts";

/**
 * Searches the files that match `patterns`, or standard input if there are none. Returns the exit
 * code.
 */
export async function searchFiles(
  flags: Flags,
  typedQuery: UserQuery,
  patterns: readonly string[],
): Promise<number> {
  const quiet = flags.isEnabled("quiet");
  const logNote = (text: string) => {
    if (!quiet) logToStderr(escapeForTerminal(text));
  };
  const search = parseGrepFlags(flags);
  const isStdin = patterns.every((pattern) => pattern === "-");
  const selector = isStdin ? '{source="logcli"}' : ALL_FILES;
  const { userQuery, isPlainText, readMode, adapt } = planFileSearch(typedQuery, {
    selector,
    search,
  });
  const zone = resolveTimezone(flags).name;
  const readOptions = {
    labels: flags.list("label").map(parseLabelFlag),
    zone,
    layout: flags.text("time-format"),
    field: flags.text("timestamp-field"),
    isMultiline: flags.isEnabled("multiline"),
    isPlain: flags.isEnabled("plain"),
    encoding: parseEncodingFlag(flags),
    ...readMode,
    // Warnings about missing lines are printed even with --quiet.
    onReadError: warn,
    onNote: logNote,
  };
  const highlights = getSearchHighlights(typedQuery.text, userQuery.text, search);
  const options = buildPrinterOptions(flags, { batch: userQuery.batch, patterns: highlights });
  const printsLikeGrep =
    isPlainText || (flags.isEnabled("search") && options.columns === undefined);
  const mode = printsLikeGrep && !flags.wasPassed("output") ? "lines" : options.mode;
  const isNumbered = flags.isEnabled("line-number") || mode === "github";
  const queryOptions = {
    zone,
    numbered: isNumbered,
    isMeasured: flags.isEnabled("stats"),
    onNote: logNote,
  };
  if (flags.isEnabled("follow") || flags.isEnabled("tail"))
    return await follow(userQuery, patterns, {
      ...readOptions,
      ...queryOptions,
      adapt,
      printer: { ...options, mode },
    });
  // --fail-on-match rereads the input to verify an empty result, so piped input must be recorded. A
  // plain search without a time range needs only the start.
  const recordedExtent =
    isPlainText && (userQuery.start ?? userQuery.end) === undefined ? "start" : "all";
  const isOftenEscaped = isPlainText && OFTEN_ESCAPED.test(typedQuery.text);
  const isSometimesEscaped = isPlainText && SOMETIMES_ESCAPED.test(typedQuery.text);
  const extentForHints =
    userQuery.search !== undefined || isOftenEscaped || isSometimesEscaped ? "start" : undefined;
  const recordsPipes =
    flags.isEnabled("fail-on-match") && !readOptions.isMetricQuery
      ? recordedExtent
      : extentForHints;
  const printsCounts = flags.isEnabled("count") || flags.isEnabled("files-with-matches");
  const files = await openFiles(patterns, { ...readOptions, recordsPipes, isCount: printsCounts });
  const formatWarnings = listFormatWarnings(userQuery, files);
  formatWarnings.forEach(warn);
  const countedQuery =
    printsCounts &&
    userQuery.explain === undefined &&
    !FLAGS_NEEDING_FULL_QUERY.some(flags.wasPassed)
      ? adapt(files, { mayHaveColours: false }).text
      : undefined;
  const counts =
    countedQuery === undefined
      ? undefined
      : ((await countInRawBytes(createQueryCounter(countedQuery, files), files, {
          ignoresColours: isPlainText,
        })) ?? (await countRecords(countedQuery, files)));
  // A search decides about colours for each part of a file, but --explain describes a single query.
  const explainsColours =
    isPlainText && userQuery.explain !== undefined && (await anyMayHaveColours(files));
  const adaptedQuery = adapt(files, { mayHaveColours: explainsColours });

  const openFollowUp = (getFiles: () => Promise<InputFiles>): QuerySource => ({
    kind: "files",
    // Most searches have no other reading, and a count of them need not load the engine.
    runQuery: async (query) =>
      (await import("../../query/files/follow-up.ts"))
        .createFollowUpSource(await getFiles(), zone)
        .runQuery(query),
  });

  /** Prints warnings about timestamps and suspicious empty results, then computes the exit code. */
  const finish = async (found: number, { isComplete = true } = {}): Promise<number> => {
    const outputUsesTimes = files.inputs.length > 1 || MODES_WITH_TIMESTAMPS.includes(mode);
    const showsTimes = !printsCounts && found > 0 && outputUsesTimes;
    reportTimestampProblems(flags, userQuery, files, { ...readOptions, showsTimes });
    const regexWarning =
      found === 0 ? getLooksLikeRegexWarning(typedQuery.text, search) : undefined;
    if (regexWarning !== undefined) warn(regexWarning);
    await reportHiddenLines(flags, userQuery, {
      found,
      isCostly: sumBytes(files.inputs) > CHEAP_SCAN_BYTES,
      mayBeEscaped:
        isOftenEscaped ||
        (isSometimesEscaped && files.inputs.some(({ wrapping }) => wrapping.hasEscapedPunctuation)),
      source: openFollowUp(async () => files),
      // A count from the raw bytes keeps no last lines.
      sample: counts === undefined ? openFollowUp(() => keepLastLines(files)) : undefined,
    });
    if (found === 0 && flags.isEnabled("fail-on-match")) {
      const uncheckedReason = findUncheckedReason(adaptedQuery, files, flags);
      if (uncheckedReason !== undefined) throw new Error(uncheckedReason);
      // An empty result passes a CI job, so check whether the query could have missed lines.
      const { findFileBlindSpot } = await import("../../query/files/file-gate-check.ts");
      rejectBlindSpot(
        flags,
        await findFileBlindSpot(userQuery, files, { zone, isTextSearch: isPlainText }),
      );
      // The text is absent, but a sign-in page or an API's error may have come in place of the log.
      const notUnderstood = files.inputs.flatMap(({ formatWarning }) => formatWarning ?? []);
      notUnderstood.filter((warning) => !formatWarnings.includes(warning)).forEach(warn);
      if (files.hasSkippedBinaries || regexWarning !== undefined || notUnderstood.length > 0)
        return EXIT_GATE_ERROR;
    }
    const wasMisread =
      formatWarnings.length > 0 ||
      (files.inputs.some(({ hasDoubtfulRows }) => hasDoubtfulRows) && !readsOnlyText(userQuery));
    return getExitCode(flags, {
      found,
      isComplete: isComplete && wasFullyRead(files) && !wasMisread,
      hasUnreadableFile: files.unreadableNamedCount > 0,
    });
  };

  const onlyNames = flags.isEnabled("files-with-matches");
  if (counts !== undefined) return await finish(await printCounts(counts, { onlyNames }));
  // The query engine is loaded only now, because a count seldom needs it.
  const { queryInputFiles } = await import("../../query/files/file-query.ts");
  const printsTextOnly = (mode === "lines" || mode === "raw") && options.colour === "none";
  const response = await queryInputFiles(adaptedQuery, files, {
    ...queryOptions,
    numbered: isNumbered && !printsCounts,
    ignoresOrder: printsCounts && !Number.isFinite(userQuery.limit),
    createProgress: () => new Progress("sort", { quiet }),
    colourAwareQuery: isPlainText ? adapt(files).text : undefined,
    skipsLineLabels: isPlainText && (printsCounts || printsTextOnly),
  });
  if (printsCounts) {
    if (response.kind !== "lines") throw new UsageError("-c and -l do not apply to a metric query");
    const found = await printCounts(await countResultLines(response.lines, files), { onlyNames });
    return await finish(found);
  }
  const hasMultipleFiles = files.inputs.length > 1;
  // When output is piped, keep all labels on every line. Otherwise `filename` would be omitted as a
  // common label if only one file has matches.
  const isPiped = !isStdoutTerminal() && !Number.isFinite(userQuery.limit);
  const repeatsCommonLabels = options.repeatsCommonLabels || (hasMultipleFiles && isPiped);
  const printer = new Printer(createOutput({ ...options, mode }), {
    ...options,
    mode,
    hasMultipleFiles,
    repeatsCommonLabels,
  });
  const found = await printer.print(response);
  reportOmissions(flags, { hasFolded: printer.hasFolded });
  const wantsReason =
    !quiet && !flags.isEnabled("fail-on-match") && userQuery.explain === undefined;
  if (found === 0 && wantsReason) {
    const { explainEmptyFiles } = await import("../../query/files/follow-up.ts");
    const reason = await explainEmptyFiles(userQuery, files, zone);
    if (reason !== undefined) logNote(`Nothing found: ${reason}`);
  }
  if (flags.isEnabled("stats")) printer.printStats();
  return await finish(found, { isComplete: !printer.hasWarnings });
}

/**
 * Flags that rule out the fast way of counting, because they need timestamps, labels or a limit.
 */
const FLAGS_NEEDING_FULL_QUERY = [
  "from",
  "to",
  "since",
  "limit",
  "interval",
  "label",
  "time-format",
  "timestamp-field",
];

const CHEAP_SCAN_BYTES = 8 << 20;

/** Leaves out the files that were not read to their end. */
async function keepLastLines(files: InputFiles): Promise<InputFiles> {
  const tails = await Promise.all(files.inputs.map((input) => input.tail()));
  return { ...files, inputs: tails.filter((tail) => tail !== undefined) };
}

/** Output modes that print times. */
const MODES_WITH_TIMESTAMPS = ["default", "jsonl", "pretty", "csv"];

/** Mentions missing and guessed timestamps, but only if they affect what the user gets. */
function reportTimestampProblems(
  flags: Flags,
  { start, end }: UserQuery,
  { inputs }: InputFiles,
  options: InputFilesOptions & { readonly showsTimes: boolean },
): void {
  const filtersByTime = start !== undefined || end !== undefined;
  const hasTimeFlags = options.layout !== undefined || options.field !== undefined;
  if (!filtersByTime && !options.showsTimes && !hasTimeFlags) return;

  // A metric query notes missing timestamps itself, but --quiet hides that note.
  const needsWarningDespiteQuiet = filtersByTime && flags.isEnabled("quiet");
  const reportsMissing = !options.isMetricQuery || needsWarningDespiteQuiet;
  const missing = reportsMissing ? describeMissingTimes(inputs) : [];

  const zoneMatters = filtersByTime || flags.text("output") === "jsonl";
  const isZoneGiven = flags.wasPassed("timezone") || !zoneMatters;
  const guessed = describeGuessedTimes(inputs, options.zone, { isZoneGiven });

  const report = filtersByTime ? warn : options.onNote;
  for (const text of [...missing, ...guessed]) report(text);
}

/**
 * For --fail-on-match: returns an error message if the result is empty only because input was not
 * searched, and otherwise undefined.
 */
function findUncheckedReason(
  { text, end }: UserQuery,
  { inputs }: InputFiles,
  flags: Flags,
): string | undefined {
  if (inputs.every(({ isEmpty }) => isEmpty))
    return flags.isEnabled("allow-empty")
      ? undefined
      : "the input has no lines, so nothing was checked (--allow-empty accepts that)";
  const selectors = collectSelectors(parseQuery(text)).map((matchers) =>
    matchers.map(compileMatcher),
  );
  const selected = inputs.filter(
    ({ isAny, stream }) =>
      isAny || selectors.some((matchers) => matchesAll(matchers, stream.labels)),
  );
  if (selected.length === 0)
    return "the selector matches no file, so nothing was checked ({} selects all)";
  // Lines without timestamps get the file's modification time, so a range that ends by then
  // excludes them all.
  const untimed = selected.find(
    (input) =>
      end !== undefined &&
      hasNoTimes(input) &&
      msToNs(Math.floor(input.modifiedMs / 1000) * 1000) >= end,
  );
  return (
    untimed &&
    `${escapeForTerminal(untimed.name)} was not checked: its lines have no timestamps, and may be in the range`
  );
}

/** Follows the files until Ctrl-C, which is a successful exit. */
async function follow(
  userQuery: UserQuery,
  patterns: readonly string[],
  {
    printer,
    ...options
  }: InputFilesOptions &
    FileQueryOptions & { printer: PrinterOptions; adapt: (files: InputFiles) => UserQuery },
): Promise<number> {
  if (patterns.length === 0) throw new UsageError("piped input is always followed; omit -f");
  const { followFiles } = await import("../../query/files/follow-files.ts");
  const stop = new AbortController();
  const removeHandlers = onStop(["SIGINT", "SIGTERM"], () => stop.abort());
  try {
    const { signal } = stop;
    const { files, lines } = await followFiles(userQuery, patterns, { ...options, signal });
    const hasMultipleFiles = files.inputs.length > 1;
    const diagnostics = { warnings: [], stats: () => [] };
    await new Printer(createOutput(printer), { ...printer, hasMultipleFiles }).print({
      kind: "lines",
      lines,
      diagnostics,
    });
  } finally {
    removeHandlers();
  }
  return 0;
}

async function anyMayHaveColours({ inputs }: InputFiles): Promise<boolean> {
  for (const input of inputs) if (await input.mayHaveColours()) return true;
  return false;
}

/** Any text can be searched for text, but only a log has times, levels and fields. */
function listFormatWarnings(userQuery: UserQuery, { inputs }: InputFiles): string[] {
  return inputs.flatMap(({ name, formatWarning, hasInvalidUtf8 }) => {
    if (formatWarning !== undefined && !readsOnlyText(userQuery)) return formatWarning;
    return hasInvalidUtf8 && /[^\0-\x7f]/.test(userQuery.text)
      ? `${name} is not UTF-8, so the query's non-ASCII characters may not match: name its encoding with --encoding`
      : [];
  });
}

function readsOnlyText({ text, start, end }: UserQuery): boolean {
  return (
    (start ?? end) === undefined &&
    !text.includes(DETECTED_LEVEL) &&
    collectLogExprs(parseQuery(text)).every(({ stages }) =>
      stages.every(({ kind }) => kind === "line-filter"),
    )
  );
}
