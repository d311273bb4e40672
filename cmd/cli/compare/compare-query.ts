/** Sends one query to both servers, and classifies the outcome. */

import { printMatchers } from "../../../core/lib/labels/matcher.ts";
import { findAdditions } from "../../../core/logql/syntax/additions.ts";
import type { Expr } from "../../../core/logql/syntax/ast.ts";
import { printExpr } from "../../../core/logql/syntax/print.ts";
import {
  collectRanges,
  collectSelectors,
  longestLookback,
  walk,
} from "../../../core/logql/syntax/visit.ts";
import { BadRequest } from "../../../core/model/errors.ts";
import { nsToMs } from "../../../core/model/time.ts";
import { withoutNotes } from "../../../core/model/warnings.ts";
import { parseRuleQuery, tryParseExpression } from "../../../core/ruler/rules/expression.ts";
import type { ComparedQuery, ComparedRange } from "./compared-query.ts";
import { listDocumentedDifferences, withoutDetectedLevel } from "./documented-differences.ts";
import {
  type PacedServer,
  type ServerRequest,
  type ServerResponse,
  toRangeParams,
} from "./paced-server.ts";
import { countEntries, type Difference, findDifference } from "./result-difference.ts";
import type { StreamLookup } from "./stream-lookup.ts";
import { expandTimeVariables } from "./variables.ts";

export const STATUSES = ["equal", "documented", "different", "failed", "skipped"] as const;

interface Verdict {
  readonly status: (typeof STATUSES)[number];
  readonly reason?: string;
  /** The number of lines or samples in the reference's result, or 0 if no line is behind them. */
  readonly entries?: number;
  readonly difference?: Difference;
}

/** One line of `--output jsonl`. */
export interface Comparison extends Verdict {
  readonly source: string;
  readonly query: string;
  /** The values that were taken from the labels of a stream. */
  readonly variables?: Readonly<Record<string, string>>;
  readonly reference_ms?: number;
  readonly candidate_ms?: number;
}

export interface CompareOptions {
  readonly reference: PacedServer;
  readonly candidate: PacedServer;
  /** Looks at the reference. */
  readonly lookup: StreamLookup;
  readonly range: ComparedRange;
  readonly limit: number | undefined;
}

const DEFAULT_LIMIT = 1000;
const DEFAULT_POINTS = 60;
const MAX_POINTS = 1500;
/** Loki aligns a split query to its step, and these divide a day. */
const STEPS_MS = [1, 5, 15, 60, 300, 900, 3600, 21_600, 86_400].map((seconds) => 1000 * seconds);

export async function compareQuery(
  query: ComparedQuery,
  options: CompareOptions,
): Promise<Comparison> {
  const { source, tenant } = query;
  const { range } = options;
  const { text, expr, stepMs } = prepareQuery(query, range);
  const isMetric = expr !== undefined && expr.kind !== "log";
  const isInstant = isMetric && query.isInstant;
  const earliestMs =
    range.startMs + (isMetric && range.startsWithData ? nsToMs(longestLookback(expr)) : 0);
  const alignMs = isMetric && !isInstant ? stepMs : 1;
  const startMs = Math.ceil(earliestMs / alignMs) * alignMs;
  const endMs = Math.floor(range.endMs / alignMs) * alignMs;
  if (startMs > endMs)
    return {
      status: "skipped",
      source,
      query: text,
      reason: "it reads more than the range that both servers have",
    };

  const limit = options.limit ?? query.limit ?? DEFAULT_LIMIT;
  const bounds = toRangeParams({ startMs, endMs });
  const request: ServerRequest = isInstant
    ? { route: "query", tenant, params: { query: text, time: bounds.end } }
    : {
        route: "query_range",
        tenant,
        params: {
          query: text,
          ...bounds,
          step: `${stepMs / 1000}`,
          limit: `${limit}`,
          direction: "backward",
        },
      };
  // The servers take turns, so that their times are valid even if they share a machine.
  const reference = await options.reference.query(request);
  const candidate = await options.candidate.query(request);
  let verdict = await judge(reference, candidate, { expr, text, limit });
  if (verdict.status === "equal" && expr) {
    const operand = query.owner?.kind === "rule" && getOperand(expr, text);
    if (operand) {
      // A threshold hides the differences below it.
      const inner = await compareQuery(
        { source: `${source} (without its threshold)`, text: operand },
        options,
      );
      if (inner.status !== "skipped" && (verdict.entries === 0 || inner.difference)) return inner;
    }
    const evaluated = { startMs: isInstant ? endMs : startMs, endMs };
    const reason = await explainEmpty(expr, verdict.entries!, { ...options, evaluated, tenant });
    if (reason)
      verdict = {
        ...verdict,
        entries: 0,
        reason: [reason, verdict.reason ?? []].flat().join("; "),
      };
  }
  if (verdict.status === "documented" && verdict.difference && expr)
    verdict = {
      ...verdict,
      ...((await compareLineCounts(expr, query, options)) ??
        (await compareAveragedValues(expr, query, options))),
    };
  return {
    ...verdict,
    source,
    query: text,
    reference_ms: Math.round(reference.tookMs),
    candidate_ms: Math.round(candidate.tookMs),
  };
}

/** Returns what a rule measures, if its own result shows only when it fires. */
function getOperand(expr: Expr, text: string): string | undefined {
  if (expr.kind === "range" && expr.op === "absent_over_time" && !expr.range.unwrap)
    return `sum(${printExpr({ ...expr, op: "count_over_time" })})`;
  if (expr.kind !== "binary" || !/[<=>]/.test(expr.op)) return undefined;
  const measured = expr.left.kind === "literal" ? expr.right : expr.left;
  return tryParseExpression(text)?.threshold?.operand ?? printExpr(measured);
}

/** Returns why an equal result proves nothing, or undefined if lines are behind it. */
async function explainEmpty(
  expr: Expr,
  entries: number,
  context: CompareOptions & { evaluated: ComparedRange; tenant: string | undefined },
): Promise<string | undefined> {
  const { lookup, evaluated, tenant } = context;
  if (collectSelectors(expr).length === 0) return "it reads no logs";
  const hasConstants = [...walk(expr)].some(
    (node) => node.kind === "vector" || (node.kind === "range" && node.op === "absent_over_time"),
  );
  if (entries > 0 && !hasConstants) return undefined;
  const reads = expr.kind === "log" ? [{ log: expr, range: 0n, offset: 0n }] : collectRanges(expr);
  for (const { log, range: length, offset } of reads) {
    const read = {
      startMs: evaluated.startMs - nsToMs(length + offset),
      endMs: evaluated.endMs - nsToMs(offset),
    };
    // Without entries only the wording is at stake, so all such queries share one request.
    const range = entries > 0 ? read : context.range;
    if (await lookup.findStream(printMatchers(log.matchers), { tenant, range }))
      return entries > 0 ? undefined : "its streams have lines, but none counts; try --since 24h";
  }
  return "its selectors have no lines; see --var, --org-id and --since";
}

/** `expr` is undefined if lokits cannot parse the query. It is still sent, since Loki might accept it. */
function prepareQuery(query: ComparedQuery, range: ComparedRange) {
  const lengthMs = range.endMs - range.startMs;
  const wantedMs = Math.min(
    lengthMs / DEFAULT_POINTS,
    Math.max(query.stepMs ?? Infinity, lengthMs / MAX_POINTS),
  );
  const stepMs = STEPS_MS.find((ms) => ms >= wantedMs) ?? STEPS_MS.at(-1)!;
  const text = expandTimeVariables(query.text, range, stepMs, query.isInstant ?? false);
  try {
    return { text, stepMs, expr: parseRuleQuery(text) };
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    return { text, stepMs, expr: undefined };
  }
}

async function judge(
  reference: ServerResponse,
  candidate: ServerResponse,
  query: { expr: Expr | undefined; text: string; limit: number },
): Promise<Verdict> {
  const { expr, text } = query;
  if (reference.kind === "failed")
    return { status: "failed", reason: `reference: ${reference.message}` };
  if (candidate.kind === "failed")
    return { status: "failed", reason: `candidate: ${candidate.message}` };
  if (candidate.kind !== "result") {
    return reference.kind === "result"
      ? { status: "different", reason: `only the candidate rejects it: ${candidate.message}` }
      : { status: "skipped", reason: `both servers reject it: ${candidate.message}` };
  }
  if (reference.kind !== "result") {
    const additions = expr ? findAdditions(expr, text) : [];
    return additions.length > 0
      ? { status: "documented", reason: `Loki lacks ${additions.join(", ")}` }
      : { status: "different", reason: `only the reference rejects it: ${reference.message}` };
  }
  const entries = countEntries(reference.result);
  const warnings = [
    ...reference.warnings.map((warning) => `reference: ${warning}`),
    ...candidate.warnings.map((warning) => `candidate: ${warning}`),
  ];
  const first = findDifference(reference.result, candidate.result, query);
  const beyondLevels =
    first &&
    findDifference(
      withoutDetectedLevel(reference.result),
      withoutDetectedLevel(candidate.result),
      query,
    );
  const difference = beyondLevels ?? first;
  const notes =
    beyondLevels && expr
      ? await listDocumentedDifferences(expr, beyondLevels, withoutDetectedLevel(candidate.result))
      : [];
  if (first && !beyondLevels)
    notes.push("only detected_level differs, which each server sets on a push");
  const reason = [...notes, ...(difference ? warnings : withoutNotes(warnings))].join("; ");
  const details = { entries, ...(reason && { reason }) };
  if (difference === undefined) return { status: "equal", ...details };
  return { status: notes.length > 0 ? "documented" : "different", ...details, difference };
}

/** A documented difference must not hide missing lines, so the query's streams are counted too. */
async function compareLineCounts(
  expr: Expr,
  { source, tenant }: ComparedQuery,
  options: CompareOptions,
): Promise<Verdict | undefined> {
  for (const selector of new Set(collectSelectors(expr).map(printMatchers))) {
    const text = `sum(count_over_time(${selector}[$__range]))`;
    const { status, difference, reason } = await compareQuery(
      { source, tenant, text, isInstant: true },
      options,
    );
    if (status === "failed")
      return { status, reason: `counting the lines of ${selector}: ${reason}` };
    if (difference !== undefined)
      return {
        status: "different",
        reason: `${selector} has ${difference.reference ?? 0} lines in the reference and ${difference.candidate ?? 0} in the candidate`,
      };
  }
  return undefined;
}

/** Loki's averages can differ in their divisor, which must not hide a wrong value. */
async function compareAveragedValues(
  expr: Expr,
  { source, tenant }: ComparedQuery,
  options: CompareOptions,
): Promise<Verdict | undefined> {
  for (const node of walk(expr)) {
    if (node.kind !== "range" || node.op !== "avg_over_time") continue;
    const text = `sum(${printExpr({ kind: "range", op: "sum_over_time", range: node.range })})`;
    const { status, reason } = await compareQuery({ source, tenant, text }, options);
    if (status === "failed") return { status, reason: `adding the averaged values: ${reason}` };
    if (status === "different") return { status, reason: "the sum of the values differs too" };
  }
  return undefined;
}
