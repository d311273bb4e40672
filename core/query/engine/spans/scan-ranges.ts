/**
 * Groups spans into ranges that can be read independently. Spans that overlap may hold duplicate
 * entries, so they must be read together.
 */

import type { StreamId } from "../../../model/block.ts";
import { clipSpan, estimateLineBytes, type OrderedSpan } from "./scan-order.ts";

/** A group is split only if at most one in this many spans would be on both sides. */
const MIN_SPANS_PER_CROSSING = 3;
/** A group that could not be split is tried again when it has grown by this factor. */
const SPLIT_RETRY_GROWTH = 1.25;

/** A stream's spans, sorted by start. */
export interface SpansInOrder {
  readonly stream: StreamId;
  readonly spans: readonly OrderedSpan[];
}

/** Spans that one task must read together in order to deduplicate them. */
export interface ScanRange extends SpansInOrder {
  /**
   * Inclusive bounds, set only on a side where a span was split. Rows outside them belong to
   * another range.
   */
  readonly minTime: bigint | undefined;
  readonly maxTime: bigint | undefined;
}

/** Returns the part of a span that belongs to the range, if there is one. */
export function clipToRange(span: OrderedSpan, { minTime, maxTime }: ScanRange): OrderedSpan[] {
  return clipSpan(span, { low: minTime ?? span.low, high: maxTime ?? span.high });
}

/**
 * Groups the spans of each stream that overlap or touch. In a busy or replicated stream that can be
 * all spans, so a group that exceeds the byte limit is split at a timestamp. A span that crosses
 * the split belongs to both ranges.
 */
export function* groupIntoScanRanges(
  streams: Iterable<SpansInOrder>,
  maxBytes: number,
): Generator<ScanRange> {
  for (const { stream, spans: streamSpans } of streams) {
    let spans: OrderedSpan[] = [];
    let minTime: bigint | undefined;
    let high = 0n;
    let bytes = 0;
    let splitAtBytes = maxBytes;
    for (const next of streamSpans) {
      if (spans.length > 0 && (next.low > high || bytes >= splitAtBytes)) {
        const crossing = spans.filter((span) => span.high >= next.low);
        if (spans.length >= MIN_SPANS_PER_CROSSING * crossing.length) {
          const isCut = crossing.length > 0;
          yield { stream, spans, minTime, maxTime: isCut ? next.low - 1n : undefined };
          spans = crossing;
          bytes = 0;
          splitAtBytes = maxBytes;
          minTime = isCut ? next.low : undefined;
        } else {
          splitAtBytes = SPLIT_RETRY_GROWTH * bytes + 1;
        }
      }
      if (spans.length === 0 || next.high > high) high = next.high;
      spans.push(next);
      bytes += estimateLineBytes(next.span);
    }
    if (spans.length > 0) yield { stream, spans, minTime, maxTime: undefined };
  }
}

/**
 * Returns the number of the slice (a fetch that several remote spans share) that these spans belong
 * to, or -1.
 */
export function getSliceNumber({ spans }: SpansInOrder): number {
  for (const { span } of spans)
    if (span.kind === "remote" && span.slice !== undefined) return span.slice;
  return -1;
}
