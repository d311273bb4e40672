/** Plans and runs a parsed query, without the admission checks of the service. */

import type { Expr } from "../../../logql/syntax/ast.ts";
import type { QueryResult } from "../../../model/result.ts";
import type { Clock } from "../../../ports/clock.ts";
import { runPlan } from "../execute.ts";
import type { QueryParams } from "../plan/params.ts";
import { makePlan } from "../plan/plan.ts";
import type { QueryContext } from "../scan/query-context.ts";

export async function evaluate(
  expr: Expr,
  params: QueryParams,
  context: QueryContext,
): Promise<QueryResult> {
  return await runPlan(makePlan(expr, params), params.limits, context);
}

/** Returns a clock that always shows `time`, and whose sleeps end at once. */
export function createStoppedClock(time: bigint): Clock {
  return { now: () => time, nowMs: () => 0, ticksMs: () => 0, sleep: async () => {} };
}
