/**
 * Predicates on the bytes of a line, applicable to one line or a whole block. A block is searched
 * once, from its first to its last selected line, and hits are mapped to lines.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import type { Block } from "../../model/block.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import { findBytes, findFolded } from "./find-bytes.ts";
import type { BlockTest } from "./selection.ts";

export interface LineTest extends BlockTest {
  test(text: Uint8Array, start: number, end: number): boolean;
}

/** Tests line by line, for sparse selections and predicates without a block search. */
export function markEach(test: LineTest, block: Block, rows: Uint32Array, marks: Uint8Array): void {
  const { text, starts, ends } = block;
  for (let index = 0; index < rows.length; index++) {
    const row = rows[index]!;
    if (marks[index] === 0 && test.test(text, starts[row]!, ends[row]!)) marks[index] = 1;
  }
}

/** Block search covers rows about sixteen times faster than line-by-line search. */
const SPARSE_RATIO = 16;

/** Compares bytes, because a block of a file may have other lines between its rows. */
function isSparse({ starts, ends }: Block, rows: Uint32Array): boolean {
  let remaining = ends[rows[rows.length - 1]!]! - starts[rows[0]!]!;
  for (let index = 0; index < rows.length && remaining > 0; index++)
    remaining -= SPARSE_RATIO * (ends[rows[index]!]! - starts[rows[index]!]!);
  return remaining > 0;
}

/** Matches lines that contain the needle. */
export class ContainsTest implements LineTest {
  readonly #search: ByteSearch;
  readonly needle: Uint8Array;

  constructor(search: ByteSearch, needle: Uint8Array) {
    this.#search = search;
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
    let at = starts[rows[0]!]!;
    for (;;) {
      const hit = this.#search.indexOf(area, this.needle, at);
      if (hit < 0) return;
      while (index < rows.length && ends[rows[index]!]! < hit + size) index++;
      if (index === rows.length) return;
      const row = rows[index]!;
      if (hit < starts[row]!) {
        at = starts[row]!;
        continue;
      }
      marks[index++] = 1;
      if (index === rows.length) return;
      at = starts[rows[index]!]!;
    }
  }
}

/** Like ContainsTest, ignoring ASCII case. */
export class FoldedTest implements LineTest {
  readonly needle: Uint8Array;

  /** The needle is ASCII. */
  constructor(needle: string) {
    this.needle = utf8(needle.toLowerCase());
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    return findFolded(text, this.needle, start, end) >= 0;
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    markEach(this, block, rows, marks);
  }
}

export class AlwaysTest implements LineTest {
  test(): boolean {
    return true;
  }

  mark(_block: Block, _rows: Uint32Array, marks: Uint8Array): void {
    marks.fill(1);
  }
}

/** Matches if any of the tests does. */
export class AnyTest implements LineTest {
  readonly #tests: readonly LineTest[];

  constructor(tests: readonly LineTest[]) {
    this.#tests = tests;
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    return this.#tests.some((test) => test.test(text, start, end));
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    for (const test of this.#tests) test.mark(block, rows, marks);
  }
}

/**
 * Wraps a per-line predicate. `required` are block-level prefilters that every matching line
 * passes.
 */
export class BytesTest implements LineTest {
  readonly #testBytes: (text: Uint8Array, start: number, end: number) => boolean;
  readonly #required: readonly BlockTest[];

  constructor(
    testBytes: (text: Uint8Array, start: number, end: number) => boolean,
    required: readonly BlockTest[] = [],
  ) {
    this.#testBytes = testBytes;
    this.#required = required;
  }

  test(text: Uint8Array, start: number, end: number): boolean {
    return this.#testBytes(text, start, end);
  }

  mark(block: Block, rows: Uint32Array, marks: Uint8Array): void {
    const { text, starts, ends } = block;
    const requiredMarks = this.#required.map((test) => {
      const testMarks = new Uint8Array(rows.length);
      test.mark(block, rows, testMarks);
      return testMarks;
    });
    const [first] = requiredMarks;
    for (let index = 0; index < rows.length; index++) {
      if (first !== undefined) index = first.indexOf(1, index);
      if (index < 0) return;
      let isCandidate = marks[index] === 0;
      for (let other = 1; other < requiredMarks.length; other++)
        isCandidate &&= requiredMarks[other]![index] === 1;
      const row = rows[index]!;
      if (isCandidate && this.#testBytes(text, starts[row]!, ends[row]!)) marks[index] = 1;
    }
  }
}
