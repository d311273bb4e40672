/**
 * The ingester's gRPC handlers for labels, series, statistics, volumes (sizes per stream) and chunk
 * IDs.
 *
 * Some responses depend on the caller. A lokits querier gets labels and sizes only for the data in
 * memory. A Loki querier also expects those of recently uploaded chunks and, in some
 * configurations, the labels in the chunk store.
 */

import { handleUnary } from "../../../cluster/rpc/call.ts";
import { isLokitsQuerier } from "../../../cluster/rpc/call-metadata.ts";
import { QUERIER } from "../../../cluster/rpc/methods.ts";
import { computeUnroundedVolume } from "../../../ingest/ingester/exact-volume.ts";
import type { Ingester } from "../../../ingest/ingester/ingester.ts";
import { toObject } from "../../../lib/labels/labels.ts";
import { distinctStreams } from "../../../lib/labels/stream-numbers.ts";
import type { LogSource, Select } from "../../../ports/log-source.ts";
import type { RpcHandlers, ServerCallContext } from "../../../ports/rpc.ts";
import {
  buildVolumeResponse,
  indexStats,
  parseIndexRequest,
} from "../../../query/remote/index-calls.ts";
import { encodeSizes } from "../../../query/remote/volume-sums.ts";
import { inShards, resolveShards } from "../../../storage/store/index/shard.ts";
import { sumVolumes } from "../../../storage/store/merged-source.ts";
import { sortByBytes } from "../../../storage/tsdb/strings.ts";
import type { IngesterQueryDeps } from "./scope.ts";

/** The memory of a stream in a response: its objects, and the copies of its encoded labels. */
const LISTED_STREAM_BYTES = 1500;
const MAX_UNRESERVED_STREAMS = 10_000;
const MEMORY_WAIT_MS = 5000;

export function serveIngesterMetadata(
  ingester: Ingester,
  { source: inMemory, store, schema, uploaded: uploadedChunks, getStatus }: IngesterQueryDeps,
): RpcHandlers {
  // Loki's queriers notice a new index file only minutes after its upload. Until then, they expect
  // the ingester to report the uploaded chunks.
  const volumesIncludingUploaded = (select: Select) =>
    sumVolumes([computeUnroundedVolume(ingester, select), uploadedChunks?.volumes(select) ?? []]);
  /** The response is encoded in the tick in which it is built, so the reservation covers that too. */
  const withListMemory = <T>(
    streams: number,
    { signal }: ServerCallContext,
    build: () => Promise<T>,
  ) =>
    ingester.budget
      .holder("queries")
      .createReservation()
      .use(async (memory) => {
        const timeout = { clock: ingester.deps.clock, ms: MEMORY_WAIT_MS, signal };
        if (streams > MAX_UNRESERVED_STREAMS)
          await memory.reserveWhenAvailable(LISTED_STREAM_BYTES * streams, timeout);
        return await build();
      });
  return {
    ...handleUnary(QUERIER.label, async ({ name, values: wantsValues, query, ...bounds }, call) => {
      const listNamesOrValues = (logSource: LogSource, select: Select) =>
        wantsValues ? logSource.labelValues(select, name) : logSource.labelNames(select);
      const select = toSelect(query, bounds, call);
      if (isLokitsQuerier(call)) return { values: await listNamesOrValues(inMemory, select) };
      // Loki's queriers expect the labels of all in-memory streams, regardless of time.
      const found = new Set(await listNamesOrValues(inMemory, toSelect(query, ANY_TIME, call)));
      const stored = store ? await listNamesOrValues(store, select) : [];
      for (const text of stored) found.add(text);
      for (const { stream } of uploadedChunks?.volumes(select) ?? []) {
        for (const [label, value] of stream.labels) {
          if (!wantsValues) found.add(label);
          else if (label === name) found.add(value);
        }
      }
      return { values: sortByBytes([...found]) };
    }),
    ...handleUnary(QUERIER.series, async ({ groups, shards, ...bounds }, call) => {
      const sharded = inShards(inMemory, resolveShards(shards, schema, bounds.start ?? 0n));
      const selectors = groups.length === 0 ? [""] : groups;
      const found = selectors.map((selector) => sharded.series(toSelect(selector, bounds, call)));
      const streams = distinctStreams(await Promise.all(found));
      return await withListMemory(streams.length, call, async () => ({
        series: streams.map(({ labels }) => ({ labels: toObject(labels) })),
      }));
    }),
    ...handleUnary(QUERIER.detectedLabels, async ({ query, ...bounds }, call) => {
      const values = new Map<string, Set<string>>();
      for (const { labels } of await inMemory.series(toSelect(query, bounds, call))) {
        for (const [name, value] of labels)
          values.getOrInsertComputed(name, () => new Set()).add(value);
      }
      const labels = [...values].map(
        ([name, distinctValues]) => [name, { values: [...distinctValues] }] as const,
      );
      return { labels: Object.fromEntries(labels) };
    }),
    ...handleUnary(QUERIER.stats, async (request, call) => {
      const select = parseIndexRequest(request, call);
      await ingester.lines.settle();
      if (!isLokitsQuerier(call)) return indexStats(volumesIncludingUploaded(select));
      if (request.wantsSizes)
        return { sizes: encodeSizes(computeUnroundedVolume(ingester, select)) };
      // lokits queriers size their fetches by these statistics, so include in-memory chunks that
      // are already indexed.
      return indexStats(computeUnroundedVolume(ingester, select, { all: true }));
    }),
    ...handleUnary(QUERIER.volume, async (request, call) => {
      const select = parseIndexRequest(request, call);
      await ingester.lines.settle();
      const volumes = isLokitsQuerier(call)
        ? computeUnroundedVolume(ingester, select)
        : volumesIncludingUploaded(select);
      return await withListMemory(Math.min(request.limit, volumes.length), call, () =>
        buildVolumeResponse(request, select, volumes),
      );
    }),
    ...handleUnary(QUERIER.chunkIds, async ({ matchers, start, end, wantsStatus }, call) => ({
      status: wantsStatus ? getStatus?.() : undefined,
      chunkIDs: uploadedChunks?.names(toSelect(matchers, { start, end }, call)) ?? [],
    })),
  };
}

interface Bounds {
  readonly start: bigint | undefined;
  readonly end: bigint | undefined;
}

const ANY_TIME: Bounds = { start: -(2n ** 63n), end: 2n ** 63n - 1n };

function toSelect(
  matchers: string,
  { start = 0n, end = 0n }: Bounds,
  call: ServerCallContext,
): Select {
  // The zero times are placeholders. They are in milliseconds, and are replaced by exact bounds
  // below.
  const select = parseIndexRequest({ matchers, from: 0, through: 0 }, call);
  return { ...select, from: start, through: end };
}
