/** Plans and runs a parsed query, without the admission checks of the service. */

import type { Expr } from "../../../logql/syntax/ast.ts";
import type { QueryResult } from "../../../model/result.ts";
import { runPlan } from "../execute.ts";
import type { QueryParams } from "../plan/params.ts";
import { makePlan } from "../plan/plan.ts";
import type { QueryContext } from "../runtime/context.ts";

export async function evaluate(
  expr: Expr,
  params: QueryParams,
  context: QueryContext,
): Promise<QueryResult> {
  return await runPlan(makePlan(expr, params), params.limits, context);
}
