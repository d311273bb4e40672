/** Queries that the index answers without reading a line: labels, series, statistics and volumes. */
import { type MemoryReservation, unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { assignOwner } from "../../../lib/concurrency/scheduler.ts";
import { distinctStreams } from "../../../lib/labels/stream-numbers.ts";
import type { StreamId } from "../../../model/block.ts";
import type { Matcher } from "../../../model/matcher.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { Tenant } from "../../../model/tenant.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Select } from "../../../ports/log-source.ts";
import type { QueryService, SeriesRequest } from "../../../ports/query-service.ts";
import { resolveShards } from "../../../storage/store/index/shard.ts";
import { applyRangeLimits } from "../limits/admission.ts";
import { totalVolume } from "../limits/estimate.ts";
import { runWithStats } from "../response.ts";
import { createQueryScope, type ScopeDeps } from "../scope.ts";
import { digestInputs } from "./input-digests.ts";
import { computeVolume, splitRangeByDay, type VolumeRange } from "./volume.ts";

export type MetadataQueries = Pick<
  QueryService,
  "labelNames" | "labelValues" | "series" | "indexStats" | "volume"
>;

/** A series takes this much in the lists that lead to the result. Its labels are shared. */
const SERIES_SLOT_BYTES = 32;

type MetadataRequest = Omit<SeriesRequest, "groups"> & { readonly matchers?: readonly Matcher[] };

/**
 * Implements the metadata methods of `QueryService`. A request's `end` is inclusive, while the
 * index's `through` is exclusive.
 */
export function createMetadataQueries(
  deps: ScopeDeps & { readonly clock: Clock },
): MetadataQueries {
  const { clock, schema } = deps;

  /**
   * Applies the tenants' limits and builds the index request. Returns undefined if the whole range
   * is older than `max_query_lookback`.
   */
  function prepare(tenants: readonly Tenant[], request: MetadataRequest, signal: AbortSignal) {
    const scope = createQueryScope(
      tenants,
      deps,
      resolveShards(request.shards, schema, request.start),
    );
    const window = applyRangeLimits(request, scope.limits, clock.now());
    if (window === undefined) return undefined;
    const { source, tenant, limits, passPlans } = scope;
    const stats = newScanStats();
    const pacer = new Pacer(clock, signal);
    const { matchers = [] } = request;
    const select = {
      tenant,
      matchers,
      from: window.start,
      through: window.end + 1n,
      signal,
      stats,
    };
    assignOwner(signal, tenants);
    /** Runs a lookup that reserves its lists as it builds them. It may be restarted. */
    const lookUp = <T>(work: (select: Select, memory: MemoryReservation) => Promise<T>) =>
      deps.memory?.runLookup((memory) => work({ ...select, memory }, memory), signal) ??
      work(select, unlimitedMemory());
    const readVolumes = async (
      { start, end, wholeKb = false }: VolumeRange,
      sumsBy: Select["sumsBy"],
    ) => {
      await pacer.step();
      return await lookUp((select) =>
        source.volume({ ...select, from: start, through: end + 1n, wholeKb, sumsBy }),
      );
    };
    /** Reports any warnings about unreadable objects, and returns the result unchanged. */
    const reportWarnings = <T>(result: T) => {
      for (const text of stats.warnings) request.warn?.(text);
      return result;
    };
    return { source, limits, passPlans, window, stats, lookUp, readVolumes, reportWarnings };
  }

  return {
    async labelNames(tenants, request, signal) {
      const query = prepare(tenants, request, signal);
      if (query === undefined) return [];
      return query.reportWarnings(await query.lookUp((select) => query.source.labelNames(select)));
    },

    async labelValues(tenants, name, request, signal) {
      const query = prepare(tenants, request, signal);
      if (query === undefined) return [];
      const values = await query.lookUp((select) => query.source.labelValues(select, name));
      return query.reportWarnings(values);
    },

    async series(tenants, request, signal) {
      const query = prepare(tenants, request, signal);
      if (query === undefined) return [];
      const lists = await query.lookUp(async (select) => {
        const found: StreamId[][] = [];
        // Without selectors, one empty list of matchers selects every stream.
        for (const matchers of request.groups.length > 0 ? request.groups : [[]]) {
          const streams = await query.source.series({ ...select, matchers });
          select.memory?.reserve(SERIES_SLOT_BYTES * streams.length);
          found.push(streams);
        }
        return found;
      });
      // Fast path: the result of a single selector has no duplicates.
      const streams = lists.length === 1 ? lists[0]! : distinctStreams(lists);
      return query.reportWarnings(streams.map(({ labels }) => labels));
    },

    async indexStats(tenants, request, signal) {
      const query = prepare(tenants, request, signal);
      const sum = { streams: 0, chunks: 0, bytes: 0, entries: 0 };
      if (query === undefined) return sum;
      const { windows, start: from } = request;
      if (windows !== undefined) {
        // The start is not clipped, because a metric query's first window may precede the lookback.
        const scan = { from, signal, stats: query.stats };
        const context = {
          pacer: new Pacer(clock, signal),
          signal,
          listPermits: deps.memory?.listPermits,
          passPlans: query.passPlans,
        };
        const digests = await query.lookUp((select, memory) =>
          digestInputs(query.source, { ...select, ...scan }, windows, { ...context, memory }),
        );
        return { ...sum, digests };
      }
      for (const day of splitRangeByDay(query.window)) {
        const dayStats = totalVolume(await query.readVolumes(day, []));
        for (const key of ["streams", "chunks", "bytes", "entries"] as const)
          sum[key] += dayStats[key];
      }
      return query.reportWarnings(sum);
    },

    async volume(tenants, request, signal) {
      const query = prepare(tenants, request, signal);
      if (query === undefined)
        return runWithStats(clock, async () => ({ kind: "vector", samples: [] }));
      const run = () =>
        computeVolume({ ...request, ...query.window }, query.limits, query.readVolumes);
      return await runWithStats(clock, run, query.stats);
    },
  };
}
