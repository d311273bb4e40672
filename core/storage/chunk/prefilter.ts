/**
 * Extracts rows from a decompressed block without decoding the others: either the rows that contain
 * a search string, or those at given positions. An encoded row is a varint timestamp, a varint
 * length, the line and its metadata, whose encoding `tail` names. The result has the same encoding
 * as the input.
 */
import { copyBytes, toDataView } from "../../lib/bytes/copy.ts";
import { Corrupt } from "../../model/errors.ts";
import type { RowTail } from "./decode-rows.ts";

/** Encoded rows, with an upper bound on their number. */
export interface RowBytes {
  readonly text: Uint8Array;
  readonly rows: number;
}

export interface RowPrefilter {
  /** Returns the offset of the next match, or -1. */
  find(from: number): number;
  /**
   * The prefilter gives up above this many matching rows, because copying them would cost too much.
   */
  readonly maxRows: number;
  readonly tail: RowTail;
}

/**
 * Copies the rows in which `find` reports a match. The result may include false positives that
 * match in a timestamp or across rows. Returns undefined if there are too many matches or the input
 * is corrupt; the caller then decodes the whole block.
 */
export function prefilterRows(
  text: Uint8Array,
  { find, maxRows, tail }: RowPrefilter,
): RowBytes | undefined {
  const bounds: number[] = [];
  for (let matchOffset = find(0), end = 0; matchOffset >= 0; matchOffset = find(end)) {
    let start = end;
    // Advances to the row that contains the match.
    while (end <= matchOffset) {
      start = end;
      end = findRowEnd(text, start, tail);
    }
    if (end > text.length || bounds.length >= 2 * maxRows) return undefined;
    bounds.push(start, end);
  }
  return { text: copyRanges(toDataView(text), bounds), rows: bounds.length / 2 };
}

/**
 * Copies the rows at the given ascending positions. Other rows are skipped without being decoded.
 */
export function takeRows(text: Uint8Array, positions: readonly number[], tail: RowTail): RowBytes {
  const bounds: number[] = [];
  let row = 0;
  let end = 0;
  for (const position of positions) {
    let start = end;
    for (; row <= position && end < text.length; row++) {
      start = end;
      end = findRowEnd(text, start, tail);
    }
    if (row <= position || end > text.length) throw new Corrupt(`block has no row ${position}`);
    // Consecutive rows are copied at once, which is much faster.
    if (bounds.at(-1) === start) bounds[bounds.length - 1] = end;
    else bounds.push(start, end);
  }
  return { text: copyRanges(toDataView(text), bounds), rows: positions.length };
}

/** Concatenates the ranges whose alternating start and end offsets are in `bounds`. */
function copyRanges(view: DataView, bounds: readonly number[]): Uint8Array {
  let size = 0;
  for (let index = 0; index < bounds.length; index += 2)
    size += bounds[index + 1]! - bounds[index]!;
  const kept = new Uint8Array(size);
  const target = toDataView(kept);
  for (let index = 0, offset = 0; index < bounds.length; index += 2) {
    copyBytes(view, bounds[index]!, bounds[index + 1]!, target, offset);
    offset += bounds[index + 1]! - bounds[index]!;
  }
  return kept;
}

/** Where the row that starts at `start` ends. Past the end of the text if the row is truncated. */
function findRowEnd(text: Uint8Array, start: number, tail: RowTail): number {
  const lengthOffset = skipVarints(text, start, 1);
  const lineEnd = skipVarints(text, lengthOffset, 1) + readCount(text, lengthOffset);
  if (tail === "none") return lineEnd;
  const pairCountOffset = skipVarints(text, lineEnd, tail === "sized-pairs" ? 1 : 0);
  return skipVarints(text, pairCountOffset, 1 + 2 * readCount(text, pairCountOffset));
}

/**
 * Returns the offset after `count` varints, which lies past the end of `text` if they are
 * truncated. A byte below 0x80 ends a varint, and only such a byte decrements `count`.
 */
function skipVarints(text: Uint8Array, start: number, count: number): number {
  let offset = start;
  for (; count > 0 && offset < text.length; offset++) count += (text[offset]! >> 7) - 1;
  return offset + count;
}

/**
 * Reads a varint with 32-bit arithmetic. If it overflows or is truncated, returns `text.length` so
 * that the caller's bounds check fails.
 */
function readCount(text: Uint8Array, start: number): number {
  for (let offset = start, shift = 0, value = 0; offset < text.length; offset++, shift += 7) {
    const bits = text[offset]! & 0x7f;
    // The shifted bits would reach the sign bit or go beyond it.
    const overflows = bits !== 0 && shift >= Math.clz32(bits);
    if (overflows) break;
    value |= bits << shift;
    if (text[offset]! < 0x80) return value;
  }
  return text.length;
}
