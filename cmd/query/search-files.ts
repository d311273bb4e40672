/** `query` over files and piped input, from flags to exit code. */

import { compileMatcher, matchesAll } from "../../core/labels/matcher.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import { selectorsOf } from "../../core/logql/syntax/visit.ts";
import { nsOf } from "../../core/model/time.ts";
import { type Flags, UsageError } from "../common/flags.ts";
import { logToStderr } from "../common/stderr-log.ts";
import { onStop } from "../common/stop-signals.ts";
import { terminalText } from "../common/terminal-text.ts";
import { warn } from "../common/warn.ts";
import { zoneOf } from "../common/zones.ts";
import { countEntries, countLiteral, printCounts } from "./counts.ts";
import { exitCodeOf } from "./exit-code.ts";
import { queryPlainFiles, tailsOf } from "./file-query.ts";
import { followFiles } from "./follow-files.ts";
import { explainNothingFound } from "./nothing-found.ts";
import type { FileQueryOptions } from "./plain-files.ts";
import { labelOf, openFiles, type PlainFiles, type PlainFilesOptions } from "./plain-files.ts";
import { outputOf, Printer } from "./print.ts";
import { type PrinterOptions, printerOptions } from "./query-flags.ts";
import {
  filtersThroughColours,
  isWords,
  misreadWarning,
  patternsFor,
  queryOfText,
  textSearchOf,
} from "./search-text.ts";
import { guessedTimeRemarks, hasNoTimes, missingTimeRemarks } from "./time-remarks.ts";
import type { UserQuery } from "./user-query.ts";
import { isMetric } from "./user-query.ts";
import { forWrappedLogs } from "./wrapped-query.ts";

/** Gives the exit code. */
export async function searchFiles(
  flags: Flags,
  asked: UserQuery,
  patterns: readonly string[],
): Promise<number> {
  const quiet = flags.on("quiet");
  const remark = (text: string) => {
    if (!quiet) logToStderr(terminalText(text));
  };
  const search = textSearchOf(flags);
  const isInput = patterns.every((pattern) => pattern === "-");
  const selector = isInput ? '{source="logcli"}' : '{filename=~".+"}';
  const userQuery = { ...asked, text: queryOfText(asked.text, selector, search) };
  const zone = zoneOf(flags).name;
  const reading = {
    labels: flags.list("label").map(labelOf),
    zone,
    layout: flags.text("time-format"),
    field: flags.text("timestamp-field"),
    isMultiline: flags.on("multiline"),
    isCounted: isMetric(userQuery.text),
    // That lines may be missing is said to those who asked for quiet, too.
    onTrouble: warn,
    onRemark: remark,
  };
  const marked = patternsFor(asked.text, userQuery.text, search);
  const options = printerOptions(flags, { batch: userQuery.batch, patterns: marked });
  const mode = flags.given("output") || !isWords(asked.text, search) ? options.mode : "lines";
  const isNumbered = flags.on("line-number") || mode === "github";
  const querying = { zone, numbered: isNumbered, isMeasured: flags.on("stats"), onRemark: remark };
  const adapt = ({ texts }: PlainFiles): UserQuery => {
    if (!isWords(asked.text, search))
      return { ...userQuery, text: forWrappedLogs(userQuery.text, texts) };
    // The first piece of a pipe may be a single line, which says little about the rest.
    const mayHaveColours = texts.some(
      ({ wrapping, isPipe }) => wrapping.hasColours || (isPipe && !search.isRegex),
    );
    return mayHaveColours
      ? { ...userQuery, text: `${selector} ${filtersThroughColours(asked.text, search)}` }
      : userQuery;
  };
  if (flags.on("follow") || flags.on("tail"))
    return await follow(userQuery, patterns, {
      ...reading,
      ...querying,
      adapt,
      printer: { ...options, mode },
    });
  const files = await openFiles(patterns, reading);
  const isCounted = flags.on("count") || flags.on("files-with-matches");
  const adapted = adapt(files);
  const finish = (found: number, isComplete: boolean): number => {
    const selects = (userQuery.start ?? userQuery.end) !== undefined;
    const shows = !isCounted && found > 0 && (files.texts.length > 1 || TIMED_MODES.includes(mode));
    const isNamed = (reading.layout ?? reading.field) !== undefined;
    if (selects || shows || isNamed) {
      // A metric query has counted its untimed lines itself. Local times are printed as they were read.
      const missing =
        reading.isCounted && !(selects && quiet) ? [] : missingTimeRemarks(files.texts);
      const isZoneGiven = flags.given("timezone") || !(selects || mode === "jsonl");
      for (const text of [...missing, ...guessedTimeRemarks(files.texts, zone, { isZoneGiven })])
        (selects ? warn : remark)(text);
    }
    const misread = found === 0 ? misreadWarning(asked.text, search) : undefined;
    if (misread !== undefined) warn(misread);
    const blind =
      found === 0 && flags.on("fail-on-match") ? whyUnchecked(adapted, files, flags) : undefined;
    if (blind !== undefined) throw new Error(blind);
    return exitCodeOf(flags, {
      found,
      isWhole: isComplete && isWhole(files),
      isFailed: files.unread > 0,
    });
  };
  const printsTextOnly = (mode === "lines" || mode === "raw") && options.colour === "none";
  const response = await queryPlainFiles(adapted, files, {
    ...querying,
    numbered: isNumbered && !isCounted,
    skipsLineLabels: isWords(asked.text, search) && (isCounted || printsTextOnly),
  });
  if (isCounted) {
    if (response.kind !== "lines")
      throw new UsageError("-c and -l go with lines, and this query gives numbers");
    const isLiteral = isWords(asked.text, search) && !NARROWING.some(flags.given);
    const counts = isLiteral
      ? await countLiteral(asked.text, search.ignoresCase, files)
      : undefined;
    const found = await printCounts(counts ?? (await countEntries(response.lines, files)), {
      onlyNames: flags.on("files-with-matches"),
    });
    return finish(found, true);
  }
  const several = files.texts.length > 1;
  // A script must learn the file of each line, also when all matches are in one of several.
  const isPiped = process.stdout.isTTY !== true && !Number.isFinite(userQuery.limit);
  const commonLabels = options.commonLabels || (several && isPiped);
  const printer = new Printer(outputOf({ ...options, mode }), {
    ...options,
    mode,
    several,
    commonLabels,
  });
  const found = await printer.print(response);
  const wantsReason = !quiet && !flags.on("fail-on-match") && userQuery.explain === undefined;
  if (
    found === 0 &&
    wantsReason &&
    (adapted.text === userQuery.text || isWords(asked.text, search))
  )
    await tellReason(userQuery, files, zone);
  if (flags.on("stats")) printer.printStats();
  return finish(found, !printer.warned);
}

/** Flags with which a count is more than the lines that contain a literal. */
const NARROWING = [
  "extended-regexp",
  "word-regexp",
  "invert-match",
  "from",
  "to",
  "since",
  "limit",
  "interval",
  "multiline",
  "label",
];

/** Output modes that print times. */
const TIMED_MODES = ["default", "jsonl", "pretty"];

/** Why finding nothing proves nothing; undefined when lines were searched. */
function whyUnchecked(
  { text, end }: UserQuery,
  { texts }: PlainFiles,
  flags: Flags,
): string | undefined {
  if (texts.every(({ isEmpty }) => isEmpty))
    return flags.on("allow-empty")
      ? undefined
      : "the input has no lines, so nothing was checked (--allow-empty accepts that)";
  const selectors = selectorsOf(parseQuery(text)).map((matchers) => matchers.map(compileMatcher));
  const selected = texts.filter(
    ({ isAny, stream }) =>
      isAny || selectors.some((matchers) => matchesAll(matchers, stream.labels)),
  );
  if (selected.length === 0)
    return "the selector matches no file, so nothing was checked ({} selects all)";
  const unplaced = selected.find(
    (each) =>
      end !== undefined &&
      hasNoTimes(each) &&
      nsOf(Math.floor(each.modifiedMs / 1000) * 1000) >= end,
  );
  return (
    unplaced &&
    `${terminalText(unplaced.name)} was not checked: its lines have no times, and may be in the range`
  );
}

/** Until Ctrl-C, which is how this ends well. */
async function follow(
  userQuery: UserQuery,
  patterns: readonly string[],
  {
    printer,
    ...options
  }: PlainFilesOptions &
    FileQueryOptions & { printer: PrinterOptions; adapt: (files: PlainFiles) => UserQuery },
): Promise<number> {
  if (patterns.length === 0) throw new UsageError("piped input is followed anyway: leave out -f");
  const stop = new AbortController();
  const free = onStop(["SIGINT", "SIGTERM"], () => stop.abort());
  try {
    const { signal } = stop;
    const { files, lines } = await followFiles(userQuery, patterns, { ...options, signal });
    const several = files.texts.length > 1;
    const diagnostics = { warnings: [], stats: () => [] };
    await new Printer(outputOf(printer), { ...printer, several }).print({
      kind: "lines",
      lines,
      diagnostics,
    });
  } finally {
    free();
  }
  return 0;
}

function isWhole({ texts, unread, skipped }: PlainFiles): boolean {
  return unread + skipped === 0 && texts.every(({ isDamaged }) => !isDamaged);
}

async function tellReason(userQuery: UserQuery, files: PlainFiles, zone: string): Promise<void> {
  const tails = await tailsOf(files);
  const options = { zone, numbered: false, onRemark: () => {} };
  const reason = await explainNothingFound(userQuery, {
    ask: (other) => queryPlainFiles(other, tails, options),
    isText: true,
    isServer: false,
  });
  if (reason === undefined) return;
  // Of a selector that nobody typed nobody wants to read.
  const own = reason
    .replace(/^no stream matches (\{source="logcli"\}|\{filename=~"\.\+"\})$/, "there are no lines")
    .replace(/^(\{source="logcli"\}|\{filename=~"\.\+"\}) has lines/, "there are lines");
  logToStderr(`Nothing found: ${own}`);
}
