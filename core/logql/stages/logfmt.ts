/**
 * Implements the `logfmt` stage without a key list, which turns the line's `key=value` pairs into
 * labels.
 */

import { RAW_SANITIZED } from "./added-labels.ts";
import { decodeText, sanitizeText } from "./decode-text.ts";
import { type Key, KeyTable, newKeyBudget } from "./key-cache.ts";
import { LogfmtScanner } from "./logfmt-scan.ts";
import type { NameTable } from "./name-table.ts";
import type { ParserHints } from "./parser-hints.ts";
import { wantsName } from "./parser-hints.ts";
import type { Row, RowStage } from "./row.ts";
import { sanitizeName } from "./sanitize.ts";

export const LOGFMT_ERROR = "LogfmtParserErr";

export interface LogfmtOptions {
  /** Stops at the first error and reports it. Otherwise invalid pairs are skipped. */
  readonly strict: boolean;
  /** Keys without a value become empty labels instead of being skipped. */
  readonly keepEmpty: boolean;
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
    row.load();
    const { labels } = row;
    const scanner = this.#scanner;
    scanner.start(row.text, row.start, row.end);
    this.#keys.restart();
    while (scanner.next()) {
      if (scanner.error === undefined && !this.#processPair(row)) return false;
      if (scanner.error !== undefined && this.#options.strict) {
        labels.fail(LOGFMT_ERROR, scanner.error);
        return true;
      }
      if (labels.isComplete) return true;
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
