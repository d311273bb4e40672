/** Defines the arguments of `query` and converts them to a UserQuery. */

import type { ArgsDef } from "citty";
import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import type { ContextSize } from "../../../core/ports/query-service.ts";
import { CLIENT_ARGS } from "../../client/client-flags.ts";
import { isMetric, type UserQuery } from "../../query/user-query.ts";
import { expandAngleSelectors } from "../../terminal/angle-selectors.ts";
import { type Flags, UsageError } from "../../terminal/flags.ts";
import { isStdoutTerminal } from "../../terminal/output.ts";
import { parseDuration, parseTime, parseTimeRangeFlags } from "../../terminal/time-flags.ts";
import { resolveTimezone } from "../../terminal/timezone.ts";
import { PARTS_ARGS } from "./parallel-download.ts";
import {
  LINE_FORMAT_ARGS,
  SEARCH_ARGS,
  STORE_ARGS,
  STRICT_ARG,
  TIME_RANGE_ARGS,
} from "./query-flags.ts";

/** The number of lines that a terminal or a tail gets unless --limit is given. */
export const SCREEN_LINES = 30;

export const QUERY_ARGS: ArgsDef = {
  query: {
    type: "positional",
    description: 'Text to find, a search (-s) or LogQL; a selector may also be written <app="x">',
    required: true,
  },
  files: {
    type: "positional",
    description: "Files, folders or globs to search instead of a server; - is standard input",
    required: false,
  },
  ...CLIENT_ARGS,
  ...STORE_ARGS,
  ...TIME_RANGE_ARGS,
  limit: {
    type: "string",
    valueHint: "N",
    description: `Maximum lines to print, 0 for all. By default all, but ${SCREEN_LINES} on a terminal, unless files are searched`,
  },
  batch: {
    type: "string",
    valueHint: "N",
    description: "Lines per request",
    default: "1000",
  },
  forward: { type: "boolean", description: "Oldest lines first (the default for files)" },
  backward: {
    type: "boolean",
    description: "Newest lines first (the default for servers and buckets)",
  },
  step: {
    type: "string",
    description: "Time between the points of a metric query",
    valueHint: "DURATION",
  },
  interval: {
    type: "string",
    description: "Minimum time between the returned lines of a stream",
    valueHint: "DURATION",
  },
  now: {
    type: "string",
    description: "Evaluate a metric query at this time only",
    valueHint: "TIME",
  },
  ...LINE_FORMAT_ARGS,
  table: {
    type: "boolean",
    description: "Print metric results as a table (the default on a terminal)",
  },
  ...SEARCH_ARGS,
  label: {
    type: "string",
    description: "Label for files and standard input, may be repeated",
    valueHint: "k=v",
  },
  context: {
    type: "string",
    alias: "C",
    description: "Context lines before and after each match",
    valueHint: "N",
  },
  "after-context": {
    type: "string",
    alias: "A",
    description: "Context lines after each match",
    valueHint: "N",
  },
  "before-context": {
    type: "string",
    alias: "B",
    description: "Context lines before each match",
    valueHint: "N",
  },
  ...PARTS_ARGS,
  tail: { type: "boolean", alias: "t", description: "Alias of --follow" },
  follow: { type: "boolean", alias: "f", description: "Follow the query, as lokits tail does" },
  "delay-for": {
    type: "string",
    valueHint: "N",
    description: "With --tail: seconds to wait for late lines, 0 to 5",
    default: "0",
  },
  format: { type: "boolean", description: "Print the formatted query without running it" },
  explain: { type: "boolean", description: "Print the query plan" },
  analyze: { type: "boolean", description: "Run the query and print its plan with measurements" },
  "fail-on-match": {
    type: "boolean",
    description:
      "Exit code 1 when a line or sample was found, 3 when something failed or the query could not have matched",
  },
  strict: STRICT_ARG,
  "allow-empty": {
    type: "boolean",
    description: "Let --fail-on-match pass when there are no lines to check",
  },
  "fail-on-empty": {
    type: "boolean",
    description: "Exit code 1 when nothing was found, 3 when something failed",
  },
};

export interface QueryInput {
  readonly text: string;
  /** True for `lokits instant-query`. */
  readonly instant: boolean;
  /** True if the query runs on files or standard input instead of a server or bucket. */
  readonly isFileSearch: boolean;
}

export function buildUserQuery(
  flags: Flags,
  { text, instant, isFileSearch }: QueryInput,
): UserQuery {
  const step = flags.text("step");
  const interval = flags.text("interval");
  const now = systemClock.now();
  const isForward = flags.isEnabled("forward");
  const isBackward = flags.isEnabled("backward");
  if (isForward && isBackward) throw new UsageError("use either --forward or --backward, not both");
  const isFollowed = flags.isEnabled("tail") || flags.isEnabled("follow");
  const isInstant = instant || flags.wasPassed("now");
  // An instant or metric query has no pages, and is sent with logcli's limit.
  const printsAll = isFollowed
    ? flags.wasPassed("from") || flags.wasPassed("since")
    : isFileSearch ||
      flags.isEnabled("count") ||
      !(isStdoutTerminal() || isInstant || isMetric(expandAngleSelectors(text)));
  const limit = flags.integer("limit") ?? (printsAll ? 0 : SCREEN_LINES);
  return {
    text:
      flags.isEnabled("fixed-strings") || flags.isEnabled("extended-regexp")
        ? text
        : expandAngleSelectors(text),
    ...parseTimeRangeFlags(flags, now),
    instantTime: parseNowFlag(flags, now) ?? (instant ? now : undefined),
    isInstantTimeImplicit: flags.text("now") === undefined,
    step: step === undefined ? undefined : parseDuration("step", step),
    interval: interval === undefined ? 0n : parseDuration("interval", interval),
    batch: flags.integer("batch", 1) ?? 1000,
    limit: limit === 0 ? Number.POSITIVE_INFINITY : limit,
    direction: isForward || (isFileSearch && !isBackward) ? "forward" : "backward",
    // Without a direction flag, a limit on files keeps the last matches, printed oldest first.
    isLast: isFileSearch && !isForward && !isBackward,
    // JSONL output needs the server to separate structured metadata from stream labels.
    categorize: flags.text("output") === "jsonl",
    needsPages: flags.isEnabled("stats") || flags.wasPassed("batch"),
    around: parseContextFlags(flags),
    explain: parseExplainFlags(flags),
  };
}

function parseContextFlags(flags: Flags): ContextSize | undefined {
  const both = flags.integer("context");
  const before = flags.integer("before-context") ?? both;
  const after = flags.integer("after-context") ?? both;
  if (before === undefined && after === undefined) return undefined;
  return { before: before ?? 0, after: after ?? 0 };
}

function parseNowFlag(flags: Flags, now: bigint): bigint | undefined {
  const text = flags.text("now");
  if (text === undefined) return undefined;
  return parseTime("now", text, { zone: resolveTimezone(flags), now, prefersPast: true });
}

function parseExplainFlags(flags: Flags): UserQuery["explain"] {
  if (flags.isEnabled("analyze")) return "analyze";
  return flags.isEnabled("explain") ? "plan" : undefined;
}
