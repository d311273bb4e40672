/**
 * When `lokits query` finds nothing, this file works out why: no stream matches, the lines are
 * outside the time range, or a stage of the pipeline dropped them all. It fetches a small sample of
 * the selected streams and runs the pipeline on it stage by stage.
 */

import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import { portableSearch } from "../../core/lib/bytes/search.ts";
import { formatTime } from "../../core/lib/go/time-layout.ts";
import { printMatchers } from "../../core/lib/labels/matcher.ts";
import { describeTextConditions } from "../../core/logql/search/text-conditions.ts";
import { findDroppingStage } from "../../core/logql/stages/explain-empty.ts";
import type { Expr, LogExpr } from "../../core/logql/syntax/ast.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import { collectLogExprs, longestLookback } from "../../core/logql/syntax/visit.ts";
import type { OutputEntry } from "../terminal/output.ts";
import { defaultToLastHour } from "../terminal/time-flags.ts";
import { localZone } from "../terminal/timezone.ts";
import type { QuerySource, UserQuery } from "./user-query.ts";

const SAMPLE_LINES = 200;
/**
 * How far back to search a server for lines outside the range: Loki's default maximum query length.
 */
const SERVER_LOOKBACK_NS = 30n * 86_400_000_000_000n;

/**
 * Returns a sentence that explains why the query found nothing, or undefined if the sample is
 * inconclusive or cannot be fetched.
 */
export async function explainEmptyResult(
  userQuery: UserQuery,
  source: QuerySource,
): Promise<string | undefined> {
  try {
    const lacksSelector = source.kind === "files" && /^\s*[|!]/.test(userQuery.text);
    // A bare pipeline gets a placeholder selector so that it parses.
    const expr = parseQuery(lacksSelector ? `{a="b"} ${userQuery.text}` : userQuery.text);
    for (const log of collectLogExprs(expr)) {
      const selector = lacksSelector ? undefined : printMatchers(log.matchers);
      const window = getScannedRange(expr, userQuery, source);
      const reason = await findReason(log, { selector, window, userQuery, source });
      if (reason !== undefined) return describeTextConditions(reason, userQuery.text);
    }
    return undefined;
  } catch {
    return undefined;
  }
}

/**
 * The context for diagnosing one selector of the query. `window` is the time range that the query
 * read.
 */
interface DiagnosisContext {
  /** The stream selector, or undefined if the query has none. */
  readonly selector: string | undefined;
  readonly window: Pick<UserQuery, "start" | "end">;
  readonly userQuery: UserQuery;
  readonly source: QuerySource;
}

async function findReason(log: LogExpr, context: DiagnosisContext): Promise<string | undefined> {
  const lines = await fetchNewestLines(context, context.window, SAMPLE_LINES);
  if (lines.length > 0) return describeDroppingStage(log, lines);
  const { selector = "the text", window, source } = context;
  const now = systemClock.now();
  const widestRange =
    source.kind === "server"
      ? { start: now - SERVER_LOOKBACK_NS, end: now }
      : { start: undefined, end: undefined };
  const isBounded = window.start !== undefined || window.end !== undefined;
  const [newestOutsideRange] = isBounded ? await fetchNewestLines(context, widestRange, 1) : [];
  if (newestOutsideRange === undefined) {
    const when = source.kind === "server" ? " in the last 30 days" : "";
    return context.selector === undefined
      ? "there are no lines"
      : `no stream matches ${selector}${when}`;
  }
  const time = formatTime(newestOutsideRange.time, "2006-01-02T15:04:05Z07:00", localZone());
  return `${selector} has lines, but not in this time range: the newest is from ${time} (--since, --from, --to)`;
}

/** Fetches up to `limit` of the newest lines that match `selector` in the given time range. */
export async function fetchNewestLines(
  { selector, userQuery, source }: DiagnosisContext,
  { start, end }: Pick<UserQuery, "start" | "end">,
  limit: number,
): Promise<OutputEntry[]> {
  const response = await source.runQuery({
    ...userQuery,
    // The empty line filter matches every line.
    text: selector ?? '|= ""',
    start,
    end,
    instantTime: undefined,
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
  const dropped = findDroppingStage(log, lines, portableSearch);
  if (dropped === undefined) return undefined;
  const { stage, before: linesReachingStage, label } = dropped;
  const sampleNote = lines.length === SAMPLE_LINES ? ` of the newest ${SAMPLE_LINES}` : "";
  const outcome =
    linesReachingStage === 1
      ? "did not match the only remaining line"
      : `matched none of the remaining ${linesReachingStage} lines`;
  const text = `${stage} ${outcome}${sampleNote}`;
  if (label === undefined) return text;
  const values = label.values.map((value) => JSON.stringify(value)).join(", ");
  return values === ""
    ? `${text}; none has a label ${label.name}`
    : `${text}; ${linesReachingStage === 1 ? "its" : "their"} ${label.name} is ${values}`;
}

/** Returns the time range that the query read. */
export function getScannedRange(
  expr: Expr,
  { start, end, instantTime }: UserQuery,
  { kind }: QuerySource,
): Pick<UserQuery, "start" | "end"> {
  const lookback = longestLookback(expr);
  if (instantTime !== undefined) return { start: instantTime - lookback, end: instantTime + 1n };
  const window =
    kind === "server" ? defaultToLastHour({ start, end }, systemClock.now()) : { start, end };
  return { ...window, start: window.start === undefined ? undefined : window.start - lookback };
}
