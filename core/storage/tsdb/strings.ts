/**
 * Decodes, sorts and merges the strings of an index file. If a region of the file has one byte per
 * character, as is usual for labels, it is decoded once and then sliced. That is ten times faster
 * than a TextDecoder call per string.
 */

import { compareText, fromUtf8 } from "../../lib/bytes/text.ts";
import type { ByteWindow } from "../../lib/spill/byte-window.ts";

export const SURROGATES = /[\ud800-\udfff]/;

/** The heap size of a string slice, which shares its parent's characters. */
export const SLICE_BYTES = 32;

/** A byte range of an index file from which many strings are read. */
export class TextRegion {
  readonly #window: ByteWindow;
  readonly #start: number;
  readonly #end: number;
  /**
   * The decoded region if it has one character per byte, "" if not, and undefined before first use.
   */
  #decoded: string | undefined;

  constructor(window: ByteWindow, start: number, end: number) {
    this.#window = window;
    this.#start = start;
    this.#end = end;
  }

  /** The memory used by the decoded text. */
  get heldBytes(): number {
    return this.#decoded?.length ?? 0;
  }

  /** Returns the text whose length prefix is at `offset`, inside the region. */
  textAt(offset: number): string {
    const window = this.#window;
    this.#decoded ??= this.#decode();
    const size = window.uvarintAt(offset);
    const from = window.position;
    if (this.#decoded === "") return window.seek(from, size).text(size);
    // `| 0` keeps the offsets integers. The JIT does not optimize the call once it has seen
    // doubles.
    return this.#decoded.slice((from - this.#start) | 0, (from + size - this.#start) | 0);
  }

  /**
   * Decodes the region, or returns "" if it is on disk or byte offsets would not be string offsets.
   * Every multi-byte character makes the string shorter than the region, so comparing lengths is enough.
   */
  #decode(): string {
    const { source } = this.#window;
    if (!(source instanceof Uint8Array)) return "";
    const text = fromUtf8(source, this.#start, this.#end);
    return text.length === this.#end - this.#start ? text : "";
  }
}

/** Sorts texts by their bytes, in place. */
export function sortByBytes(texts: string[]): string[] {
  // Without surrogates, UTF-16 order equals byte order, and the native sort is fastest.
  return texts.some((text) => SURROGATES.test(text)) ? texts.sort(compareText) : texts.sort();
}

/** Merges sorted lists and removes duplicates. */
export function mergeSortedStrings(lists: readonly string[][]): string[] {
  const nonEmpty = lists.filter((list) => list.length > 0);
  // Fast path: a single list is already sorted and distinct.
  if (nonEmpty.length <= 1) return nonEmpty[0] ?? [];
  // Files from other writers may order their values differently.
  if (!nonEmpty.every(isAscending)) return sortByBytes([...new Set(nonEmpty.flat())]);
  return nonEmpty.sort((a, b) => a.length - b.length).reduce(merge);
}

function isAscending(texts: readonly string[]): boolean {
  for (let index = 1; index < texts.length; index++) {
    if (compareText(texts[index - 1]!, texts[index]!) >= 0) return false;
  }
  return true;
}

function merge(a: readonly string[], b: readonly string[]): string[] {
  const merged: string[] = [];
  let indexA = 0;
  let indexB = 0;
  while (indexA < a.length && indexB < b.length) {
    const order = compareText(a[indexA]!, b[indexB]!);
    merged.push(order <= 0 ? a[indexA]! : b[indexB]!);
    if (order <= 0) indexA++;
    if (order >= 0) indexB++;
  }
  while (indexA < a.length) merged.push(a[indexA++]!);
  while (indexB < b.length) merged.push(b[indexB++]!);
  return merged;
}
