/**
 * Formats the query statistics for `lokits query --stats`. The output is the same as that of
 * logcli, Loki's CLI, including its typos, because scripts may parse it.
 */
import { printSpacedByteSize } from "../../../core/lib/go/byte-size.ts";
import { printGoDuration } from "../../../core/lib/go/duration.ts";
import type { QueryStatsJson, StatsByName, StoreStatsJson } from "../../client/query-result.ts";

/** Formats the statistics as aligned `key<tab>value` lines. */
export function formatStats({ summary, querier, ingester, cache }: QueryStatsJson): string[] {
  const rows: [string, string][] = [
    ["Ingester.TotalReached", formatCount(ingester["totalReached"])],
    ["Ingester.TotalChunksMatched", formatCount(ingester["totalChunksMatched"])],
    ["Ingester.TotalBatches", formatCount(ingester["totalBatches"])],
    ["Ingester.TotalLinesSent", formatCount(ingester["totalLinesSent"])],
    ...storeRows("Ingester", ingester.store),
    ...storeRows("Querier", querier.store),
  ];
  const caches = [
    ["Chunk", "chunk"],
    ["Index", "index"],
    ["StatsResult", "statsResult"],
    ["Result", "result"],
  ] as const;
  for (const [title, name] of caches) rows.push(...cacheRows(title, cache[name] ?? {}));
  rows.push(
    ["Summary.BytesProcessedPerSecond", formatBytes(summary["bytesProcessedPerSecond"])],
    ["Summary.LinesProcessedPerSecond", formatCount(summary["linesProcessedPerSecond"])],
    ["Summary.TotalBytesProcessed", formatBytes(summary["totalBytesProcessed"])],
    ["Summary.TotalLinesProcessed", formatCount(summary["totalLinesProcessed"])],
    ["Summary.PostFilterLines", formatCount(summary["totalPostFilterLines"])],
    ["Summary.ExecTime", formatSeconds(summary["execTime"])],
    ["Summary.QueueTime", formatSeconds(summary["queueTime"])],
  );
  const width = Math.max(...rows.map(([key]) => key.length));
  return rows.map(([key, value]) => `${key.padEnd(width)} \t ${value}`);
}

function storeRows(title: string, store: StoreStatsJson): [string, string][] {
  const { chunk } = store;
  return [
    [`${title}.TotalChunksRef`, formatCount(store.totalChunksRef)],
    [`${title}.TotalChunksDownloaded`, formatCount(store.totalChunksDownloaded)],
    [`${title}.ChunksDownloadTime`, formatNanos(store.chunksDownloadTime)],
    [`${title}.HeadChunkBytes`, formatBytes(chunk["headChunkBytes"])],
    [`${title}.HeadChunkLines`, formatCount(chunk["headChunkLines"])],
    [`${title}.DecompressedBytes`, formatBytes(chunk["decompressedBytes"])],
    [`${title}.DecompressedLines`, formatCount(chunk["decompressedLines"])],
    [`${title}.PostFilterLInes`, formatCount(chunk["postFilterLines"])],
    [`${title}.CompressedBytes`, formatBytes(chunk["compressedBytes"])],
    [`${title}.TotalDuplicates`, formatCount(chunk["totalDuplicates"])],
  ];
}

function cacheRows(title: string, cache: StatsByName): [string, string][] {
  /** logcli prints the download time of the StatsResult cache under the name "Result". */
  const downloadTimeTitle = title === "StatsResult" ? "Result" : title;
  return [
    [`Cache.${title}.Requests`, formatCount(cache["requests"])],
    [`Cache.${title}.EntriesRequested`, formatCount(cache["entriesRequested"])],
    [`Cache.${title}.EntriesFound`, formatCount(cache["entriesFound"])],
    [`Cache.${title}.EntriesStored`, formatCount(cache["entriesStored"])],
    [`Cache.${title}.BytesSent`, formatBytes(cache["bytesSent"])],
    [`Cache.${title}.BytesReceived`, formatBytes(cache["bytesReceived"])],
    [`Cache.${downloadTimeTitle}.DownloadTime`, formatNanos(cache["downloadTime"])],
  ];
}

function formatCount(value = 0): string {
  return String(value);
}

function formatSeconds(value = 0): string {
  return formatNanos(value * 1e9);
}

function formatNanos(ns = 0): string {
  return printGoDuration(BigInt(Math.round(ns)));
}

function formatBytes(value = 0): string {
  return printSpacedByteSize(value);
}
