/**
 * Implements the `logfmt` stage without a key list, which turns the line's `key=value` pairs into
 * labels.
 */

import { RAW_SANITIZED } from "./added-labels.ts";
import { decodeText, encodeInto, sanitizeText } from "./decode-text.ts";
import { withoutEscapes } from "./decolorize.ts";
import { type Key, KeyTable, newKeyBudget } from "./key-cache.ts";
import { LogfmtScanner } from "./logfmt-scan.ts";
import type { NameTable } from "./name-table.ts";
import type { ParserHints } from "./parser-hints.ts";
import { wantsName } from "./parser-hints.ts";
import type { Row, RowStage } from "./row.ts";
import { sanitizeName } from "./sanitize.ts";

export const LOGFMT_ERROR = "LogfmtParserErr";

const ESC = 0x1b;
const EQUALS = 0x3d;

export interface LogfmtOptions {
  /** Stops at the first error and reports it. Otherwise invalid pairs are skipped. */
  readonly strict: boolean;
  /** Keys without a value become empty labels instead of being skipped. */
  readonly keepEmpty: boolean;
  readonly dropsNoise?: boolean;
}

export class LogfmtStage implements RowStage {
  readonly labelsOnly = false;
  readonly #hints: ParserHints;
  readonly #names: NameTable;
  readonly #options: LogfmtOptions;
  readonly #scanner = new LogfmtScanner();
  #keys: KeyTable;

  constructor(hints: ParserHints, names: NameTable, options: LogfmtOptions) {
    this.#hints = hints;
    this.#names = names;
    this.#options = options;
    this.#keys = this.#createKeyTable();
  }

  clearNameCache(): void {
    this.#keys = this.#createKeyTable();
  }

  run(row: Row): boolean {
    const { labels } = row;
    const { dropsNoise = false } = this.#options;
    if (dropsNoise && labels.isJson) return true;
    row.load();
    const scanner = this.#scanner;
    scanner.start(row.text, row.start, row.end);
    this.#keys.restart();
    while (scanner.next()) {
      if (dropsNoise && this.#isColoured(row)) return this.#runWithoutColours(row);
      if (scanner.error === undefined && !this.#processPair(row)) return false;
      if (scanner.error !== undefined && this.#options.strict) {
        labels.fail(LOGFMT_ERROR, scanner.error);
        return true;
      }
      if (labels.isComplete) return true;
    }
    return true;
  }

  /** Whether a colour code precedes the current pair's key or value. */
  #isColoured({ text, start, end }: Row): boolean {
    const { keyStart, keyEnd } = this.#scanner;
    if (keyEnd === end || text[keyEnd] !== EQUALS) return false;
    if (keyEnd + 1 < end && text[keyEnd + 1] === ESC) return true;
    if (keyStart === start || text[keyStart - 1] !== ESC) return false;
    return mayBeColouredKey(decodeLogfmtKey(text.subarray(keyStart, keyEnd)).name);
  }

  /** Reads the line again. The pairs before the colour code keep their values. */
  #runWithoutColours(row: Row): boolean {
    const decode = (from: number, to: number) => decodeText(row.text, from, to);
    const line = withoutEscapes(row.text, row.start, row.end, decode) ?? row.line;
    const text = new Uint8Array(3 * line.length);
    const scanner = this.#scanner;
    scanner.start(text, 0, encodeInto(line, text));
    this.#keys.restart();
    while (!row.labels.isComplete && scanner.next()) {
      const { keyStart, keyEnd, valueStart, valueEnd, escaped } = scanner;
      if (scanner.error !== undefined || valueStart === valueEnd) continue;
      const key = this.#keys.find(text, keyStart, keyEnd);
      if (!key.isNeeded) continue;
      const value = escaped ? scanner.unescape() : decodeText(text, valueStart, valueEnd);
      if (value !== undefined && !row.labels.extractText(key.id, sanitizeText(value))) return false;
    }
    return true;
  }

  /** Returns false to drop the row. */
  #processPair(row: Row): boolean {
    const scanner = this.#scanner;
    // A bare word yields no label. Skipping it keeps leading timestamps, which never repeat, out of
    // the key cache.
    const { strict, keepEmpty } = this.#options;
    if (scanner.valueStart === scanner.valueEnd && !strict && !keepEmpty) return true;
    const key = this.#keys.find(row.text, scanner.keyStart, scanner.keyEnd);
    if (key.isInvalid) scanner.failKey();
    else if (key.isNeeded) return this.#extract(row, key.id);
    // In strict mode an invalid escape is an error even in an unneeded value.
    else if (scanner.escaped && this.#options.strict) scanner.unescape();
    return true;
  }

  #extract({ labels }: Row, id: number): boolean {
    const { escaped, valueStart, valueEnd } = this.#scanner;
    if (escaped) {
      const text = this.#scanner.unescape();
      return text === undefined || labels.extractText(id, sanitizeText(text));
    }
    if (valueStart === valueEnd && !this.#options.keepEmpty) return true;
    return labels.extract(id, RAW_SANITIZED, valueStart, valueEnd);
  }

  #createKeyTable(): KeyTable {
    return new KeyTable((bytes) => this.#createKey(bytes), newKeyBudget());
  }

  #createKey(bytes: Uint8Array): Key {
    const { name, isInvalid } = decodeLogfmtKey(bytes);
    const isNeeded = name !== "" && !isInvalid && wantsName(this.#hints, name);
    return {
      bytes,
      id: isNeeded ? this.#names.id(name) : -1,
      isNeeded,
      isInvalid,
      nestedKeys: undefined,
    };
  }
}

/** Returns a key's label name. A key with invalid UTF-8 or U+FFFD is invalid. */
export function decodeLogfmtKey(bytes: Uint8Array): { name: string; isInvalid: boolean } {
  const text = decodeText(bytes, 0, bytes.length);
  return { name: sanitizeName(text), isInvalid: text.includes("\ufffd") };
}

/** The scanner takes ESC for a space, so the rest of a colour code, such as `[36m`, starts the key. */
export function mayBeColouredKey(name: string): boolean {
  return /^_[\d_]*[mK]/.test(name);
}
