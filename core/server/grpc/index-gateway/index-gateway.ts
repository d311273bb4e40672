/**
 * The gRPC service of the index gateway: the component that reads the stored index on behalf of
 * queriers, so that they need not download it. Given label matchers and a time range, it returns
 * the matching streams' chunk references, labels or estimated sizes.
 */

import { handleServerStream, handleUnary } from "../../../cluster/rpc/call.ts";
import { LISTING_GENERATION_KEY } from "../../../cluster/rpc/call-metadata.ts";
import { INDEX_GATEWAY, type Method } from "../../../cluster/rpc/methods.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { parseQuery } from "../../../logql/syntax/parse.ts";
import { collectSelectors } from "../../../logql/syntax/visit.ts";
import { TooManyStreams, Unavailable } from "../../../model/errors.ts";
import { METRIC_NAME } from "../../../model/labels.ts";
import type { Schema } from "../../../model/schema.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { LogSource, Select, StreamVolume } from "../../../ports/log-source.ts";
import { storedChunks } from "../../../ports/log-source.ts";
import type { RpcHandlers } from "../../../ports/rpc.ts";
import type { IndexRequest } from "../../../query/remote/index-calls.ts";
import {
  buildVolumeResponse,
  indexStats,
  parseIndexRequest,
} from "../../../query/remote/index-calls.ts";
import { encodeStreamChunks } from "../../../query/remote/stream-chunks.ts";
import { encodeSizes } from "../../../query/remote/volume-sums.ts";
import { overlapFraction } from "../../../storage/store/index/estimate-volume.ts";
import { inShards, resolveShards } from "../../../storage/store/index/shard.ts";
import type { IndexedSeries } from "../../../storage/tsdb/series-cache.ts";

/**
 * The pseudo-label by which a querier asks for one shard: a subset of the streams, chosen by hash.
 */
const SHARD_LABEL = "__cortex_shard__";
const FINGERPRINT_SPACE_END = 2n ** 64n;
const MAX_SEEN_GENERATIONS = 4096;
const ALL_TIME = { from: 0, through: Number.MAX_SAFE_INTEGER };

/**
 * Returns the gateway's handlers. `schema` determines how shards are computed, which differs
 * between index types.
 */
export function serveIndex(
  index: LogSource,
  expireListings: () => void,
  schema?: Schema,
): RpcHandlers {
  const seenGenerations = new Set<string>();
  /** Creates a unary handler whose `respond` sees only the requested shards of the index. */
  const handleIndexRequest = <Request extends IndexRequest, Response>(
    method: Method<Request, unknown, unknown, Response>,
    respond: (source: LogSource, select: Select, request: Request) => Promise<NoInfer<Response>>,
  ) =>
    handleUnary(method, async (request, call) => {
      const generation = call.metadata[LISTING_GENERATION_KEY];
      if (generation !== undefined && !seenGenerations.has(generation)) {
        if (seenGenerations.size >= MAX_SEEN_GENERATIONS) seenGenerations.clear();
        seenGenerations.add(generation);
        expireListings();
      }
      const select = parseIndexRequest(request, call);
      const shards = select.matchers
        .filter(({ name }) => name === SHARD_LABEL)
        .map(({ value }) => value);
      const matchers = select.matchers.filter(
        ({ name }) => name !== SHARD_LABEL && name !== METRIC_NAME,
      );
      const source = inShards(index, resolveShards(shards, schema, select.from));
      if (generation === undefined) return await respond(source, { ...select, matchers }, request);
      // A response cannot carry warnings. After an error, the querier reads the index itself.
      const stats = newScanStats();
      const response = await respond(source, { ...select, matchers, stats }, request);
      if (stats.warnings.length > 0) throw new Unavailable(stats.warnings[0]!);
      return response;
    });
  return {
    ...handleIndexRequest(INDEX_GATEWAY.chunkRefs, async (source, select, request) => {
      // `byStream` is a lokits extension. Loki's queriers get one flat list of chunk references.
      if (request.byStream?.totals) {
        const volumes = await estimateStreamSizes(source, select, request);
        const streams = volumes.map((volume) => ({
          ...volume,
          labels: printLabels(volume.stream.labels),
        }));
        return { volumes: { streams } };
      }
      if (!request.byStream)
        return toChunkRefsResponse(await listStoredChunks(source, select), select);
      try {
        const { pass, minTableStreams } = request.byStream;
        const series = await listStoredChunks(source, { ...select, pass });
        return { streams: encodeStreamChunks(series, minTableStreams) };
      } catch (error) {
        if (!(error instanceof TooManyStreams)) throw error;
        return { streams: { tooManyStreams: error.streams } };
      }
    }),
    ...handleIndexRequest(INDEX_GATEWAY.series, async (source, select) => ({
      series: (await source.series(select)).map(({ labels }) => ({
        labels: labels.map(([name, value]) => ({ name, value })),
      })),
    })),
    ...handleIndexRequest(INDEX_GATEWAY.labelNames, async (source, select) => ({
      values: await source.labelNames(select),
    })),
    ...handleIndexRequest(INDEX_GATEWAY.labelValues, async (source, select, { labelName }) => ({
      values: await source.labelValues(select, labelName),
    })),
    ...handleIndexRequest(INDEX_GATEWAY.stats, async (source, select, request) => {
      const volumes = await estimateStreamSizes(source, select, request);
      return request.wantsSizes ? { sizes: encodeSizes(volumes) } : indexStats(volumes);
    }),
    ...handleIndexRequest(INDEX_GATEWAY.volume, async (source, select, request) =>
      buildVolumeResponse(request, select, await estimateStreamSizes(source, select, request)),
    ),
    ...handleServerStream(INDEX_GATEWAY.shards, async function* (request, call) {
      const [matchers = []] = collectSelectors(parseQuery(request.query));
      const select = { ...parseIndexRequest({ ...request, matchers: "" }, call), matchers };
      // Count each chunk's full size even if it only partly overlaps the range, because chunks are
      // fetched whole.
      const volumes = await estimateStreamSizes(index, select, ALL_TIME);
      yield { shards: splitIntoShards(volumes, request.targetBytesPerShard), statistics: {} };
    }),
  };
}

function toChunkRefsResponse(series: readonly IndexedSeries[], { tenant }: Select) {
  const refs = series.flatMap(({ stream: { fingerprint }, chunks }) =>
    chunks.map(({ fromMs, throughMs, checksum }) => {
      return { fingerprint, userId: tenant, from: fromMs, through: throughMs, checksum };
    }),
  );
  const totalChunks = refs.length;
  const stats = { totalChunks, postFilterChunks: totalChunks, totalStreams: series.length };
  return { refs, stats };
}

async function listStoredChunks(source: LogSource, select: Select): Promise<IndexedSeries[]> {
  return (await source.streams(select)).map(({ stream, spans }) => ({
    stream,
    chunks: storedChunks(spans).map(({ ref }) => ref),
  }));
}

/**
 * Estimates each stream's size in the time range. As in Loki, each chunk is prorated by its overlap
 * with the range and rounded down to whole KiB.
 */
async function estimateStreamSizes(
  source: LogSource,
  select: Select,
  { from, through }: typeof ALL_TIME,
) {
  const series = await listStoredChunks(source, { ...select, uploadedOnly: true });
  return series.map(({ stream, chunks }) => {
    const volume = { stream, chunks: chunks.length, entries: 0, bytes: 0 };
    for (const ref of chunks) {
      const share = overlapFraction(ref, from, through);
      volume.entries += Math.floor(ref.entries * share);
      volume.bytes += Math.floor(ref.kb * share) * 1024;
    }
    return volume;
  });
}

/** Splits the whole fingerprint space into inclusive ranges that each hold about `targetBytes`. */
function splitIntoShards(volumes: StreamVolume[], targetBytes: number) {
  const shards = [{ min: 0n, bytes: 0, volumes: [] as StreamVolume[] }];
  volumes.sort((a, b) => Number(a.stream.fingerprint - b.stream.fingerprint));
  for (const volume of volumes) {
    let shard = shards.at(-1)!;
    // Start a new shard if adding this stream would move the current shard's size further from the
    // target.
    const excess = shard.bytes - targetBytes;
    if (shard.volumes.length > 0 && Math.abs(excess + volume.bytes) > Math.abs(excess)) {
      shard = { min: volume.stream.fingerprint, bytes: 0, volumes: [] };
      shards.push(shard);
    }
    shard.volumes.push(volume);
    shard.bytes += volume.bytes;
  }
  return shards.map(({ min, volumes }, index) => ({
    bounds: { min, max: (shards[index + 1]?.min ?? FINGERPRINT_SPACE_END) - 1n },
    stats: indexStats(volumes),
  }));
}
