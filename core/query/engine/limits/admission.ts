/**
 * Checks a query's text and time range against the tenant's limits before the query runs. Error
 * messages match Loki's, and `atFrontend` marks the errors that Loki raises in its query frontend.
 */
import { fnv1 } from "../../../lib/bytes/fnv1.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import { printGoDuration, printPromDuration } from "../../../lib/go/duration.ts";
import { compileRegex } from "../../../lib/regex/regex.ts";
import type { Expr, MetricExpr } from "../../../logql/syntax/ast.ts";
import { collectSelectors, longestRange } from "../../../logql/syntax/visit.ts";
import { maxBigInt, minBigInt } from "../../../model/bigints.ts";
import { BadRequest, LimitExceeded } from "../../../model/errors.ts";
import type { BlockedQuery, Limits } from "../../../model/limits.ts";
import { msToNs } from "../../../model/time.ts";
import type { QueryKind } from "../../../ports/query-service.ts";
import type { QueryParams } from "../plan/params.ts";
import { type MetricPlan, makePlan, type Plan } from "../plan/plan.ts";
import { lastStep } from "../plan/steps.ts";

export interface QueryBounds {
  readonly start: bigint;
  readonly end: bigint;
}

/** Checks the entry limit and the required labels before a query runs. */
export function checkQuery(
  expr: Expr,
  request: { limit: number },
  limits: Limits,
  maxEntries = limits.maxEntriesLimitPerQuery,
): void {
  if (expr.kind === "log" && maxEntries > 0 && request.limit > maxEntries) {
    throw new LimitExceeded(
      "max_entries_limit_per_query",
      `max entries limit per query exceeded, limit > max_entries_limit (${request.limit} > ${maxEntries})`,
    );
  }
  checkRequiredLabels(expr, limits);
}

/** Throws if querying is disabled for the tenant. */
export function checkQueryingEnabled(limits: Limits): void {
  if (limits.maxQueryParallelism < 1 || limits.tsdbMaxQueryParallelism < 1) {
    throw new LimitExceeded(
      limits.maxQueryParallelism < 1 ? "max_query_parallelism" : "tsdb_max_query_parallelism",
      "querying is disabled, please contact your Loki operator",
      { status: 429, atFrontend: true },
    );
  }
}

/**
 * Clamps a range to the lookback and rejects one that is too long. Returns undefined if nothing is
 * left.
 */
export function applyRangeLimits(
  { start, end }: QueryBounds,
  limits: Limits,
  now: bigint,
): QueryBounds | undefined {
  const oldest = getLookbackStart(limits, now);
  const isExpired = oldest !== undefined && end < oldest;
  const from = oldest !== undefined && start < oldest ? oldest : start;
  checkLength(end - from, limits, { atFrontend: true });
  checkQueryingEnabled(limits);
  return isExpired ? undefined : { start: from, end };
}

/** Returns the earliest timestamp that a tenant may query, or undefined without a limit. */
function getLookbackStart({ maxQueryLookbackMs }: Limits, now: bigint): bigint | undefined {
  return maxQueryLookbackMs > 0 ? now - msToNs(maxQueryLookbackMs) : undefined;
}

/**
 * Throws if `length`, in nanoseconds, exceeds `max_query_length`. A limit of 0 disables the check.
 */
function checkLength(
  length: bigint,
  { maxQueryLengthMs }: Limits,
  options: { atFrontend: boolean },
): void {
  const max = msToNs(maxQueryLengthMs);
  if (max <= 0n || length <= max) return;
  throw new LimitExceeded(
    "max_query_length",
    `the query time range exceeds the limit (query length: ${printGoDuration(length)}, ` +
      `limit: ${printPromDuration(max)}); shorten the range or raise limits_config.max_query_length`,
    options,
  );
}

function checkRequiredLabels(expr: Expr, { requiredLabels, minimumLabelsNumber }: Limits): void {
  if (requiredLabels.length === 0 && minimumLabelsNumber === 0) return;
  for (const matchers of collectSelectors(expr)) {
    const present = matchers.map(({ name }) => name);
    const missing = requiredLabels.filter((name) => !present.includes(name));
    if (missing.length > 0) {
      throw new LimitExceeded(
        "required_labels",
        `stream selector is missing required matchers [${missing.join(", ")}], ` +
          `labels present in the query were [${present.join(", ")}]`,
      );
    }
    if (present.length < minimumLabelsNumber) {
      throw new LimitExceeded(
        "minimum_labels_number",
        `stream selector has less label matchers than required: (present: [${present.join(", ")}], ` +
          `number_present: ${present.length}, required_number_label_matchers: ${minimumLabelsNumber})`,
      );
    }
  }
}

/** Returns the query type that `blocked_queries` and the query log use. */
export function classifyQuery(expr: Expr): QueryKind {
  if (expr.kind !== "log") return "metric";
  return expr.stages.length > 0 ? "filter" : "limited";
}

/** FNV-1 of the query text, as Loki prints it in its log for operators to copy. */
export function hashQueryText(text: string): number {
  return fnv1(utf8(text));
}

/**
 * Throws if the query has too many matchers or matches `blocked_queries`. `tags` holds the
 * request's query tags, such as "source=grafana,feature=explore".
 */
export function checkQueryPolicy(expr: Expr, text: string, limits: Limits, tags = ""): void {
  checkMatchers(expr, limits);
  const pairs = tags.toLowerCase().split(",");
  // Remove the whitespace around each tag's name and value.
  const requestTags = pairs.map((pair) => pair.replace(/[^=]+/g, (part) => part.trim()));
  for (const rule of limits.blockedQueries) {
    if (rule.tags?.some((tag) => !requestTags.includes(tag))) continue;
    if (rule.types.length > 0 && !rule.types.includes(classifyQuery(expr))) continue;
    if (matchesText(rule, text))
      throw new BadRequest("query blocked by policy; see limits_config.blocked_queries");
  }
}

function matchesText({ pattern, regex, hash }: BlockedQuery, text: string): boolean {
  if (hash !== 0) return hash === hashQueryText(text);
  return regex ? compileRegex(pattern).test(text) : pattern === text;
}

/** Throws if a selector exceeds `max_streams_matchers_per_query`. */
export function checkMatchers(expr: Expr, { maxStreamsMatchersPerQuery: max }: Limits): void {
  for (const { length } of collectSelectors(expr)) {
    if (max > 0 && length > max) {
      throw new LimitExceeded(
        "max_streams_matchers_per_query",
        `max streams matchers per query exceeded, matchers-count > limit (${length} > ${max})`,
      );
    }
  }
}

/**
 * Plans a query, enforcing `max_query_length` and `max_query_lookback` on the data that it reads.
 */
export function planWithinLimits(expr: Expr, params: QueryParams, now: bigint): Plan {
  const plan = makePlan(expr, params);
  if (plan.kind === "log" || expr.kind === "log" || plan.scans.length === 0) return plan;
  checkDataLength(expr, plan, params.limits);
  return clampToLookback(plan, params.limits, now);
}

/**
 * Applies `max_query_length` to the data that is read. A range selector such as `[5m]` looks back
 * from each step, so the data covers more than the requested time range.
 */
function checkDataLength(expr: MetricExpr, { steps }: MetricPlan, limits: Limits): void {
  const range = longestRange(expr);
  const queryLength = lastStep(steps) - steps.first;
  // Loki applies this check to a single time split, which is at least as long as the range and the
  // step.
  const split = msToNs(limits.splitQueriesByIntervalMs);
  const splitLength = [split, range, steps.step].reduce(maxBigInt);
  const length = (split > 0n ? minBigInt(splitLength, queryLength) : queryLength) + range;
  checkLength(length, limits, { atFrontend: false });
}

/**
 * Clamps the plan's scans to `max_query_lookback`, since range selectors and offsets can reach
 * further back than the query's start.
 */
function clampToLookback(plan: MetricPlan, limits: Limits, now: bigint): MetricPlan {
  const oldest = getLookbackStart(limits, now);
  if (oldest === undefined) return plan;
  const clamp = (time: bigint) => maxBigInt(time, oldest);
  const scans = plan.scans.map((scan) => ({
    ...scan,
    from: clamp(scan.from),
    reads: scan.reads.map((read) => {
      if (read.through <= oldest) {
        const lookback = printPromDuration(msToNs(limits.maxQueryLookbackMs));
        throw new LimitExceeded(
          "max_query_lookback",
          `this data is no longer available, it is past now - max_query_lookback (${lookback})`,
        );
      }
      return { ...read, from: clamp(read.from) };
    }),
  }));
  return { ...plan, scans };
}
