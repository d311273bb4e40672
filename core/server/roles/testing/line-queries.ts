/** Reads which lines a querier finds, through a log query or through a metric query. */

import { labelValue } from "../../../lib/labels/labels.ts";
import { assert } from "../../../model/errors.ts";
import type { Tenant } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import type { QueryRequest, QueryService } from "../../../ports/query-service.ts";
import { Form } from "../../http/form.ts";
import { DEFAULT_HTTP_SETTINGS } from "../../http/services.ts";
import { createWarningCheck } from "../../http/warnings.ts";

export interface LineQuery {
  readonly kind: "forward" | "backward" | "metric";
  readonly tenant: Tenant;
  /** A log query, whose lines each begin with a unique text that ends in ";". */
  readonly query: string;
  readonly fromMs: number;
  readonly throughMs: number;
  readonly stepMs: number;
  readonly limit?: number | undefined;
  /** The server's `frontend.strict_queries`. */
  readonly strictQueries?: boolean;
}

/**
 * Returns the unique text of each line, as often as the line was returned or counted. Rejects if
 * the query fails for a client that sends no options, and that ignores warnings.
 */
export async function queryLines(
  querier: Pick<QueryService, "prepare">,
  {
    kind,
    tenant,
    query,
    fromMs,
    throughMs,
    stepMs,
    limit = 5000,
    strictQueries = DEFAULT_HTTP_SETTINGS.strictQueries,
  }: LineQuery,
): Promise<string[]> {
  // The windows tile the range, and are aligned so that a later query can reuse them.
  const countByLine = `sum by (id) (count_over_time(${query} | pattern "<id>;<_>" [${stepMs}ms]))`;
  const request: QueryRequest = {
    kind: "range",
    query: kind === "metric" ? countByLine : query,
    start: msToNs(Math.floor(fromMs / stepMs) * stepMs),
    end: msToNs((Math.floor(throughMs / stepMs) + 1) * stepMs),
    stepMs,
    interval: 0n,
    limit,
    direction: kind === "backward" ? kind : "forward",
  };
  const { result, warnings } = await querier
    .prepare([tenant], request)
    .run(new AbortController().signal);
  createWarningCheck({ headers: new Headers() }, new Form(), { strictQueries, meter: NOOP_METER })(
    warnings,
  );
  if (result.kind === "streams")
    return result.streams.flatMap(({ entries }) =>
      entries.map(({ line }) => line.slice(0, line.indexOf(";") + 1)),
    );
  assert(result.kind === "matrix", `the result is a ${result.kind}`);
  return result.series.flatMap(({ labels, values }) => {
    const count = Array.from(values).reduce((sum, value) => sum + value, 0);
    return new Array<string>(count).fill(`${labelValue(labels, "id")};`);
  });
}
