/**
 * Implements the `json` stage without arguments. It makes one pass over the bytes of the line's
 * first JSON object, skips the fields that the query does not need, and turns the rest into lazily
 * decoded labels. Nested keys are joined with `_`.
 *
 * The parser keeps an explicit stack of the open containers (objects and arrays) instead of
 * recursing. Each container has a KeyTable, which caches the label name of each raw key across
 * lines. `stringEnd` returns the offset of a closing quote, as its bitwise complement if the string
 * has escapes.
 */

import { JSON_ESCAPED, RAW_SANITIZED, type ValueForm } from "./added-labels.ts";
import {
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  findContainerEnd,
  JSON_ERROR,
  JSON_ERROR_DETAILS,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  skipSpace,
  stringEnd,
  TOKEN_UNKNOWN,
  TOKEN_VALUE,
  tokenEnd,
  tokenKind,
  UNTERMINATED,
} from "./json-scan.ts";
import { unescapeText } from "./json-unescape.ts";
import { type Key, type KeyBudget, KeyTable, newKeyBudget } from "./key-cache.ts";
import type { LabelBuilder } from "./label-builder.ts";
import type { NameTable } from "./name-table.ts";
import type { ParserHints } from "./parser-hints.ts";
import { wantsName, wantsNestedFields } from "./parser-hints.ts";
import type { Row, RowStage } from "./row.ts";
import { nestedLabelName } from "./sanitize.ts";

export interface JsonOptions {
  /** An extension to Loki: array elements become labels with the suffixes `_0`, `_1`, … */
  readonly arrays: boolean;
}

/** Deeper objects are skipped. Names grow with depth, so memory would grow quadratically. */
export const MAX_DEPTH = 128;

/**
 * The parsing methods return the next offset, or a negative status: DONE, DROPPED (a filter
 * rejected the row), or an error code whose bitwise complement is an index into FAILURES.
 */
const DONE = -100;
const DROPPED = -101;
const FAILURES = [
  JSON_ERROR_DETAILS.object,
  JSON_ERROR_DETAILS.array,
  JSON_ERROR_DETAILS.malformed,
  JSON_ERROR_DETAILS.string,
  JSON_ERROR_DETAILS.unknown,
  JSON_ERROR_DETAILS.escape,
];
const BAD_OBJECT = -1;
const BAD_ARRAY = -2;
const MALFORMED = -3;
const BAD_STRING = -4;
const UNKNOWN_VALUE = -5;
const BAD_ESCAPE = -6;

const NOT_AN_ARRAY = -1;

export class JsonStage implements RowStage {
  readonly labelsOnly = false;
  readonly #hints: ParserHints;
  readonly #names: NameTable;
  readonly #arrays: boolean;
  #root: KeyTable;
  #budget: KeyBudget;

  #labels!: LabelBuilder;
  /** The key that was read last. */
  #key!: Key;
  /** The key table of the current container, and those of the enclosing ones. */
  #table: KeyTable;
  readonly #outerTables: KeyTable[] = [];
  #depth = 0;
  /** The byte that closes the current container. */
  #closingByte = CLOSE_OBJECT;
  /** True before the current container's first member. */
  #isFirst = true;
  /** For each depth, the index of the next array element, or NOT_AN_ARRAY. */
  readonly #nextElementIndexes = new Int32Array(MAX_DEPTH + 1);
  /** The end offset of the container at each depth, found before its members are read. */
  readonly #containerEnds = new Int32Array(MAX_DEPTH + 1);

  constructor(hints: ParserHints, names: NameTable, options: JsonOptions) {
    this.#hints = hints;
    this.#names = names;
    this.#arrays = options.arrays;
    this.#budget = newKeyBudget();
    this.#root = this.#newTable("", 0);
    this.#table = this.#root;
  }

  /** Discards the cached keys, whose label name IDs are no longer valid. */
  clearNameCache(): void {
    this.#budget = newKeyBudget();
    this.#root = this.#newTable("", 0);
  }

  run(row: Row): boolean {
    row.load();
    this.#labels = row.labels;
    row.labels.isJson = false;
    const outcome = this.#walk(row.text, row.start, row.end);
    // The error codes, -1 to -6, are all greater than DONE and DROPPED.
    const hasFailed = outcome > DONE;
    if (hasFailed) row.labels.fail(JSON_ERROR, FAILURES[~outcome]!);
    return outcome !== DROPPED;
  }

  #walk(text: Uint8Array, start: number, lineEnd: number): number {
    let offset = skipSpace(text, start, lineEnd);
    if (offset >= lineEnd || text[offset] !== OPEN_OBJECT) return BAD_OBJECT;
    // A truncated object counts as JSON, but text such as `{main} user=ann` does not.
    const first = skipSpace(text, offset + 1, lineEnd);
    this.#labels.isJson =
      first < lineEnd && (text[first] === QUOTE || text[first] === CLOSE_OBJECT);
    this.#depth = 0;
    this.#enter(this.#root, NOT_AN_ARRAY, lineEnd);
    offset++;
    for (;;) {
      const end = this.#containerEnds[this.#depth]!;
      offset = skipSpace(text, offset, end);
      // The text ends inside the container. After a member, this is reported as BAD_ARRAY even in
      // an object.
      if (offset >= end) return this.#isFirst ? MALFORMED : BAD_ARRAY;
      if (!this.#isFirst && text[offset] !== this.#closingByte) {
        if (text[offset] !== COMMA) return BAD_OBJECT;
        offset = skipSpace(text, offset + 1, end);
        if (offset >= end) return BAD_ARRAY;
      }
      if (text[offset] === this.#closingByte) {
        if (this.#depth === 0) return DONE;
        offset = this.#leave();
      } else {
        offset = this.#readMember(text, offset, end);
        if (offset < 0) return offset;
      }
    }
  }

  /** Reads a member and advances past it, or into its value. */
  #readMember(text: Uint8Array, start: number, end: number): number {
    let offset = start;
    this.#isFirst = false;
    if (this.#closingByte === CLOSE_OBJECT) {
      offset = this.#readKey(text, offset, end);
      if (offset < 0) return offset;
    } else this.#key = this.#table.findElement(this.#nextElementIndexes[this.#depth]!++);
    const first = text[offset]!;
    if (first === QUOTE) return this.#readString(text, offset + 1, end);
    if (first === OPEN_OBJECT || first === OPEN_ARRAY)
      return this.#readContainer(text, offset, end);
    return this.#readScalar(text, offset, end);
  }

  /** Reads a key and returns the offset of its value. */
  #readKey(text: Uint8Array, quote: number, end: number): number {
    if (text[quote] !== QUOTE) return BAD_OBJECT;
    const start = quote + 1;
    let key = this.#table.predict(text, start, end, QUOTE);
    if (key === undefined) {
      const closing = stringEnd(text, start, end);
      if (closing === UNTERMINATED) return MALFORMED;
      key = this.#table.find(text, start, closing < 0 ? ~closing : closing);
    }
    if (key.isInvalid) return BAD_ESCAPE;
    this.#key = key;
    let offset = skipSpace(text, start + key.bytes.length + 1, end);
    if (offset >= end || text[offset] !== COLON) return MALFORMED;
    offset = skipSpace(text, offset + 1, end);
    return offset < end ? offset : MALFORMED;
  }

  #readString(text: Uint8Array, start: number, end: number): number {
    const closing = stringEnd(text, start, end);
    if (closing === UNTERMINATED) return BAD_STRING;
    const valueEnd = closing < 0 ? ~closing : closing;
    if (!this.#key.isNeeded) return valueEnd + 1;
    return this.#extract(closing < 0 ? JSON_ESCAPED : RAW_SANITIZED, start, valueEnd, valueEnd + 1);
  }

  #readScalar(text: Uint8Array, start: number, end: number): number {
    const valueEnd = tokenEnd(text, start, end);
    const kind = tokenKind(text, start, valueEnd);
    if (kind === TOKEN_UNKNOWN) return UNKNOWN_VALUE;
    // A `null` yields no label.
    if (kind !== TOKEN_VALUE || !this.#key.isNeeded) return valueEnd;
    return this.#extract(RAW_SANITIZED, start, valueEnd, valueEnd);
  }

  #extract(form: ValueForm, start: number, end: number, nextOffset: number): number {
    if (!this.#labels.extract(this.#key.id, form, start, end)) return DROPPED;
    return this.#labels.isComplete ? DONE : nextOffset;
  }

  /** Skips or enters an object or array. */
  #readContainer(text: Uint8Array, start: number, end: number): number {
    const isArray = text[start] === OPEN_ARRAY;
    const nextOffset = findContainerEnd(text, start, end);
    if (nextOffset < 0) return isArray ? BAD_ARRAY : BAD_OBJECT;
    const inner = isArray && !this.#arrays ? undefined : this.#key.nestedKeys;
    if (inner === undefined) return nextOffset;
    this.#outerTables[this.#depth++] = this.#table;
    this.#enter(inner, isArray ? 0 : NOT_AN_ARRAY, nextOffset);
    return start + 1;
  }

  /**
   * Makes a container the current one. `element` is 0 for an array, and NOT_AN_ARRAY for an object.
   */
  #enter(table: KeyTable, element: number, end: number): void {
    this.#table = table;
    table.restart();
    this.#nextElementIndexes[this.#depth] = element;
    this.#containerEnds[this.#depth] = end;
    this.#closingByte = element < 0 ? CLOSE_OBJECT : CLOSE_ARRAY;
    this.#isFirst = true;
  }

  /** Returns to the enclosing container. The result is the offset after the one that was left. */
  #leave(): number {
    const nextOffset = this.#containerEnds[this.#depth]!;
    this.#table = this.#outerTables[--this.#depth]!;
    this.#closingByte = this.#nextElementIndexes[this.#depth]! < 0 ? CLOSE_OBJECT : CLOSE_ARRAY;
    this.#isFirst = false;
    return nextOffset;
  }

  #newTable(prefix: string, depth: number): KeyTable {
    return new KeyTable((bytes) => this.#newKey(prefix, bytes, depth), this.#budget);
  }

  #newKey(prefix: string, bytes: Uint8Array, depth: number): Key {
    const text = unescapeKey(bytes);
    const name = nestedLabelName(prefix, text ?? "");
    const isField = name !== "" && wantsName(this.#hints, name);
    const shouldDescend = depth < MAX_DEPTH - 1 && wantsNestedFields(this.#hints, name);
    return {
      bytes,
      id: isField ? this.#names.id(name) : -1,
      isNeeded: isField,
      isInvalid: text === undefined,
      nestedKeys: shouldDescend ? this.#newTable(name, depth + 1) : undefined,
    };
  }
}

/** Returns undefined for an invalid escape. */
function unescapeKey(bytes: Uint8Array): string | undefined {
  return unescapeText(bytes, 0, bytes.length);
}
