/**
 * Predicates on the bytes of a log line, from which line filters are built. Each has two methods.
 * `test(text, start, end)` checks a single line. `mark(block, rows, marks)` checks many lines of a
 * block: `rows` holds ascending row numbers, and `marks[i]` is set to 1 if row `rows[i]` matches. A
 * mark is never cleared, so calling several predicates with one array computes their OR.
 *
 * A block keeps all its lines in one buffer, with row r at text[starts[r], ends[r]). A substring
 * search can therefore scan the buffer once and map the hits to rows, unless the block is
 * `scattered`, which means that its lines are not stored in row order.
 */

import { searchBytes } from "../../lib/bytes/search.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { Block } from "../../model/block.ts";
import { findBytes, findBytesIgnoringCase } from "./find-bytes.ts";
import type { BlockPredicate } from "./selection.ts";

export interface LinePredicate extends BlockPredicate {
  test(text: Uint8Array, start: number, end: number): boolean;
}

/** Implements `mark` by testing each unmarked row separately. */
export function markEach(
  predicate: LinePredicate,
  block: Block,
  rows: Uint32Array,
  marks: Uint8Array,
): void {
  const { text, starts, ends } = block;
  for (let index = 0; index < rows.length; index++) {
    const row = rows[index]!;
    if (marks[index] === 0 && predicate.test(text, starts[row]!, ends[row]!)) marks[index] = 1;
  }
}

/**
 * Per byte, one search over the whole buffer is about this many times faster than a search per
 * line.
 */
const SPARSE_RATIO = 16;

/**
 * Whether searching line by line is faster. That is so if the selected lines fill less than
 * 1/SPARSE_RATIO of the byte range that they span. Bytes are counted instead of rows, because the
 * buffer may hold other data between rows.
 */
export function isSparse({ starts, ends }: Block, rows: Uint32Array): boolean {
  let remaining = ends[rows[rows.length - 1]!]! - starts[rows[0]!]!;
  for (let index = 0; index < rows.length && remaining > 0; index++)
    remaining -= SPARSE_RATIO * (ends[rows[index]!]! - starts[rows[index]!]!);
  return remaining > 0;
}

/** Matches lines that contain the needle. */
export class ContainsPredicate implements LinePredicate {
  readonly needle: Uint8Array;

  constructor(needle: Uint8Array) {
    this.needle = needle;
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    return findBytes(text, this.needle, start, end) >= 0;
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    if (rows.length === 0) return;
    if (block.scattered || isSparse(block, rows)) {
      markEach(this, block, rows, marks);
      return;
    }
    this.#markHits(block, rows, marks);
  }

  #markHits({ text, starts, ends }: Block, rows: Uint32Array, marks: Uint8Array): void {
    const limit = ends[rows[rows.length - 1]!]!;
    const area = limit < text.length ? text.subarray(0, limit) : text;
    const size = this.needle.length;
    let index = 0;
    let searchOffset = starts[rows[0]!]!;
    for (;;) {
      const hit = searchBytes(area, this.needle, searchOffset);
      if (hit < 0) return;
      // Skip the rows that end before the hit does.
      while (index < rows.length && ends[rows[index]!]! < hit + size) index++;
      if (index === rows.length) return;
      const row = rows[index]!;
      // A hit that starts before this row is not wholly inside any selected line.
      if (hit < starts[row]!) {
        searchOffset = starts[row]!;
        continue;
      }
      marks[index++] = 1;
      if (index === rows.length) return;
      searchOffset = starts[rows[index]!]!;
    }
  }
}

/** Matches lines that contain the needle, ignoring ASCII case. */
export class ContainsIgnoreCasePredicate implements LinePredicate {
  readonly needle: Uint8Array;

  /** The needle is ASCII. */
  constructor(needle: string) {
    this.needle = utf8(needle.toLowerCase());
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    return findBytesIgnoringCase(text, this.needle, start, end) >= 0;
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    markEach(this, block, rows, marks);
  }
}

export class MatchAllPredicate implements LinePredicate {
  test(): boolean {
    return true;
  }

  mark(_block: Block, _rows: Uint32Array, marks: Uint8Array): void {
    marks.fill(1);
  }
}

/** Matches if any of the predicates does. */
export class AnyOfPredicate implements LinePredicate {
  readonly #predicates: readonly LinePredicate[];

  constructor(predicates: readonly LinePredicate[]) {
    this.#predicates = predicates;
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    return this.#predicates.some((predicate) => predicate.test(text, start, end));
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    for (const predicate of this.#predicates) predicate.mark(block, rows, marks);
  }
}

/**
 * Wraps a function that tests one line. `mark` calls it only for the rows that pass all the given
 * prefilters, so every matching line must pass them.
 */
export class CallbackPredicate implements LinePredicate {
  readonly #testBytes: (text: Uint8Array, start: number, end: number) => boolean;
  readonly #prefilters: readonly BlockPredicate[];

  constructor(
    testBytes: (text: Uint8Array, start: number, end: number) => boolean,
    prefilters: readonly BlockPredicate[] = [],
  ) {
    this.#testBytes = testBytes;
    this.#prefilters = prefilters;
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    return this.#testBytes(text, start, end);
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    const { text, starts, ends } = block;
    const prefilterMarks = this.#prefilters.map((predicate) => {
      const testMarks = new Uint8Array(rows.length);
      predicate.mark(block, rows, testMarks);
      return testMarks;
    });
    const [first] = prefilterMarks;
    for (let index = 0; index < rows.length; index++) {
      // Jump to the next row that passed the first prefilter.
      if (first !== undefined) index = first.indexOf(1, index);
      if (index < 0) return;
      let isCandidate = marks[index] === 0;
      for (let other = 1; other < prefilterMarks.length; other++)
        isCandidate &&= prefilterMarks[other]![index] === 1;
      const row = rows[index]!;
      if (isCandidate && this.#testBytes(text, starts[row]!, ends[row]!)) marks[index] = 1;
    }
  }
}
