/**
 * Of the bytes of a block those rows alone that have a text, as a smaller block. A row that is passed over is not put into
 * columns, and no stage has to look at it.
 */
import { copyBytes, viewOf } from "../bytes/copy.ts";
import { Corrupt } from "../model/errors.ts";
import type { RowTail } from "./rows.ts";
import { EMPTY_TAIL, HEAD_SIZE, isUsual, lineSize, lineStart } from "./usual-row.ts";

/** The bytes of a block, and the most rows that they hold. */
export interface RowBytes {
  readonly text: Uint8Array;
  readonly rows: number;
}

export interface Sieve {
  /** Where the text is next, from an offset on; -1 for nowhere. */
  find(from: number): number;
  /** Of more rows too much would be copied. */
  readonly rowsMax: number;
  readonly tail: RowTail;
}

/** Some may have it in their time or across their end. Undefined when they are too many, or damaged: who splits them says how. */
export function siftRows(text: Uint8Array, { find, rowsMax, tail }: Sieve): RowBytes | undefined {
  const view = viewOf(text);
  const bounds: number[] = [];
  for (let hit = find(0), end = 0; hit >= 0; hit = find(end)) {
    end = passRows(view, end, hit, tail);
    if (end > text.length || bounds.length >= 2 * rowsMax) return undefined;
    bounds.push(rowStart, end);
  }
  return copyRanges(view, bounds);
}

/** The rows at these stored positions, ascending. The others are skipped without being parsed. */
export function takeRows(text: Uint8Array, positions: readonly number[], tail: RowTail): RowBytes {
  const view = viewOf(text);
  const bounds: number[] = [];
  let row = 0;
  let end = 0;
  for (const position of positions) {
    for (; row <= position && end < text.length; row++) end = passRows(view, end, end, tail);
    if (row <= position || end > text.length) throw new Corrupt(`block has no row ${position}`);
    bounds.push(rowStart, end);
  }
  return copyRanges(view, bounds);
}

function copyRanges(view: DataView, bounds: readonly number[]): RowBytes {
  let size = 0;
  for (let index = 0; index < bounds.length; index += 2)
    size += bounds[index + 1]! - bounds[index]!;
  const kept = new Uint8Array(size);
  const target = viewOf(kept);
  for (let index = 0, at = 0; index < bounds.length; index += 2) {
    copyBytes(view, bounds[index]!, bounds[index + 1]!, target, at);
    at += bounds[index + 1]! - bounds[index]!;
  }
  return { text: kept, rows: bounds.length / 2 };
}

/** Scratch: where the row begins that was passed last, and the number that was read last. */
let rowStart = 0;
let number = 0;

/** Beyond the end of every text. */
const CUT = 0x7fffffff;

/** From the start of a row to the end of that in which `hit` lies. */
function passRows(view: DataView, from: number, hit: number, tail: RowTail): number {
  const size = view.byteLength;
  const hasTail = tail !== "none";
  const isSized = tail === "sized-pairs";
  let at = from;
  let start = from;
  while (at <= hit) {
    start = at;
    at = passLine(view, at, size);
    if (isSized && at <= size - 2 && view.getUint16(at) === EMPTY_TAIL) at += 2;
    else if (hasTail) at = passPairs(view, isSized ? passNumber(view, at) : at);
  }
  rowStart = start;
  return at;
}

function passLine(view: DataView, at: number, size: number): number {
  if (at + HEAD_SIZE <= size) {
    const third = view.getInt32(at + 8, true);
    if (isUsual(view.getInt32(at, true), view.getInt32(at + 4, true), third))
      return lineStart(at, third) + lineSize(third);
  }
  const start = passNumber(view, passNumber(view, at));
  return Math.min(CUT, start + number) | 0;
}

function passPairs(view: DataView, from: number): number {
  let at = passNumber(view, from);
  const size = view.byteLength;
  if (2 * number > size - at) return CUT;
  // Each varint ends with its only byte below 0x80.
  for (let left = (2 * number) | 0; left > 0; at++) {
    if (at === size) return CUT;
    left -= 1 - (view.getUint8(at) >> 7);
  }
  return at;
}

/** A varint has ten bytes at most. */
function passNumber(view: DataView, from: number): number {
  const end = Math.min(view.byteLength, from + 10);
  number = 0;
  for (let at = from, scale = 1; at < end; scale *= 128) {
    const byte = view.getUint8(at++);
    number += (byte & 0x7f) * scale;
    if (byte < 0x80) return at;
  }
  return CUT;
}
