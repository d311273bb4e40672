/**
 * Explains an empty result: no stream matches, the lines are outside the time range, or a stage
 * dropped them all. A small sample of the selected streams is enough to decide.
 */

import { systemClock } from "../../../adapters/runtime/bun/clock.ts";
import { portableSearch } from "../../../core/lib/bytes/search.ts";
import { formatTime } from "../../../core/lib/go/time-layout.ts";
import { printMatchers } from "../../../core/lib/labels/matcher.ts";
import { findDroppingStage } from "../../../core/logql/stages/explain-empty.ts";
import type { Expr, LogExpr } from "../../../core/logql/syntax/ast.ts";
import { parseQuery } from "../../../core/logql/syntax/parse.ts";
import { collectLogExprs, longestLookback } from "../../../core/logql/syntax/visit.ts";
import type { OutputEntry } from "../../terminal/output.ts";
import { defaultToLastHour } from "../../terminal/time-flags.ts";
import { localZone } from "../../terminal/timezone.ts";
import type { QueryResponse, UserQuery } from "./user-query.ts";

const SAMPLE_LINES = 200;
/**
 * How far back to search a server for lines outside the range: Loki's default maximum query length.
 */
const SERVER_LOOKBACK = 30n * 86_400_000_000_000n;

export interface LineSample {
  readonly ask: (userQuery: UserQuery) => Promise<QueryResponse>;
  /** Files and standard input: all is searched unless bounds are given, and the selector may be missing. */
  readonly isText: boolean;
  /** On a server, a query without bounds covers the last hour. */
  readonly isServer: boolean;
}

/** Returns undefined if the sample is inconclusive or cannot be fetched. */
export async function explainEmptyResult(
  userQuery: UserQuery,
  sample: LineSample,
): Promise<string | undefined> {
  try {
    const isBare = sample.isText && /^\s*[|!]/.test(userQuery.text);
    const expr = parseQuery(isBare ? `{a="b"} ${userQuery.text}` : userQuery.text);
    for (const log of collectLogExprs(expr)) {
      const streams = isBare ? undefined : printMatchers(log.matchers);
      const window = getScannedRange(expr, userQuery, sample);
      const reason = await findReason(log, { streams, window, userQuery, sample });
      if (reason !== undefined) return reason;
    }
    return undefined;
  } catch {
    return undefined;
  }
}

interface Search {
  /** The selector, undefined where the query has none. */
  readonly streams: string | undefined;
  readonly window: Pick<UserQuery, "start" | "end">;
  readonly userQuery: UserQuery;
  readonly sample: LineSample;
}

async function findReason(log: LogExpr, search: Search): Promise<string | undefined> {
  const lines = await fetchNewest(search, search.window, SAMPLE_LINES);
  if (lines.length > 0) return describeDroppingStage(log, lines);
  const { streams = "the text", window, sample } = search;
  const now = systemClock.now();
  const widestRange = sample.isServer
    ? { start: now - SERVER_LOOKBACK, end: now }
    : { start: undefined, end: undefined };
  const isBounded = window.start !== undefined || window.end !== undefined;
  const [other] = isBounded ? await fetchNewest(search, widestRange, 1) : [];
  if (other === undefined) {
    const when = sample.isServer ? " in the last 30 days" : "";
    return search.streams === undefined
      ? "there are no lines"
      : `no stream matches ${streams}${when}`;
  }
  const time = formatTime(other.time, "2006-01-02T15:04:05Z07:00", localZone());
  return `${streams} has lines, but not in this time range: the newest is from ${time} (--since, --from, --to)`;
}

/** Fetches the newest lines that `streams` selects. */
export async function fetchNewest(
  { streams, userQuery, sample }: Search,
  { start, end }: Pick<UserQuery, "start" | "end">,
  limit: number,
): Promise<OutputEntry[]> {
  const response = await sample.ask({
    ...userQuery,
    text: streams ?? '|= ""',
    start,
    end,
    at: undefined,
    step: undefined,
    interval: 0n,
    limit,
    batch: limit,
    direction: "backward",
    around: undefined,
    explain: undefined,
  });
  const lines: OutputEntry[] = [];
  if (response.kind === "lines") for await (const batch of response.lines) lines.push(...batch);
  return lines;
}

function describeDroppingStage(log: LogExpr, lines: readonly OutputEntry[]): string | undefined {
  const loss = findDroppingStage(log, lines, portableSearch);
  if (loss === undefined) return undefined;
  const { stage, before, label } = loss;
  const sampleNote = lines.length === SAMPLE_LINES ? ` of the newest ${SAMPLE_LINES}` : "";
  const text = `${stage} ${before === 1 ? "did not match the only remaining line" : `matched none of the remaining ${before} lines`}${sampleNote}`;
  if (label === undefined) return text;
  const values = label.values.map((value) => JSON.stringify(value)).join(", ");
  return values === ""
    ? `${text}; none has a label ${label.name}`
    : `${text}; ${before === 1 ? "its" : "their"} ${label.name} is ${values}`;
}

/** Returns the time range that the query read. */
export function getScannedRange(
  expr: Expr,
  { start, end, at }: UserQuery,
  { isServer }: LineSample,
): Pick<UserQuery, "start" | "end"> {
  const lookback = longestLookback(expr);
  if (at !== undefined) return { start: at - lookback, end: at + 1n };
  const window = isServer ? defaultToLastHour({ start, end }, systemClock.now()) : { start, end };
  return { ...window, start: window.start === undefined ? undefined : window.start - lookback };
}
