/**
 * Parses lines exactly as the LogQL `json` stage does, and records each line's values and its
 * "shape" (its paths, their types and any parse error) in an index segment. A line that cannot be
 * described exactly gets no shape, and queries parse it themselves.
 */

import {
  CLOSE_OBJECT,
  COLON,
  COMMA,
  findContainerEnd,
  JSON_ERROR_DETAILS,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  skipSpace,
  stringEnd,
  TOKEN_NULL,
  TOKEN_UNKNOWN,
  tokenEnd,
  tokenKind,
  UNTERMINATED,
} from "../../logql/stages/json-scan.ts";
import { hasRareEscape, unescapeText } from "../../logql/stages/json-unescape.ts";
import { type Key, KeyTable, newKeyBudget } from "../../logql/stages/key-cache.ts";
import type { JsonShape } from "../../ports/chunk-index.ts";
import { JSON_ESCAPES, UNESCAPED, VERBATIM } from "./column-builder.ts";
import type { RowCopier } from "./row-lists.ts";
import {
  type FieldColumns,
  MAX_KEY_BYTES,
  MAX_KEYS,
  NO_SHAPE,
  type ParsedFields,
  ShapesBuilder,
} from "./shapes.ts";

/**
 * The possible outcomes of parsing a line. The scan methods return an index into this list, or
 * NO_SHAPE.
 */
const VARIANTS: Omit<JsonShape, "fields">[] = [];
const defineVariant = (start: JsonShape["start"], error?: string) =>
  VARIANTS.push({ start, error }) - 1;

const VALID = defineVariant("object");
const ARRAY_LINE = defineVariant("array");
const STRING_LINE = defineVariant("string");
const EMPTY_LINE = defineVariant("empty");
const OTHER_LINE = defineVariant("other");
const OBJECT_ERROR = defineVariant("object", JSON_ERROR_DETAILS.object);
const ARRAY_ERROR = defineVariant("object", JSON_ERROR_DETAILS.array);
const MALFORMED = defineVariant("object", JSON_ERROR_DETAILS.malformed);
const STRING_ERROR = defineVariant("object", JSON_ERROR_DETAILS.string);
const TOKEN_ERROR = defineVariant("object", JSON_ERROR_DETAILS.unknown);
const ESCAPE_ERROR = defineVariant("object", JSON_ERROR_DETAILS.escape);

const TYPES = ["scalar", "null", "object", "array"] as const;
const SCALAR = 0;
const NULL = 1;
const OBJECT = 2;
const ARRAY = 3;

const NUMBER_BYTES = new Uint8Array(256);
for (const char of "0123456789+-.eE") NUMBER_BYTES[char.charCodeAt(0)] = 1;

/** A sequence of nested keys that has occurred in some line. */
interface Path {
  readonly keys: readonly string[];
  /** The field number for each of TYPES, or -1. */
  readonly fields: number[];
  /** The keys seen in objects at this path. */
  members: KeyTable | undefined;
  /** The last row that contained this path, used to detect duplicate keys. */
  lastRow: number;
}

/**
 * Parses the lines of one row group. For example, `{"a":{"b":1}}` has the shape "object `a`, scalar
 * `a.b`", and its value 1 goes into the column `a_b`.
 */
export class JsonShapes {
  readonly shapes: ShapesBuilder<JsonShape>;
  readonly #columns: FieldColumns;
  readonly #paths: Path[] = [];
  /** Path IDs by decoded path, since differently escaped keys can denote the same path. */
  readonly #pathIds = new Map<string, number>();
  readonly #budget = newKeyBudget();
  readonly #root = this.#createKeyTable([]);
  /** The offset just after the most recently scanned value. */
  #valueEnd = 0;

  constructor(columns: FieldColumns) {
    this.#columns = columns;
    this.shapes = new ShapesBuilder(columns, VARIANTS);
  }

  get isFull(): boolean {
    return this.#paths.length === MAX_KEYS || this.shapes.isFull;
  }

  /**
   * Records `text[start, end)` as the next row. `view` must be a view of the same bytes as `text`.
   */
  addLine(text: Uint8Array, view: DataView, start: number, end: number): void {
    this.shapes.endRow(this.#scanLine(text, start, end), view);
  }

  createCopier(source: ParsedFields<JsonShape>): RowCopier {
    return this.shapes.createCopier(source, ({ path, type }) => {
      const id = this.#internPath(path);
      return id < 0 ? -1 : this.#internField(this.#paths[id]!, TYPES.indexOf(type));
    });
  }

  #scanLine(text: Uint8Array, start: number, end: number): number {
    if (start === end) return EMPTY_LINE;
    const first = text[start];
    if (first === OPEN_OBJECT) return this.#scanObject(this.#root, text, start + 1, end);
    if (first === OPEN_ARRAY) return ARRAY_LINE;
    if (first === QUOTE) return STRING_LINE;
    // An object after leading whitespace is left for the query to parse.
    const position = skipSpace(text, start, end);
    return position < end && text[position] === OPEN_OBJECT ? NO_SHAPE : OTHER_LINE;
  }

  #scanObject(keys: KeyTable, text: Uint8Array, start: number, end: number): number {
    keys.restart();
    let position = skipSpace(text, start, end);
    if (position >= end) return MALFORMED;
    while (text[position] !== CLOSE_OBJECT) {
      const outcome = this.#scanMember(keys, text, position, end);
      if (outcome !== VALID) return outcome;
      position = skipSpace(text, this.#valueEnd, end);
      // The `json` stage reports its array error here, although this is an object.
      if (position >= end) return ARRAY_ERROR;
      if (text[position] === CLOSE_OBJECT) break;
      if (text[position] !== COMMA) return OBJECT_ERROR;
      position = skipSpace(text, position + 1, end);
      if (position >= end) return ARRAY_ERROR;
    }
    this.#valueEnd = position + 1;
    return VALID;
  }

  /**
   * Scans one `"key": value` member. A key's `isNeeded` is false if its path cannot be indexed.
   * `stringEnd` returns the offset of the closing quote, or `~offset` if the string has escapes.
   */
  #scanMember(keys: KeyTable, text: Uint8Array, quoteOffset: number, end: number): number {
    if (text[quoteOffset] !== QUOTE) return OBJECT_ERROR;
    let key = keys.predict(text, quoteOffset + 1, end, QUOTE);
    if (key === undefined) {
      const closing = stringEnd(text, quoteOffset + 1, end);
      if (closing === UNTERMINATED) return MALFORMED;
      key = keys.find(text, quoteOffset + 1, closing < 0 ? ~closing : closing);
    }
    if (key.isInvalid) return ESCAPE_ERROR;
    if (!key.isNeeded) return NO_SHAPE;
    const path = this.#paths[key.id]!;
    if (path.lastRow === this.shapes.row) return NO_SHAPE;
    path.lastRow = this.shapes.row;
    // Skip the key and its two quotes.
    let position = skipSpace(text, quoteOffset + key.bytes.length + 2, end);
    if (position >= end || text[position] !== COLON) return MALFORMED;
    position = skipSpace(text, position + 1, end);
    return position < end ? this.#scanValue(path, text, position, end) : MALFORMED;
  }

  #scanValue(path: Path, text: Uint8Array, start: number, end: number): number {
    const first = text[start]!;
    if (first === QUOTE) return this.#scanString(path, text, start + 1, end);
    if (first === OPEN_ARRAY) {
      this.#valueEnd = findContainerEnd(text, start, end);
      return this.#valueEnd < 0 ? ARRAY_ERROR : this.#addContainer(path, ARRAY);
    }
    if (first === OPEN_OBJECT) {
      const valueEnd = findContainerEnd(text, start, end);
      if (valueEnd < 0) return OBJECT_ERROR;
      if (this.#addContainer(path, OBJECT) !== VALID) return NO_SHAPE;
      path.members ??= this.#createKeyTable(path.keys);
      const outcome = this.#scanObject(path.members, text, start + 1, valueEnd);
      return outcome === VALID && this.#valueEnd === valueEnd ? VALID : NO_SHAPE;
    }
    const valueEnd = (this.#valueEnd = tokenEnd(text, start, end));
    const kind = tokenKind(text, start, valueEnd);
    if (kind === TOKEN_UNKNOWN) return TOKEN_ERROR;
    // A token that only starts like a number, such as `1x`, is left for the query to parse.
    if (NUMBER_BYTES[first] === 1) {
      for (let position = start + 1; position < valueEnd; position++)
        if (NUMBER_BYTES[text[position]!] === 0) return NO_SHAPE;
    }
    return this.#addField(path, kind === TOKEN_NULL ? NULL : SCALAR, start, valueEnd, UNESCAPED);
  }

  /** `start` is the offset after the opening quote. */
  #scanString(path: Path, text: Uint8Array, start: number, end: number): number {
    const closing = stringEnd(text, start, end);
    if (closing === UNTERMINATED) return STRING_ERROR;
    const hasEscapes = closing < 0;
    const contentEnd = hasEscapes ? ~closing : closing;
    this.#valueEnd = contentEnd + 1;
    if (!hasEscapes) return this.#addField(path, SCALAR, start, contentEnd, UNESCAPED);
    // A string with an invalid escape parses as empty, and the column must know its empty values.
    const isInvalid =
      hasRareEscape(text, start, contentEnd) && unescapeText(text, start, contentEnd) === undefined;
    return this.#addField(path, SCALAR, start, isInvalid ? start : contentEnd, JSON_ESCAPES);
  }

  /** Arrays and objects are part of the shape, but have no value in a column. */
  #addContainer(path: Path, type: number): number {
    return this.#addField(path, type, 0, 0, VERBATIM);
  }

  #addField(path: Path, type: number, start: number, end: number, escapeForm: number): number {
    const field = this.#internField(path, type);
    return this.shapes.addField(field, start, end, escapeForm) ? VALID : NO_SHAPE;
  }

  #internField({ keys, fields }: Path, type: number): number {
    if (fields[type]! < 0) {
      const column = type === SCALAR ? this.#columns.create(keys.join("_")) : -1;
      fields[type] = this.shapes.defineField({ path: keys, type: TYPES[type]!, column });
    }
    return fields[type]!;
  }

  #createKeyTable(parent: readonly string[]): KeyTable {
    return new KeyTable((bytes): Key => {
      const key = unescapeText(bytes, 0, bytes.length);
      // U+FFFD may stand for any invalid byte, so such a key has no exact path.
      const id =
        key === undefined || key.includes("\ufffd") ? -1 : this.#internPath([...parent, key]);
      return { bytes, id, isNeeded: id >= 0, isInvalid: key === undefined, nestedKeys: undefined };
    }, this.#budget);
  }

  #internPath(keys: readonly string[]): number {
    const name = JSON.stringify(keys);
    const existing = this.#pathIds.get(name);
    if (existing !== undefined) return existing;
    // Limiting a path's length also limits its depth, so no path reaches the nesting limit of the
    // `json` stage.
    if (this.#paths.length === MAX_KEYS || name.length > MAX_KEY_BYTES) return -1;
    this.#pathIds.set(name, this.#paths.length);
    this.#paths.push({ keys, fields: TYPES.map(() => -1), members: undefined, lastRow: -1 });
    return this.#paths.length - 1;
  }
}
