/**
 * When `lokits query` finds nothing, this file works out why: no stream matches, the lines are
 * outside the time range, or a stage of the pipeline dropped them all. It fetches a small sample of
 * the selected streams and runs the pipeline on it stage by stage.
 */

import { systemClock } from "../../adapters/runtime/bun/clock.ts";
import { formatTime } from "../../core/lib/go/time-layout.ts";
import { printMatchers } from "../../core/lib/labels/matcher.ts";
import { describeTextConditions } from "../../core/logql/search/text-conditions.ts";
import { runOnSample } from "../../core/logql/stages/run-on-sample.ts";
import type { Expr, LogExpr } from "../../core/logql/syntax/ast.ts";
import { parseLogQuery, parseQuery } from "../../core/logql/syntax/parse.ts";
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
  if (lines.length > 0)
    return await withRestrictions(
      await describeFilters(log, lines, context),
      context,
      context.window,
    );
  const { selector = "the text", window, source } = context;
  const now = systemClock.now();
  const widestRange =
    source.kind === "server"
      ? { start: now - SERVER_LOOKBACK_NS, end: now }
      : { start: undefined, end: undefined };
  const isBounded = window.start !== undefined || window.end !== undefined;
  const [newestOutsideRange] = isBounded ? await fetchNewestLines(context, widestRange, 1) : [];
  if (newestOutsideRange === undefined) {
    if (context.selector === undefined) return "there are no lines";
    const reason = `no stream matches ${selector}`;
    const isOlder = (window.start ?? now) < now - SERVER_LOOKBACK_NS;
    const range = isOlder ? window : widestRange;
    const restricted = await withRestrictions(reason, context, range);
    return restricted === reason && source.kind === "server"
      ? `${reason} in the last 30 days`
      : restricted;
  }
  const time = formatTime(newestOutsideRange.time, "2006-01-02T15:04:05Z07:00", localZone());
  const reason = `${selector} has lines, but not in this time range: the newest is from ${time} (--since, --from, --to)`;
  return await withRestrictions(reason, context, window);
}

/** Adds the limits and access policies that narrow a query of this range on a server. */
async function withRestrictions(
  reason: string | undefined,
  { selector = "", userQuery, source }: DiagnosisContext,
  range: Pick<UserQuery, "start" | "end">,
): Promise<string | undefined> {
  if (source.kind !== "server") return reason;
  const query = {
    ...userQuery,
    ...range,
    text: selector,
    instantTime: undefined,
    step: undefined,
    limit: 1,
  };
  // Loki has no such route.
  const response = await source.runQuery({ ...query, explain: "plan" }).catch(() => undefined);
  if (response?.kind !== "explanation") return reason;
  const { restrictions = [] } = response.explanation.json as { restrictions?: string[] };
  return restrictions.length === 0
    ? reason
    : `${reason ?? "no line matches"}, but ${restrictions.join(", and ")}`;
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

async function describeFilters(
  log: LogExpr,
  lines: readonly OutputEntry[],
  context: DiagnosisContext,
): Promise<string | undefined> {
  const { describeDroppingStep } = await import("./dropping-step.ts");
  const { source, userQuery, window } = context;
  const isFiles = source.kind === "files";
  const run = async (query: string) => {
    if (!isFiles) return runOnSample(parseLogQuery(query), lines);
    // Only the reader of the files knows their wrappers and columns.
    const selector = context.selector === undefined ? query.replace(/^\S+/, '|= ""') : query;
    return (await fetchNewestLines({ ...context, selector }, window, SAMPLE_LINES)).map(
      ({ labels }) => labels,
    );
  };
  const isPartial = lines.length === SAMPLE_LINES || source.isSample;
  const note = isFiles ? " of a sample" : ` of the newest ${SAMPLE_LINES}`;
  return await describeDroppingStep(log, userQuery.search, {
    size: lines.length,
    note: isPartial ? note : "",
    run,
  });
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
