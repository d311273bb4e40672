/** Parses a query request and validates it against the tenants' limits, as Loki's frontend does. */

import type { Expr } from "../../logql/syntax/ast.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import type { Limits } from "../../model/limits.ts";
import type { QueryResult } from "../../model/result.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { QueryRequest } from "../../ports/query-service.ts";
import { applyRangeLimits, checkQuery } from "./limits/admission.ts";
import type { QueryParams } from "./plan/params.ts";
import type { Scope } from "./scope.ts";

export interface ValidatedQuery<E extends Expr = Expr> {
  readonly expr: E;
  readonly params: QueryParams;
  readonly scope: Scope;
  /** Whether the whole range is older than `max_query_lookback`. */
  readonly isBeyondLookback: boolean;
}

const EMPTY_RANGE = { start: 0n, end: 0n };

interface ValidationOptions {
  /** Overrides `max_entries_limit_per_query`. */
  readonly maxEntries?: number | undefined;
  /** Unix nanoseconds. */
  readonly now: bigint;
}

/** Throws for an invalid request, and clamps the time range of a valid one to the lookback. */
export function validateQuery(
  scope: Scope,
  request: QueryRequest,
  { maxEntries, now }: ValidationOptions,
): ValidatedQuery {
  const { limits } = scope;
  const approxTopk = limits.shardAggregations.includes("approx_topk");
  const expr = parseQuery(request.query, { approxTopk });
  const params = toQueryParams(request, limits);
  checkQuery(expr, params, limits, maxEntries);
  const window = applyRangeLimits(params, scope.limits, now);
  const isBeyondLookback = window === undefined;
  return { expr, params: { ...params, ...(window ?? EMPTY_RANGE) }, scope, isBeyondLookback };
}

/** Returns the result of a query that is entirely beyond the lookback. */
export function createEmptyResult({ expr, params }: ValidatedQuery): QueryResult {
  if (expr.kind === "log") return { kind: "streams", streams: [] };
  return params.instant ? { kind: "vector", samples: [] } : { kind: "matrix", series: [] };
}

function toQueryParams(request: QueryRequest, limits: Limits): QueryParams {
  const { limit, direction } = request;
  if (request.kind === "instant") {
    const { time } = request;
    const singleStep = { start: time, end: time, step: NS_PER_MS, interval: 0n };
    return { ...singleStep, limit, direction, instant: true, limits };
  }
  const { start, end, interval, stepMs } = request;
  const step = BigInt(stepMs) * NS_PER_MS;
  return { start, end, step, interval, limit, direction, instant: false, limits };
}
