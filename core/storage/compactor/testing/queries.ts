/** Queries the bucket of a test environment, as a separate server does. */

import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { assert } from "../../../model/errors.ts";
import { DAY_MS } from "../../../model/schema.ts";
import { literalTenant } from "../../../model/tenant.ts";
import { msToNs } from "../../../model/time.ts";
import type { QueryService } from "../../../ports/query-service.ts";
import { Querier } from "../../../query/engine/querier.ts";
import { type CompactorTestEnv, DAY_0 } from "./test-env.ts";

export function newQuerier(env: CompactorTestEnv): Querier {
  const limits = { forTenant: () => DEFAULT_LIMITS };
  return new Querier({
    sources: [env.openSource()],
    limits,
    clock: env.clock,
  });
}

/** Runs a log query and a count query over all streams, and returns both results. */
export async function runQueries(
  querier: QueryService,
  fromMs = DAY_0,
  throughMs = DAY_0 + 2 * DAY_MS,
): Promise<unknown[]> {
  const results: unknown[] = [];
  for (const query of ['{app=~".+"}', 'sum(count_over_time({app=~".+"}[1d]))']) {
    const { result, warnings } = await querier
      .prepare([literalTenant("t")], {
        kind: "range",
        query,
        start: msToNs(fromMs),
        end: msToNs(throughMs),
        stepMs: DAY_MS,
        interval: 0n,
        limit: 5000,
        direction: "forward",
      })
      .run(new AbortController().signal);
    assert(warnings.length === 0, warnings.join("; "));
    results.push(result);
  }
  return results;
}
