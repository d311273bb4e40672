/**
 * How the ruler runs the LogQL queries of its rules and reads their results. `RunQuery` hides where
 * a query runs: on the local querier, on a remote frontend, or over a rule test's lines.
 */
import { BadRequest } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { QueryResult } from "../../model/result.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { QueryRequest } from "../../ports/query-service.ts";
import type { Expression } from "../rules/expression.ts";

export type RunQuery = (tenant: Tenant, request: QueryRequest) => Promise<QueryResult>;

export interface Sample {
  readonly labels: Labels;
  readonly value: number;
}

/** Evaluates a rule's expression at a timestamp. */
export type EvaluateExpression = (
  tenant: Tenant,
  expression: Expression,
  timeMs: number,
) => Promise<readonly Sample[]>;

const NOT_A_VECTOR = "rule result is not a vector or scalar";

/** Runs a separate query for each expression. */
export function createDirectEvaluator(runQuery: RunQuery): EvaluateExpression {
  return async (tenant, { kind, text }, timeMs) => {
    if (kind === "log") throw new BadRequest(NOT_A_VECTOR);
    return toSamples(await runQuery(tenant, instantQuery(text, timeMs)));
  };
}

export function instantQuery(query: string, timeMs: number): QueryRequest {
  // The request type requires `limit` and `direction`, but they apply only to log queries.
  return { kind: "instant", query, time: msToNs(timeMs), limit: 1, direction: "forward" };
}

export function toSamples(result: QueryResult): readonly Sample[] {
  if (result.kind === "vector") return result.samples;
  if (result.kind === "scalar") return [{ labels: [], value: result.value }];
  throw new BadRequest(NOT_A_VECTOR);
}
