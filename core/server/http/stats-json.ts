/**
 * Encodes the `stats` object of a query response, with the keys and key order of Loki 2.9.1. Reads
 * of head blocks (lines not yet compressed) are reported under `ingester`, and reads of compressed
 * blocks under `querier`. Counters that lokits does not track are 0.
 */
import { toGoJson } from "../../lib/go/json-text.ts";
import type { QueryStats } from "../../ports/query-service.ts";

/**
 * `entries` counts the result's lines or samples. `blocks` and `warnings` are lokits extensions;
 * they come last and are omitted when empty.
 */
export function encodeQueryStats(
  stats: QueryStats,
  entries: number,
  warnings: readonly string[] = [],
): string {
  const { scan } = stats;
  const bytes = scan.headBytes + scan.decompressedBytes;
  const lines = scan.headLines + scan.decompressedLines + scan.indexedLines;
  const execSeconds = stats.execMs / 1000;
  const perSecond = (total: number) => (execSeconds > 0 ? Math.trunc(total / execSeconds) : 0);
  const summary = {
    bytesProcessedPerSecond: perSecond(bytes),
    linesProcessedPerSecond: perSecond(lines),
    totalBytesProcessed: bytes,
    totalLinesProcessed: lines,
    execTime: execSeconds,
    queueTime: stats.queueMs / 1000,
    subqueries: stats.subqueries,
    totalEntriesReturned: entries,
    splits: stats.splits,
    shards: stats.shards,
    totalPostFilterLines: scan.postFilterLines,
    totalStructuredMetadataBytesProcessed: scan.decompressedMetadataBytes,
  };
  const ingester = {
    totalReached: scan.ingesterChunks > 0 ? 1 : 0,
    totalChunksMatched: scan.ingesterChunks,
    totalBatches: 0,
    totalLinesSent: 0,
    store: describeStore({ headBytes: scan.headBytes, headLines: scan.headLines }),
  };
  // The request counters count reads from the object store, which are the cache misses. The cache of
  // lokits' index segments is reported under Loki's `index` key.
  const cache = {
    chunk: describeCache(scan.chunkCacheHits, scan.chunkRequests),
    index: describeCache(scan.segmentCacheHits, scan.segmentRequests),
    result: describeCache(0, 0),
    statsResult: describeCache(0, 0),
  };
  const blocks = { read: scan.blocksRead, skipped: scan.blocksSkipped };
  return toGoJson({
    summary,
    querier: { store: describeStore({ ...scan, headBytes: 0, headLines: 0 }) },
    ingester,
    cache,
    blocks: blocks.read + blocks.skipped > 0 ? blocks : undefined,
    warnings: warnings.length > 0 ? warnings : undefined,
  });
}

function describeCache(hits: number, misses: number): object {
  return {
    entriesFound: hits,
    entriesRequested: hits + misses,
    entriesStored: 0,
    bytesReceived: 0,
    bytesSent: 0,
    requests: hits + misses,
    downloadTime: 0,
  };
}

function describeStore(scan: Partial<QueryStats["scan"]>): object {
  return {
    totalChunksRef: scan.chunksRef ?? 0,
    totalChunksDownloaded: scan.chunksDownloaded ?? 0,
    chunksDownloadTime: Math.round((scan.chunksDownloadMs ?? 0) * 1e6),
    chunk: {
      headChunkBytes: scan.headBytes ?? 0,
      headChunkLines: scan.headLines ?? 0,
      decompressedBytes: scan.decompressedBytes ?? 0,
      decompressedLines: scan.decompressedLines ?? 0,
      compressedBytes: scan.compressedBytes ?? 0,
      totalDuplicates: scan.duplicates ?? 0,
      postFilterLines: scan.postFilterLines ?? 0,
      headChunkStructuredMetadataBytes: 0,
      decompressedStructuredMetadataBytes: scan.decompressedMetadataBytes ?? 0,
    },
  };
}
