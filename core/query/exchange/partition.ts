/** Cuts the spans of a metric query into parts of some megabytes that can be read apart: by stream, then by time. */

import type { Pacer } from "../../concurrency/pacer.ts";
import type { StreamId } from "../../model/block.ts";
import type { SourceSpan } from "../scan/scan-order.ts";
import {
  areDisjoint,
  byLow,
  cutTo,
  inWholeMs,
  type OrderedSpan,
  orderSpan,
  type ScanWindow,
  StreamTable,
} from "../scan/scan-order.ts";

const SPANS_PER_STEP = 2048;

/** Objects that a part waits for. */
const PART_SPANS = 32;
/** A span in memory takes as long to copy for a thread as so many bytes more. */
const HELD_SPAN_BYTES = 8 << 10;

/** A stream's spans, by where they begin. */
export interface SpansInOrder {
  readonly stream: StreamId;
  readonly spans: readonly OrderedSpan[];
}

/** Groups spans by stream and cuts them to the window: a frontend asks for minutes of chunks that cover hours. */
export async function groupByStream(
  spans: readonly SourceSpan[],
  window: ScanWindow,
  pacer: Pacer,
): Promise<SpansInOrder[]> {
  const bounds = inWholeMs({ low: window.from, high: window.through - 1n });
  const table = new StreamTable();
  const add = (input: SourceSpan) => {
    const span = orderSpan(input, window);
    if (span !== undefined) table.get(input.stream).spans.push(cutTo(span, bounds)[0]!);
  };
  for (let at = 0; at < spans.length; at += SPANS_PER_STEP) {
    spans.slice(at, at + SPANS_PER_STEP).forEach(add);
    await pacer.step();
  }
  for (const stream of table.streams) if (!areDisjoint(stream.spans)) stream.spans.sort(byLow);
  return table.streams;
}

/** Lines that belong together: what two spans may both hold is only told apart by whoever has both. */
export interface Piece extends SpansInOrder {
  /** Rows before the one and after the other are those of another piece. */
  readonly minTime: bigint | undefined;
  readonly maxTime: bigint | undefined;
}

/**
 * Runs of spans that overlap or touch, of each stream by itself. All chunks of a busy or replicated stream do: beyond
 * `bytesMax` a run is cut at a moment, and the spans that reach over it are in both pieces.
 */
export function* piecesOf(streams: Iterable<SpansInOrder>, bytesMax: number): Generator<Piece> {
  for (const { stream, spans: all } of streams) {
    let spans: OrderedSpan[] = [];
    let minTime: bigint | undefined;
    let [high, bytes, cutBytes] = [0n, 0, bytesMax];
    for (const next of all) {
      if (spans.length > 0 && (next.low > high || bytes >= cutBytes)) {
        const over = spans.filter((span) => span.high >= next.low);
        // A cut that has most spans fetched twice is worth nothing.
        if (3 * over.length <= spans.length) {
          const isCut = over.length > 0;
          yield { stream, spans, minTime, maxTime: isCut ? next.low - 1n : undefined };
          [spans, bytes, cutBytes] = [over, 0, bytesMax];
          minTime = isCut ? next.low : undefined;
        } else cutBytes = 1.25 * bytes + 1;
      }
      if (spans.length === 0 || next.high > high) high = next.high;
      spans.push(next);
      bytes += next.span.lineBytes ?? next.span.bytes;
    }
    if (spans.length > 0) yield { stream, spans, minTime, maxTime: undefined };
  }
}

/** Stream by stream, but the pieces that have spans of one slice together: it is held until the last of them is read. */
export function inReadingOrder(
  streams: readonly SpansInOrder[],
  bytesMax: number,
): Iterable<Piece> {
  const pieces = piecesOf(streams, bytesMax);
  if (streams.every((stream) => sliceOf(stream) < 0)) return pieces;
  return [...pieces].sort((a, b) => sliceOf(a) - sliceOf(b));
}

function sliceOf({ spans }: SpansInOrder): number {
  return spans.find(({ span }) => span.slice !== undefined)?.span.slice ?? -1;
}

export function lineBytesOf(streams: readonly SpansInOrder[]): number {
  let bytes = 0;
  for (const { spans } of streams)
    for (const { span } of spans) bytes += span.lineBytes ?? span.bytes;
  return bytes;
}

export interface Part {
  readonly pieces: readonly Piece[];
  readonly lineBytes: number;
}

export interface PartBounds {
  /** Bytes of lines of all pieces, and how many threads share them. */
  readonly bytes: number;
  readonly width: number;
  readonly bytesMax: number;
  readonly heldMax: number;
}

/** Toward the end parts get smaller, down to a quarter: no thread is left alone with a large one. */
export function* partsOf(all: Iterable<Piece>, bounds: PartBounds): Generator<Part> {
  const { width, heldMax } = bounds;
  let left = bounds.bytes;
  let pieces: Piece[] = [];
  let [lineBytes, held, fetches] = [0, 0, 0];
  for (const piece of all) {
    pieces.push(piece);
    for (const { span } of piece.spans) {
      const bytes = span.lineBytes ?? span.bytes;
      lineBytes += bytes;
      if (span.bytes > 0 && span.slice === undefined) fetches++;
      else held += bytes + HELD_SPAN_BYTES;
    }
    const fair = width === 1 ? Infinity : left / (4 * width);
    const bytesMax = Math.min(bounds.bytesMax, Math.max(fair, bounds.bytesMax / 4));
    const isSmall = lineBytes < bytesMax && held < heldMax;
    if (isSmall && fetches < PART_SPANS) continue;
    yield { pieces, lineBytes };
    left -= lineBytes;
    pieces = [];
    [lineBytes, held, fetches] = [0, 0, 0];
  }
  if (pieces.length > 0) yield { pieces, lineBytes };
}
