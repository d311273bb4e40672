/**
 * The statistics of one query: what it read and how long that took. Sources update them as they
 * work, and they become the `stats` block of the response.
 */
import { findAffectedRange, parseWarning, withAffectedRange } from "./warnings.ts";
export interface ScanStats {
  /** The number of streams scanned, for `explain`. */
  streams: number;
  /** The number of chunks that the index lookup returned. */
  chunksRef: number;
  chunksDownloaded: number;
  /** Milliseconds spent waiting for chunks. */
  chunksDownloadMs: number;
  /** Lines and bytes that were read from ingester memory. */
  headLines: number;
  headBytes: number;
  /** Chunks in ingester memory that matched. */
  ingesterChunks: number;
  /** Lines and bytes of decoded blocks, and the compressed bytes they came from. */
  decompressedLines: number;
  decompressedBytes: number;
  decompressedMetadataBytes: number;
  compressedBytes: number;
  /** Stored blocks that were read, and those that the index let the query skip. */
  blocksRead: number;
  blocksSkipped: number;
  /** Chunks that came from the cache. */
  chunkCacheHits: number;
  /** Object store requests for chunks, and the bytes they returned. */
  chunkRequests: number;
  chunkRequestBytes: number;
  /** Sections of index segments that came from the cache. */
  segmentCacheHits: number;
  /** Object store requests for index segments, and the bytes they returned. */
  segmentRequests: number;
  segmentRequestBytes: number;
  /** Lines that were evaluated from index columns, without their text. */
  indexedLines: number;
  /** The reasons why text had to be read despite the index, with the number of chunks for each. */
  textReasons: Record<string, number>;
  /** Entries dropped because another copy had been seen. */
  duplicates: number;
  /** Entries left after the pipeline. */
  postFilterLines: number;
  /** A message for each damaged or missing object that was skipped, with its key and the error. */
  warnings: string[];
}

/** Warnings beyond this number are replaced by one summary. */
const MAX_WARNINGS = 1000;

/**
 * Records a warning about skipped data. Their number is bounded, and those with the same cause
 * become one that covers all their time ranges.
 */
export function addWarning(stats: Pick<ScanStats, "warnings"> | undefined, text: string): void {
  if (stats === undefined) return;
  const { warnings } = stats;
  if (warnings.length > MAX_WARNINGS) return;
  const { cause } = parseWarning(text);
  const index = warnings.findIndex(
    (other) => other.startsWith(cause) && parseWarning(other).cause === cause,
  );
  if (index >= 0)
    warnings[index] = withAffectedRange(cause, findAffectedRange([warnings[index]!, text]));
  else warnings.push(warnings.length < MAX_WARNINGS ? text : "more objects could not be read");
}

/** Records why the lines of some chunks had to be read despite the index. */
export function addTextReason({ textReasons }: ScanStats, reason: string, chunks = 1): void {
  textReasons[reason] = (textReasons[reason] ?? 0) + chunks;
}

/** Adds the statistics of a subquery. */
export function addStats(sum: ScanStats, part: ScanStats): void {
  for (const [name, count] of Object.entries(part)) {
    if (typeof count === "number") (sum as unknown as Record<string, number>)[name]! += count;
  }
  for (const [reason, chunks] of Object.entries(part.textReasons))
    addTextReason(sum, reason, chunks);
  for (const text of part.warnings) addWarning(sum, text);
}

export function newScanStats(): ScanStats {
  return {
    streams: 0,
    chunksRef: 0,
    chunksDownloaded: 0,
    chunksDownloadMs: 0,
    headLines: 0,
    headBytes: 0,
    ingesterChunks: 0,
    decompressedLines: 0,
    decompressedBytes: 0,
    decompressedMetadataBytes: 0,
    compressedBytes: 0,
    blocksRead: 0,
    blocksSkipped: 0,
    chunkCacheHits: 0,
    chunkRequests: 0,
    chunkRequestBytes: 0,
    segmentCacheHits: 0,
    segmentRequests: 0,
    segmentRequestBytes: 0,
    indexedLines: 0,
    textReasons: {},
    duplicates: 0,
    postFilterLines: 0,
    warnings: [],
  };
}
