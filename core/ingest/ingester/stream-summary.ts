/**
 * Caches the time range and size of a stream's in-memory chunks, since visiting every chunk of
 * 100,000 streams would dominate metadata queries. Code that changes the chunks must clear
 * `Stream.summary`.
 */
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Select } from "../../ports/log-source.ts";
import { roundToKb, SMALL_BYTES } from "../../storage/store/index/estimate-volume.ts";
import type { Stream, StreamSummary } from "./stream.ts";

/** The whole milliseconds inside the query range. The end is exclusive. */
export interface InnerRange {
  readonly fromMs: number;
  readonly throughMs: number;
}

export function toInnerRange({ from, through }: Select): InnerRange {
  return { fromMs: nsToMsCeil(from), throughMs: nsToMs(through) };
}

/**
 * Returns the summary if the stream has rows and all lie in the range. Otherwise the caller must
 * check each chunk.
 */
export function summaryIfWithin(
  stream: Stream,
  { fromMs, throughMs }: InnerRange,
): StreamSummary | undefined {
  stream.summary ??= summarize(stream);
  const { summary } = stream;
  return summary.fromMs >= fromMs && summary.throughMs < throughMs ? summary : undefined;
}

/** Rounds to whole KiB like the index, except for small chunks, where the error would be large. */
export function roundSizeLikeIndex(bytes: number): number {
  return bytes < SMALL_BYTES ? bytes : roundToKb(bytes) * 1024;
}

/**
 * Computes the summary. A stream without rows gets infinite bounds, so that it never lies within a
 * range.
 */
function summarize(stream: Stream): StreamSummary {
  let chunks = 0;
  let entries = 0;
  let bytes = 0;
  let first: bigint | undefined;
  let last: bigint | undefined;
  for (const { builder, flushedMs } of stream.chunks) {
    if (builder.rows === 0) continue;
    const { minTime, maxTime } = builder.bounds();
    if (first === undefined || minTime < first) first = minTime;
    if (last === undefined || maxTime > last) last = maxTime;
    // Flushed chunks count toward the time range, but not toward the size.
    if (flushedMs !== undefined) continue;
    chunks++;
    entries += builder.rows;
    bytes += roundSizeLikeIndex(builder.uncompressedSize);
  }
  const fromMs = first === undefined ? -Infinity : nsToMs(first);
  const throughMs = last === undefined ? Infinity : nsToMsCeil(last);
  return { stream, chunks, entries, bytes, fromMs, throughMs };
}
