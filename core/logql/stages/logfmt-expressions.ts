/**
 * Implements the `logfmt` stage with arguments, as in `| logfmt a="key", b`, which extracts only
 * the listed keys under the given label names.
 */
import type { Extraction } from "../syntax/ast-stages.ts";
import { decodeSanitized, sanitizeText } from "./decode-text.ts";
import { type Key, KeyTable, newKeyBudget } from "./key-cache.ts";
import type { LabelBuilder } from "./label-builder.ts";
import { decodeLogfmtKey, LOGFMT_ERROR } from "./logfmt.ts";
import { LogfmtScanner } from "./logfmt-scan.ts";
import type { NameTable } from "./name-table.ts";
import { parseLogfmtKey } from "./path-parser.ts";
import type { Row, RowStage } from "./row.ts";
import { sanitizeName } from "./sanitize.ts";

export class LogfmtExpressionStage implements RowStage {
  readonly labelsOnly = false;
  readonly #strict: boolean;
  readonly #ids: readonly number[];
  /** Maps a sanitized key to the ID of its target label. */
  readonly #targets: ReadonlyMap<string, number>;
  readonly #scanner = new LogfmtScanner();
  readonly #keys: KeyTable;

  constructor(extractions: readonly Extraction[], names: NameTable, options: { strict: boolean }) {
    this.#strict = options.strict;
    this.#ids = extractions.map(({ name }) => names.id(name));
    // With `a="key"`, both `key=…` and `a=…` in the line set the label `a`. The latter does not
    // apply if another expression reads that key, as `b="a"` does.
    const targets = new Map(extractions.map(({ name }) => [name, names.id(name)]));
    for (const { name, path } of extractions) {
      targets.set(sanitizeName(parseLogfmtKey(path)), names.id(name));
    }
    this.#targets = targets;
    this.#keys = new KeyTable((bytes) => this.#createKey(bytes), newKeyBudget());
  }

  run(row: Row): boolean {
    row.load();
    const { labels } = row;
    this.#setEmpty(labels);
    const scanner = this.#scanner;
    scanner.start(row.text, row.start, row.end);
    this.#keys.restart();
    while (scanner.next()) {
      if (scanner.error === undefined) {
        const key = this.#keys.find(row.text, scanner.keyStart, scanner.keyEnd);
        if (key.isInvalid) scanner.failKey();
        else if (key.isNeeded) this.#extract(row, key.id);
        // In strict mode, an unneeded value is unescaped only so that an invalid escape sets
        // `scanner.error`.
        else if (scanner.escaped && this.#strict) scanner.unescape();
      }
      if (scanner.error !== undefined && this.#strict) {
        labels.fail(LOGFMT_ERROR, scanner.error);
        return true;
      }
    }
    return true;
  }

  /**
   * Initializes the target labels to "", except those that collide with a stream or metadata label.
   */
  #setEmpty(labels: LabelBuilder): void {
    for (const id of this.#ids) if (labels.resolveName(id) === id) labels.set(id, "");
  }

  #extract({ text, labels }: Row, id: number): void {
    const { escaped, valueStart, valueEnd } = this.#scanner;
    const value = escaped ? this.#scanner.unescape() : decodeSanitized(text, valueStart, valueEnd);
    if (value !== undefined) labels.set(labels.resolveName(id), sanitizeText(value));
  }

  #createKey(bytes: Uint8Array): Key {
    const { name, isInvalid } = decodeLogfmtKey(bytes);
    const id = isInvalid ? undefined : this.#targets.get(name);
    return { bytes, id: id ?? -1, isNeeded: id !== undefined, isInvalid, nestedKeys: undefined };
  }
}
