/** Reads the lines of a log query one by one, with their neighbours where those are asked for, within the limits. */

import type { LogExpr } from "../logql/syntax/ast.ts";
import type { Around, LineEntry, LinesAnswer, LinesRequest } from "../ports/query-service.ts";
import { type Position, printCursor } from "./cursor.ts";
import { checkBytesRead } from "./limits/estimate.ts";
import type { TimeLimit } from "./limits/time-limit.ts";
import { type AroundParts, linesAround } from "./operators/context-of-matches.ts";
import { LogQuery } from "./operators/log-query.ts";
import type { QueryParams } from "./plan/params.ts";
import { logPlan } from "./plan/plan.ts";
import type { QueryContext } from "./runtime/context.ts";
import type { Scope } from "./scope.ts";

export interface ReadParts {
  readonly expr: LogExpr;
  readonly params: QueryParams;
  readonly scope: Scope;
  readonly request: LinesRequest;
  readonly context: QueryContext;
  readonly limit: TimeLimit;
  /** What the request's cursor stands for. */
  readonly after?: Position;
}

export function readLines(parts: ReadParts): LinesAnswer {
  const { expr, params, context, request, limit, after } = parts;
  const { around } = request;
  const run = new LogQuery(logPlan(expr, params), params.limits, context, { after });
  const batches = around === undefined ? run.lines() : neighbours(run, parts, around);
  return {
    batches: limit.each(checked(batches, parts)),
    scan: context.stats,
    cursor: () =>
      run.rest === undefined || around !== undefined ? undefined : printCursor(run.rest, request),
  };
}

async function* checked<T>(batches: AsyncGenerator<T>, parts: ReadParts): AsyncGenerator<T> {
  const { params, expr, scope, context } = parts;
  const reading = { matchers: expr.matchers, from: params.start, through: params.end };
  const { signal } = context;
  await checkBytesRead([reading], params.limits, {
    ...scope,
    ...(signal === undefined ? {} : { signal }),
  });
  yield* batches;
}

/** Of a limited number of lines the last must be known first: neighbours of later ones are not wanted. */
async function* neighbours(
  run: LogQuery,
  { expr, params, context }: ReadParts,
  around: Around,
): AsyncGenerator<readonly LineEntry[]> {
  const parts: AroundParts = { expr, params, context, around };
  if (!Number.isFinite(params.limit)) {
    yield* linesAround(parts);
    return;
  }
  let last = { time: 0n, count: 0 };
  for await (const batch of run.lines()) {
    for (const { time } of batch) {
      last = { time, count: time === last.time ? last.count + 1 : 1 };
    }
  }
  if (last.count > 0) yield* linesAround({ ...parts, last });
}
