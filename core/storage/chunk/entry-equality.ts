/**
 * Entry equality for all deduplication: the same timestamp, line and structured metadata, in any
 * pair order.
 */
import { compareTimes } from "../../lib/bytes/timestamp-lanes.ts";
import type { MetadataColumn } from "../../model/block.ts";

export interface Lines {
  readonly text: Uint8Array;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
}

export interface TimedLines extends Lines {
  /** The times by their 32-bit halves. */
  readonly lanes: Uint32Array;
}

/** Pairs of one entry: `symbols[pairs[at]]` = `symbols[pairs[at + 1]]`, from `start` up to `end`. */
export interface Pairs {
  readonly symbols: readonly string[];
  readonly pairs: Uint32Array;
  readonly start: number;
  readonly end: number;
}

/** The part of the rule that needs no metadata. */
export function sameTimeAndLine(rows: TimedLines, a: number, b: number): boolean {
  return compareTimes(rows.lanes, a, rows.lanes, b) === 0 && sameLine(rows, a, rows, b);
}

export function sameLine(left: Lines, a: number, right: Lines, b: number): boolean {
  const end = left.ends[a]!;
  let at = left.starts[a]!;
  let other = right.starts[b]!;
  if (end - at !== right.ends[b]! - other) return false;
  while (at < end) if (left.text[at++] !== right.text[other++]) return false;
  return true;
}

export function samePairs(left: Pairs, right: Pairs): boolean {
  const size = left.end - left.start;
  if (right.end - right.start !== size) return false;
  for (let at = 0; at < size; at++) {
    // Most often clients keep to one order.
    if (textAt(left, at) !== textAt(right, at))
      return isSubset(left, right) && isSubset(right, left);
  }
  return true;
}

/** The pairs of a row; of a block without metadata none. */
export function getRowPairs(metadata: MetadataColumn | undefined, row: number): Pairs {
  if (metadata === undefined) return NO_PAIRS;
  const { symbols, pairs, firsts } = metadata;
  return { symbols, pairs, start: 2 * firsts[row]!, end: 2 * firsts[row + 1]! };
}

/** Returns alternating names and values. */
export function pairsToStrings(pairs: Pairs): readonly string[] {
  // Avoids subarray(): the first view of a small array allocates a buffer, which lengthens GC
  // pauses.
  const texts: string[] = [];
  for (let at = 0; at < pairs.end - pairs.start; at++) texts.push(textAt(pairs, at));
  return texts;
}

export function pairsFromStrings(texts: readonly string[]): Pairs {
  return { symbols: texts, pairs: Uint32Array.from(texts.keys()), start: 0, end: texts.length };
}

export const NO_PAIRS: Pairs = { symbols: [], pairs: new Uint32Array(0), start: 0, end: 0 };

/** An order-independent hash. Equal strings must have equal indexes. */
export function hashPairs(pairs: Uint32Array, start: number, end: number): number {
  let hash = 0;
  for (let at = start; at < end; at += 2) {
    const pair = Math.imul(pairs[at]!, 0x9e3779b1) ^ Math.imul(pairs[at + 1]! + 1, 0x85ebca77);
    hash = (hash + Math.imul(pair ^ (pair >>> 15), 0xc2b2ae3d)) | 0;
  }
  return hash;
}

/** An index past the table reads as "". */
function textAt({ symbols, pairs, start }: Pairs, at: number): string {
  return symbols[pairs[start + at]!] ?? "";
}

/** Whether each pair of one is somewhere in the other. */
function isSubset(some: Pairs, all: Pairs): boolean {
  for (let at = 0; at < some.end - some.start; at += 2) {
    const name = textAt(some, at);
    const value = textAt(some, at + 1);
    let other = 0;
    const end = all.end - all.start;
    while (other < end && (textAt(all, other) !== name || textAt(all, other + 1) !== value)) {
      other += 2;
    }
    if (other === end) return false;
  }
  return true;
}
