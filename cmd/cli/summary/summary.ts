/**
 * `lokits summary`: prints a one-screen report of what went wrong in a log. The input is files,
 * standard input, or a query on a bucket or server. It can be compared with a baseline, which is
 * either the log of a good run or an earlier time range of the same input.
 */

import { existsSync, fstatSync } from "node:fs";
import type { ArgsDef } from "citty";
import { pluralize } from "../../../core/lib/text/pluralize.ts";
import { withoutNotes } from "../../../core/model/warnings.ts";
import { CLIENT_ARGS, GLOBAL_ARGS } from "../../client/client-flags.ts";
import { runtime } from "../../platform/runtime.ts";
import type { InputFile } from "../../query/files/input-file.ts";
import { type InputFiles, openFiles, wasFullyRead } from "../../query/files/input-files.ts";
import {
  describeGuessedTimes,
  describeMissingTimes,
  hasNoTimes,
} from "../../query/files/timestamp-notes.ts";
import { fetchOutliers } from "../../query/outliers.ts";
import {
  findDuplicateStepFiles,
  READ_SIZE_BYTES,
  readFileLines,
  readQueryLines,
} from "../../query/read-lines.ts";
import { openRemoteSource } from "../../query/remote-source.ts";
import { buildUnlimitedQuery } from "../../query/user-query.ts";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import { type Flags, rejectFlags, UsageError } from "../../terminal/flags.ts";
import { reportOmissions } from "../../terminal/omissions.ts";
import { print, wantsColour } from "../../terminal/output.ts";
import { Progress } from "../../terminal/progress.ts";
import { warn } from "../../terminal/stderr-log.ts";
import {
  defaultToLastHour,
  parseDuration,
  parseTime,
  parseTimeRangeFlags,
  type Window,
} from "../../terminal/time-flags.ts";
import { resolveTimezone } from "../../terminal/timezone.ts";
import { defineFlagCommand } from "../define-command.ts";
import { reportIncomplete } from "../query/exit-code.ts";
import {
  ENCODING_ARG,
  hasBucketFlag,
  PLAIN_ARG,
  parseEncodingFlag,
  parseRemoteLocation,
  readsBucket,
  STORE_ARGS,
  STRICT_ARG,
  TIME_FIELD_ARG,
  TIME_FORMAT_ARG,
  TIME_RANGE_ARGS,
} from "../query/query-flags.ts";
import { renderGithub, renderJsonLines, renderMarkdown, renderText } from "./render.ts";
import { summarize } from "./summarize.ts";

const RENDERERS = {
  default: renderText,
  markdown: renderMarkdown,
  jsonl: renderJsonLines,
  github: renderGithub,
};
/** Matches `{app=`, `{app!` or `{}`, but not a glob such as `{a,b}.log`. */
const SELECTOR_START = /\{\s*(\w+\s*[=!]|\})/;
const MAX_TOP = 100;
const MAX_NOTES = 10;
const PIPED_WIDTH = 200;
const SCREEN_ROWS = 40;

const args: ArgsDef = {
  files: {
    type: "positional",
    description:
      "Files, folders or archives; standard input by default; or a log query for a bucket or server",
    required: false,
  },
  baseline: {
    type: "string",
    valueHint: "FILE",
    description: "Log of a good run to compare with, may be repeated",
  },
  "baseline-offset": {
    type: "string",
    valueHint: "DURATION",
    description: "Compare with the same time range shifted back by this duration",
  },
  "baseline-from": {
    type: "string",
    valueHint: "TIME",
    description: "Compare with the time range that starts here",
  },
  "baseline-to": {
    type: "string",
    valueHint: "TIME",
    description: "End of that range; by default the start of the summarised one",
  },
  top: {
    type: "string",
    valueHint: "N",
    description: `Rows per list, at most ${MAX_TOP}`,
    default: "5",
  },
  output: {
    type: "enum",
    alias: "o",
    options: Object.keys(RENDERERS),
    default: "default",
    description: "Output format; github adds GitHub Actions annotations",
  },
  ...TIME_RANGE_ARGS,
  ...STORE_ARGS,
  strict: STRICT_ARG,
  ...CLIENT_ARGS,
  "time-format": TIME_FORMAT_ARG,
  "timestamp-field": TIME_FIELD_ARG,
  plain: PLAIN_ARG,
  encoding: ENCODING_ARG,
  timezone: GLOBAL_ARGS["timezone"]!,
  quiet: { type: "boolean", alias: "q", description: "Do not show progress" },
};

export const command = defineFlagCommand({
  description: `Show what went wrong in a log

Examples:
  lokits summary build.log
  gh run view --log | lokits summary --baseline good.log
  lokits summary build.log -o markdown >> "$GITHUB_STEP_SUMMARY"
  lokits summary '{app="shop"}' --since 15m --baseline-offset 1d`,
  args,
  run,
});

async function run(flags: Flags): Promise<number> {
  const render = RENDERERS[flags.text("output") as keyof typeof RENDERERS];
  const top = flags.integer("top", 1)!;
  if (top > MAX_TOP) throw new UsageError(`--top is ${top}, the limit is ${MAX_TOP}`);
  const query = parseQueryArgument(flags);
  const zone = resolveTimezone(flags);
  const now = runtime.clock.now();
  const requested = parseTimeRangeFlags(flags, now);
  const window =
    query === undefined || readsBucket(flags) ? requested : defaultToLastHour(requested, now);
  const baselineWindow = parseBaselineWindow(flags, window, now);
  const progress = new Progress("summary", { quiet: flags.isEnabled("quiet") });
  const notes: string[] = [];
  const addNote = (text: string) => {
    warn(text);
    notes.push(text);
  };
  const opened: InputFiles[] = [];
  const open = async (patterns: readonly string[]): Promise<readonly InputFile[]> => {
    const files = await openFiles(patterns, {
      labels: [],
      zone: zone.name,
      layout: flags.text("time-format"),
      field: flags.text("timestamp-field"),
      isPlain: flags.isEnabled("plain"),
      encoding: parseEncodingFlag(flags),
      splitsIndented: true,
      bufferBytes: READ_SIZE_BYTES,
      onReadError: addNote,
      onNote: warn,
    });
    opened.push(files);
    return files.inputs;
  };
  const inputFiles = query === undefined ? await open(flags.positionals) : [];
  const remote =
    query === undefined
      ? undefined
      : await openRemoteSource(parseRemoteLocation(flags), { isStrict: false });
  const queryWarnings: string[] = [];
  const onWarning = (text: string) => {
    addNote(text);
    queryWarnings.push(text);
  };
  const read = (range: Window) =>
    remote === undefined
      ? readFileLines(inputFiles, range, progress)
      : readQueryLines(remote.runQuery, buildUnlimitedQuery(query!, range), onWarning, progress);
  // Both windows read the same input, so a pipe must be buffered.
  if (baselineWindow !== undefined) for (const file of inputFiles) await file.spoolIfPipe();
  const baseline = flags.wasPassed("baseline")
    ? readFileLines(await open(flags.list("baseline")), {}, progress)
    : baselineWindow && read(baselineWindow);
  const summary = await summarize(read(window), baseline, baselineWindow?.scale).finally(() =>
    progress.done(),
  );
  reportOmissions(flags, { hasDefaultRange: remote?.kind === "server" });
  const outliers =
    remote &&
    (await fetchOutliers(remote, { query: query!, window, baseline: baselineWindow }, addNote));

  const duplicateLogCount = findDuplicateStepFiles(inputFiles).size;
  if (duplicateLogCount > 0)
    notes.push(`skipped ${pluralize(duplicateLogCount, "step log")} that the job logs repeat`);
  const hasWindow = (window.start ?? window.end) !== undefined;
  if (hasWindow || ["time-format", "timestamp-field"].some(flags.wasPassed))
    for (const { name } of inputFiles.filter(hasNoTimes))
      addNote(`${name}: no timestamp was found in the lines, so all of them were read`);
  // Every record of an export has a time, so one without it was probably misread.
  const exports = inputFiles.filter(
    ({ records, isSplit }) => isSplit || records?.kind === "columns",
  );
  describeMissingTimes(exports).forEach(warn);
  describeGuessedTimes(inputFiles, zone.name, {
    isZoneGiven: flags.wasPassed("timezone") || !hasWindow,
  }).forEach(warn);
  inputFiles.flatMap(({ formatWarning }) => formatWarning ?? []).forEach(addNote);
  const isDamaged =
    withoutNotes(queryWarnings).length > 0 || inputFiles.some(({ isDamaged }) => isDamaged);
  const status = summary.status === "clean" && isDamaged ? "unknown" : summary.status;
  const omittedNotes = notes.splice(MAX_NOTES);
  if (omittedNotes.length > 0) notes.push(`and ${omittedNotes.length} more, on stderr`);
  const width = Math.max(80, process.stdout.columns ?? PIPED_WIDTH);
  // Fit the output to one screen, unless the user asked for the lists with --top or a baseline.
  const height = flags.wasPassed("top") || baseline !== undefined ? undefined : SCREEN_ROWS;
  await print(
    render(
      { ...summary, status, outliers, notes: [...summary.notes, ...notes] },
      { top, zone, width, height, colour: wantsColour() },
    ),
  );
  if (reportIncomplete(flags, queryWarnings)) return 1;
  return !flags.isEnabled("strict") || opened.every(wasFullyRead) ? 0 : 1;
}

/** Returns undefined if the input is files or standard input. */
function parseQueryArgument(flags: Flags): string | undefined {
  const [first, second] = flags.positionals;
  if (
    first !== undefined &&
    SELECTOR_START.test(expandAngleSelectors(first)) &&
    !existsSync(first)
  ) {
    if (second !== undefined)
      throw new UsageError(
        "specify either a query or files; to filter files, pipe lokits query -o raw into summary",
      );
    if (!flags.wasPassed("baseline"))
      rejectFlags(flags, ["time-format", "timestamp-field", "plain", "encoding"], "on a query");
    return expandAngleSelectors(first);
  }
  if (flags.wasPassed("addr") || hasBucketFlag(flags))
    throw new UsageError('a bucket or server needs a query, such as {app="shop"}');
  // A character device, such as a terminal, means that nothing was piped in.
  if (first === undefined && fstatSync(0).isCharacterDevice())
    throw new UsageError("specify files or a query, or pipe logs to standard input");
  return undefined;
}

/**
 * Returns the baseline's time range, if the flags give one. `scale` is the length of the summarized
 * range divided by the baseline's.
 */
function parseBaselineWindow(
  flags: Flags,
  { start, end }: Window,
  now: bigint,
): (Window & { scale: number }) | undefined {
  const [offset, from, to] = ["baseline-offset", "baseline-from", "baseline-to"].map(flags.text);
  if (["baseline", "baseline-offset", "baseline-from"].filter(flags.wasPassed).length > 1)
    throw new UsageError("use only one of --baseline, --baseline-offset and --baseline-from");
  if (to !== undefined && from === undefined)
    throw new UsageError("--baseline-to needs --baseline-from");
  if (offset === undefined && from === undefined) return undefined;
  if (start === undefined) throw new UsageError("an earlier time range needs --since or --from");
  const length = (end ?? now) - start;
  const timeContext = { zone: resolveTimezone(flags), now, prefersPast: true };
  const baselineStart =
    offset === undefined
      ? parseTime("baseline-from", from!, timeContext)
      : start - parseDuration("baseline-offset", offset);
  let baselineEnd = start;
  if (offset !== undefined) baselineEnd = baselineStart + length;
  else if (to !== undefined) baselineEnd = parseTime("baseline-to", to, timeContext);
  if (baselineEnd <= baselineStart) throw new UsageError("the baseline ends before it starts");
  if (baselineEnd > start && baselineStart < start + length)
    throw new UsageError("the baseline overlaps the summarised range, which ends at --to or now");
  return {
    start: baselineStart,
    end: baselineEnd,
    scale: Number(length) / Number(baselineEnd - baselineStart),
  };
}
