/** `query` over files and piped input, from flags to exit code. */
import { type Flags, UsageError } from "../common/flags.ts";
import { logToStderr } from "../common/stderr-log.ts";
import { onStop } from "../common/stop-signals.ts";
import { zoneOf } from "../common/zones.ts";
import { printCounts } from "./counts.ts";
import { exitCodeOf } from "./exit-code.ts";
import { type FileQueryOptions, queryPlainFiles, tailsOf } from "./file-query.ts";
import { followFiles } from "./follow-files.ts";
import { explainNothingFound } from "./nothing-found.ts";
import { labelOf, openFiles, type PlainFiles, type PlainFilesOptions } from "./plain-files.ts";
import { outputOf, Printer } from "./print.ts";
import { type PrinterOptions, printerOptions } from "./query-flags.ts";
import { isWords, patternsFor, queryOfText, textSearchOf } from "./search-text.ts";
import { isMetric } from "./server.ts";
import type { UserQuery } from "./user-query.ts";

/** Gives the exit code. */
export async function searchFiles(
  flags: Flags,
  asked: UserQuery,
  patterns: readonly string[],
): Promise<number> {
  const quiet = flags.on("quiet");
  const remark = (text: string) => {
    if (!quiet) logToStderr(text);
  };
  const search = textSearchOf(flags);
  const isInput = patterns.length === 0;
  const selector = isInput ? '{source="logcli"}' : '{filename=~".+"}';
  const userQuery = { ...asked, text: queryOfText(asked.text, selector, search) };
  const zone = zoneOf(flags).name;
  const reading = {
    labels: flags.list("label").map(labelOf),
    zone,
    layout: flags.text("time-format"),
    isMultiline: flags.on("multiline"),
    isCounted: isMetric(userQuery.text),
    // That lines may be missing is said to those who asked for quiet, too.
    onTrouble: (text: string) => console.error(`warning: ${text}`),
    onRemark: remark,
  };
  const marked = patternsFor(asked.text, userQuery.text, search);
  const options = printerOptions(flags, { batch: userQuery.batch, patterns: marked });
  const mode = flags.given("output") || !isWords(asked.text, search) ? options.mode : "lines";
  const isNumbered = flags.on("line-number") || mode === "github";
  const querying = { zone, numbered: isNumbered, isMeasured: flags.on("stats"), onRemark: remark };
  if (flags.on("follow") || flags.on("tail"))
    return await follow(userQuery, patterns, {
      ...reading,
      ...querying,
      printer: { ...options, mode },
    });
  const files = await openFiles(patterns, reading);
  const isCounted = flags.on("count") || flags.on("files-with-matches");
  const response = await queryPlainFiles(userQuery, files, {
    ...querying,
    numbered: isNumbered && !isCounted,
  });
  if (isCounted) {
    if (response.kind !== "lines")
      throw new UsageError("-c and -l go with lines, and this query gives numbers");
    const found = await printCounts(response.lines, files, {
      onlyNames: flags.on("files-with-matches"),
    });
    return exitCodeOf(flags, { found, isWhole: isWhole(files), isFailed: files.unread > 0 });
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
  if (found === 0 && wantsReason) await tellReason(userQuery, files, zone);
  if (flags.on("stats")) printer.printStats();
  return exitCodeOf(flags, {
    found,
    isWhole: isWhole(files) && !printer.warned,
    isFailed: files.unread > 0,
  });
}

/** Until Ctrl-C, which is how this ends well. */
async function follow(
  userQuery: UserQuery,
  patterns: readonly string[],
  { printer, ...options }: PlainFilesOptions & FileQueryOptions & { printer: PrinterOptions },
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

function isWhole({ texts, unread }: PlainFiles): boolean {
  return unread === 0 && texts.every(({ isDamaged }) => !isDamaged);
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
