/**
 * Implements the `unpack` stage, which reverses Promtail's `pack` stage. The line is a JSON object
 * whose `_entry` member is the original line, and whose other string members become labels.
 */

import { decodeSanitized, sanitizeText } from "./decode-text.ts";
import {
  CLOSE_OBJECT,
  COLON,
  COMMA,
  findContainerEnd,
  JSON_ERROR,
  JSON_ERROR_DETAILS,
  OPEN_ARRAY,
  OPEN_OBJECT,
  QUOTE,
  quoteOffset,
  skipSpace,
  stringEnd,
  TOKEN_UNKNOWN,
  tokenEnd,
  tokenKind,
  UNTERMINATED,
} from "./json-scan.ts";
import { unescapeText } from "./json-unescape.ts";
import { type Key, KeyTable, newKeyBudget } from "./key-cache.ts";
import type { NameTable } from "./name-table.ts";
import type { ParserHints } from "./parser-hints.ts";
import { wantsName } from "./parser-hints.ts";
import type { Row, RowStage } from "./row.ts";
import { sanitizeName } from "./sanitize.ts";

export const ENTRY_KEY = "_entry";
/**
 * Used in place of a name ID for the exact key `_entry`. A key such as `@entry` is an ordinary
 * label, even though it is sanitized to the same name.
 */
const ENTRY_ID = -2;
export const NOT_AN_OBJECT_ERROR = "expecting json object(6), but it is not";

export class UnpackStage implements RowStage {
  readonly labelsOnly = false;
  readonly #hints: ParserHints;
  readonly #names: NameTable;
  #keys: KeyTable;
  /** The current line's unpacked entry and labels. The labels apply only if there is an entry. */
  #line: string | undefined;
  readonly #ids: number[] = [];
  readonly #values: string[] = [];

  constructor(hints: ParserHints, names: NameTable) {
    this.#hints = hints;
    this.#names = names;
    this.#keys = this.#createKeyTable();
  }

  clearNameCache(): void {
    this.#keys = this.#createKeyTable();
  }

  run(row: Row): boolean {
    row.load();
    const { text, start, end, labels } = row;
    if (start === end) return true;
    if (text[start] !== OPEN_OBJECT) {
      labels.fail(JSON_ERROR, NOT_AN_OBJECT_ERROR);
      return true;
    }
    const error = this.#walk(text, start, end);
    if (error !== undefined) {
      labels.fail(JSON_ERROR, error);
      return true;
    }
    if (this.#line === undefined) return true;
    for (let index = 0; index < this.#ids.length; index++) {
      if (!labels.replaceText(this.#ids[index]!, this.#values[index]!)) return false;
    }
    row.setLine(this.#line);
    return true;
  }

  /** Reads the object's string members and returns an error message, if any. */
  #walk(text: Uint8Array, start: number, end: number): string | undefined {
    this.#line = undefined;
    this.#ids.length = 0;
    this.#values.length = 0;
    this.#keys.restart();
    let offset = skipSpace(text, start + 1, end);
    if (offset >= end) return JSON_ERROR_DETAILS.malformed;
    for (;;) {
      if (text[offset] === CLOSE_OBJECT) return undefined;
      if (text[offset] !== QUOTE) return JSON_ERROR_DETAILS.object;
      const closing = stringEnd(text, offset + 1, end);
      if (closing === UNTERMINATED) return JSON_ERROR_DETAILS.malformed;
      const keyEnd = quoteOffset(closing);
      const key = this.#keys.find(text, offset + 1, keyEnd);
      if (key.isInvalid) return JSON_ERROR_DETAILS.escape;
      offset = skipSpace(text, keyEnd + 1, end);
      if (offset >= end || text[offset] !== COLON) return JSON_ERROR_DETAILS.malformed;
      offset = skipSpace(text, offset + 1, end);
      if (offset >= end) return JSON_ERROR_DETAILS.malformed;

      const valueEnd = this.#readValue(key, text, offset, end);
      if (typeof valueEnd === "string") return valueEnd;
      offset = skipSpace(text, valueEnd, end);
      // As in the `json` stage, an object that is cut off after a member gets the error message for
      // arrays.
      if (offset >= end) return JSON_ERROR_DETAILS.array;
      if (text[offset] === CLOSE_OBJECT) return undefined;
      if (text[offset] !== COMMA) return JSON_ERROR_DETAILS.object;
      offset = skipSpace(text, offset + 1, end);
      if (offset >= end) return JSON_ERROR_DETAILS.array;
    }
  }

  /** Returns the offset after the value, or an error message. */
  #readValue(key: Key, text: Uint8Array, offset: number, end: number): number | string {
    const first = text[offset];
    if (first === QUOTE) {
      const closing = stringEnd(text, offset + 1, end);
      if (closing === UNTERMINATED) return JSON_ERROR_DETAILS.string;
      const value = key.isNeeded ? decodeString(text, offset + 1, closing) : "";
      // An invalid escape empties a label value, but is an error in the entry.
      if (value === undefined && key.id === ENTRY_ID) return JSON_ERROR_DETAILS.escape;
      if (key.isNeeded) this.#collect(key.id, value ?? "");
      return quoteOffset(closing) + 1;
    }
    if (first === OPEN_OBJECT || first === OPEN_ARRAY) {
      const valueEnd = findContainerEnd(text, offset, end);
      if (valueEnd >= 0) return valueEnd;
      return first === OPEN_OBJECT ? JSON_ERROR_DETAILS.object : JSON_ERROR_DETAILS.array;
    }
    const valueEnd = tokenEnd(text, offset, end);
    return tokenKind(text, offset, valueEnd) === TOKEN_UNKNOWN
      ? JSON_ERROR_DETAILS.unknown
      : valueEnd;
  }

  #collect(id: number, value: string): void {
    if (id === ENTRY_ID) this.#line = value;
    else {
      this.#ids.push(id);
      this.#values.push(value);
    }
  }

  #createKeyTable(): KeyTable {
    return new KeyTable((bytes) => this.#createKey(bytes), newKeyBudget());
  }

  #createKey(bytes: Uint8Array): Key {
    const text = unescapeText(bytes, 0, bytes.length);
    const isInvalid = text === undefined;
    if (text === ENTRY_KEY)
      return { bytes, id: ENTRY_ID, isNeeded: true, isInvalid, nestedKeys: undefined };
    const name = sanitizeName(text ?? "");
    const isNeeded = name !== "" && wantsName(this.#hints, name);
    return {
      bytes,
      id: isNeeded ? this.#names.id(name) : -1,
      isNeeded,
      isInvalid,
      nestedKeys: undefined,
    };
  }
}

/**
 * Decodes a JSON string, or returns undefined for an invalid escape. `closing` is the offset of the
 * closing quote, or its bitwise complement if the string has escapes.
 */
function decodeString(text: Uint8Array, start: number, closing: number): string | undefined {
  if (closing >= 0) return decodeSanitized(text, start, closing);
  const unescaped = unescapeText(text, start, ~closing);
  return unescaped === undefined ? undefined : sanitizeText(unescaped);
}
