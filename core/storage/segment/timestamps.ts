/**
 * Converts the nanosecond timestamps of rows to the form that index segments store: a base time and
 * 32-bit offsets, in milliseconds, rounded up.
 */
import type { Block } from "../../model/block.ts";
import { msToNs, nsToMsCeil } from "../../model/time.ts";
import type { Timestamps } from "../../ports/chunk-index.ts";

/**
 * The largest offset, about 49 days. In nanoseconds this is below 2^53, so differences are exact as
 * doubles.
 */
export const MAX_SPAN_MS = 0xffffffff;

/**
 * Converts the timestamps of consecutive blocks. Returns undefined if the blocks have no rows,
 * overlap in time, or span more than `MAX_SPAN_MS`.
 */
export function blockTimestamps(allBlocks: readonly Block[]): Timestamps | undefined {
  const blocks = allBlocks.filter(({ rows }) => rows > 0);
  if (blocks.length === 0) return undefined;
  let last = blocks[0]!.times[0]!;
  const baseMs = nsToMsCeil(last);
  let count = 0;
  for (const { rows, times } of blocks) {
    if (times[0]! < last) return undefined;
    last = times[rows - 1]!;
    count += rows;
  }
  if (nsToMsCeil(last) - baseMs > MAX_SPAN_MS) return undefined;
  // Subtracting in 32-bit halves avoids a BigInt operation for each row.
  const baseLow = Number(BigInt.asUintN(32, msToNs(baseMs)));
  const baseHigh = Number(msToNs(baseMs) >> 32n);
  const offsets = new Uint32Array(count);
  let outputRow = 0;
  for (const { rows, times } of blocks) {
    const timeWords = new Int32Array(times.buffer, times.byteOffset, 2 * rows);
    for (let row = 0; row < rows; row++) {
      const ns =
        (timeWords[2 * row + 1]! - baseHigh) * 2 ** 32 + ((timeWords[2 * row]! >>> 0) - baseLow);
      offsets[outputRow++] = Math.ceil(ns / 1e6);
    }
  }
  return { baseMs, offsets };
}
