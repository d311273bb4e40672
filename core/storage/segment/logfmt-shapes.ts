/**
 * Parses lines exactly as the LogQL `logfmt` stage does, and records each line's values and its
 * "shape" (its list of keys) in an index segment. A line that cannot be described exactly gets no
 * shape, and queries parse it themselves.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { hasRareEscape } from "../../logql/stages/json-unescape.ts";
import { type Key, KeyTable, newKeyBudget } from "../../logql/stages/key-cache.ts";
import { decodeLogfmtKey } from "../../logql/stages/logfmt.ts";
import { LogfmtScanner } from "../../logql/stages/logfmt-scan.ts";
import type { LogfmtShape } from "../../ports/chunk-index.ts";
import { isAscii, LOGFMT_ESCAPES, UNESCAPED } from "./column-builder.ts";
import { mix } from "./hash.ts";
import { IntList } from "./int-list.ts";
import type { RowCopier } from "./row-lists.ts";
import {
  type FieldColumns,
  MAX_KEY_BYTES,
  MAX_KEYS,
  NO_SHAPE,
  type ParsedFields,
  ShapesBuilder,
} from "./shapes.ts";

/** A line is "loose" unless it consists entirely of well-formed key=value pairs. */
const VARIANTS = [{ isLoose: false }, { isLoose: true }];
const STRICT = 0;
const LOOSE = 1;

const EQUALS_SIGN = 0x3d;
const UNDERSCORE = 0x5f;
/** Maps each ASCII byte to itself if it is valid in a label name, and to `_` otherwise. */
const SANITIZED = Uint8Array.from({ length: 128 }, (_, byte) =>
  /\w/.test(String.fromCharCode(byte)) ? byte : UNDERSCORE,
);

export class LogfmtShapes {
  readonly shapes: ShapesBuilder<LogfmtShape>;
  readonly #columns: FieldColumns;
  readonly #scanner = new LogfmtScanner();
  readonly #keys = new KeyTable((bytes) => this.#newKey(bytes), newKeyBudget());
  /** For each field: its name, and the last row that contained it, which detects duplicate keys. */
  readonly #names: string[] = [];
  readonly #lastRows = new Int32Array(MAX_KEYS).fill(-1);
  /**
   * Field numbers by name hash, so that words without a value can be looked up without allocating a
   * string.
   */
  readonly #fieldsByHash = new Map<number, number>();
  /**
   * The name hashes of the current line's words that have no `=`. If one repeats a key of the line,
   * as in `a=1 a`, the line gets no shape.
   */
  readonly #bareWordHashes = new IntList();

  constructor(columns: FieldColumns) {
    this.#columns = columns;
    this.shapes = new ShapesBuilder(columns, VARIANTS);
  }

  get isFull(): boolean {
    return this.#names.length === MAX_KEYS || this.shapes.isFull;
  }

  /**
   * Records `text[start, end)` as the next row. `view` must be a view of the same bytes as `text`.
   * A line without `=` has no fields and is not scanned.
   */
  addLine(text: Uint8Array, view: DataView, start: number, end: number): void {
    const hasEquals = hasEqualsSign(text, start, end);
    this.shapes.endRow(hasEquals ? this.#scanLine(text, start, end) : LOOSE, view);
  }

  createCopier(source: ParsedFields<LogfmtShape>): RowCopier {
    return this.shapes.createCopier(source, ({ name }) => this.#internField(name));
  }

  #scanLine(text: Uint8Array, start: number, end: number): number {
    const scanner = this.#scanner;
    const { row } = this.shapes;
    let variant = STRICT;
    scanner.start(text, start, end);
    this.#keys.restart();
    this.#bareWordHashes.length = 0;
    while (scanner.next()) {
      if (scanner.error !== undefined) variant = LOOSE;
      else if (scanner.valueStart === scanner.keyEnd) {
        // No `=` lies between the key and the value, so this is a bare word.
        variant = LOOSE;
        if (!this.#addBareWord(text, scanner.keyStart, scanner.keyEnd)) return NO_SHAPE;
      } else if (!this.#tryAddPair(text, row)) return NO_SHAPE;
    }
    for (let index = 0; index < this.#bareWordHashes.length; index++) {
      const field = this.#fieldsByHash.get(this.#bareWordHashes.values[index]!);
      if (field !== undefined && this.#lastRows[field] === row) return NO_SHAPE;
    }
    return variant;
  }

  #tryAddPair(text: Uint8Array, row: number): boolean {
    const { keyStart, keyEnd, valueStart, valueEnd, escaped } = this.#scanner;
    const { id } = this.#keys.find(text, keyStart, keyEnd);
    if (id < 0 || this.#lastRows[id] === row) return false;
    this.#lastRows[id] = row;
    // A value with an invalid escape sequence leaves the line without a shape.
    if (
      escaped &&
      hasRareEscape(text, valueStart, valueEnd) &&
      this.#scanner.unescape() === undefined
    )
      return false;
    return this.shapes.addField(id, valueStart, valueEnd, escaped ? LOGFMT_ESCAPES : UNESCAPED);
  }

  /** Records a word that has no value. Returns false if it is an invalid key. */
  #addBareWord(text: Uint8Array, start: number, end: number): boolean {
    if (isAscii(text, start, end)) {
      this.#bareWordHashes.push(hashName(text, start, end));
      return true;
    }
    const { name, isInvalid } = decodeLogfmtKey(text.subarray(start, end));
    this.#bareWordHashes.push(hashName(utf8(name), 0, name.length));
    return !isInvalid;
  }

  #newKey(bytes: Uint8Array): Key {
    const { name, isInvalid } = decodeLogfmtKey(bytes);
    const id =
      isInvalid || name === "" || name.length > MAX_KEY_BYTES ? -1 : this.#internField(name);
    return { bytes, id, isNeeded: id >= 0, isInvalid, nestedKeys: undefined };
  }

  #internField(name: string): number {
    const hash = hashName(utf8(name), 0, name.length);
    const existing = this.#fieldsByHash.get(hash);
    // A name whose hash collides with another name's cannot be indexed.
    if (existing !== undefined) return this.#names[existing] === name ? existing : -1;
    if (this.#names.length === MAX_KEYS) return -1;
    this.#fieldsByHash.set(hash, this.#names.push(name) - 1);
    return this.shapes.defineField({ name, column: this.#columns.create(name) });
  }
}

function hasEqualsSign(text: Uint8Array, start: number, end: number): boolean {
  for (let offset = start; offset < end; offset++) if (text[offset] === EQUALS_SIGN) return true;
  return false;
}

/** Hashes an ASCII key as the label name that it becomes: `a.b` as `a_b`, and `1a` as `_1a`. */
function hashName(text: Uint8Array, start: number, end: number): number {
  let hash = text[start]! >= 0x30 && text[start]! <= 0x39 ? mix(0, UNDERSCORE) : 0;
  for (let index = start; index < end; index++) hash = mix(hash, SANITIZED[text[index]!]!);
  return hash;
}
