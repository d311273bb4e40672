/**
 * Spares small queries the frontend's size estimate, which costs as many calls as the query itself.
 * A query is first sent with a limit on the bytes that it lists. A querier refuses it past that limit
 * before reading any line, and its selectors are then remembered as large.
 */

import { Memo } from "../../lib/cache/cache.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { BadRequest } from "../../model/errors.ts";
import { FAST_PATHS } from "../../model/fast-paths.ts";
import { msToNs, nsToMs } from "../../model/time.ts";
import type { QueryOutput, QueryRequest } from "../../ports/query-service.ts";
import { listScans } from "../engine/limits/estimate.ts";
import { makePlan } from "../engine/plan/plan.ts";
import { NotSmall, type QuerierApi, type RequestContext } from "./querier-api.ts";
import { type FrontendQuery, readsBoltIndex } from "./sharding.ts";

const LARGE_FOR_MS = 10 * 60_000;
const MAX_REMEMBERED = 1000;
const MAX_KEY_CHARS = 1000;

interface RunOptions {
  readonly api: QuerierApi;
  readonly context: RequestContext;
  /** Runs a query in splits and shards. */
  readonly runInParts: (query: FrontendQuery) => Promise<QueryOutput>;
}

export class SmallQueries {
  readonly #large = new Memo<{ untilMs: number }>(MAX_REMEMBERED);

  /** Returns undefined if the query must be run with an estimate. */
  async tryRun(
    query: FrontendQuery,
    request: QueryRequest,
    { api, context, runInParts }: RunOptions,
  ): Promise<QueryOutput | undefined> {
    const { params, clock } = query;
    const { isEnabled, thresholds } = FAST_PATHS.smallQueries;
    // Half a shard is what one request covers after an estimate too.
    const maxBytes = Math.floor(thresholds.shardFraction * params.limits.shardBytes);
    // `interval` sampling starts anew in each split.
    if (!isEnabled || maxBytes <= 0 || params.interval > 0n) return undefined;
    const plan = makePlan(query.expr, params);
    const scans = listScans(plan);
    const lengthMs = Math.max(0, ...scans.map(({ from, through }) => nsToMs(through - from)));
    if (scans.length === 0 || lengthMs > thresholds.maxRangeMs) return undefined;
    // A boltdb-shipper index has no chunk sizes.
    if (readsBoltIndex(plan, query.schema)) return undefined;
    const selectors = scans.map(({ matchers }) => printMatchers(matchers));
    const key = `${Math.round(Math.log2(1 + lengthMs))} ${context.tenants} ${selectors}`;
    const large = this.#large.get(key.slice(0, MAX_KEY_CHARS), () => ({ untilMs: -Infinity }));
    if (clock.ticksMs() < large.untilMs) return undefined;

    // Recent lines change with each push, and the ingesters cache their own partial results.
    const isRecent = params.start >= clock.now() - msToNs(thresholds.recentMs);
    const isWhole = request.encoding !== undefined && (isRecent || request.kind === "instant");
    // Over many streams, the parts of a query cost several times as much as the whole.
    if (isWhole) await api.detectQuerier(context);
    if (!api.honorsMaxBytes) return undefined;
    const send: FrontendQuery["send"] = (part, context) =>
      query.send({ ...part, maxBytes }, context);
    try {
      const output = await (isWhole
        ? query.relay({ ...request, maxBytes }, context)
        : runInParts({ ...query, send, isSmall: true, totalBytes: async () => 0 }));
      FAST_PATHS.smallQueries.uses++;
      return output;
    } catch (error) {
      if (error instanceof NotSmall) large.untilMs = clock.ticksMs() + LARGE_FOR_MS;
      // The whole range may exceed a limit that was sized for a single split.
      else if (!(isWhole && request.kind === "range" && isRefusal(error))) throw error;
      return undefined;
    }
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof BadRequest && error.status !== 429;
}
