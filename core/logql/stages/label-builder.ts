/**
 * Holds the labels of one log entry (row) while the stages of a pipeline read and change them. They
 * are the stream's labels (the base), plus those that structured metadata and stages add, minus the
 * deleted ones. One builder is reused for all rows, and names are the integer IDs of a NameTable.
 *
 * When a parser extracts a label, the builder immediately applies the query's filter on that label
 * (an early filter), so that the parser can abandon a rejected line.
 */

import { AddedLabels, METADATA, type ValueForm } from "./added-labels.ts";
import type { BaseLabels } from "./base-labels.ts";
import { PRESERVE } from "./error-labels.ts";
import type { NameTable } from "./name-table.ts";

/** A condition on the labels of a row. It may set the row's error. */
export interface LabelPredicate {
  test(labels: LabelBuilder): boolean;
}

/** Tells the builder which labels the query needs from the parsers. */
export interface BuilderHints {
  /** Indexed by name ID: 1 if the query needs that label. Unused if it needs all labels. */
  readonly isNeededById: Uint8Array;
  /** Parsers stop after finding this many needed labels. With 0, they read the whole line. */
  readonly neededCount: number;
  /**
   * Whether a parser error also sets `__preserve_error__`, so that the row does not fail a metric
   * query.
   */
  readonly preserveErrors: boolean;
}

/** For each name ID, the filter that a value must pass as soon as it is parsed. */
export type EarlyFilters = readonly (LabelPredicate | undefined)[];

export class LabelBuilder extends AddedLabels {
  readonly names: NameTable;
  readonly #hints: BuilderHints;
  readonly #preserveErrorId: number;
  #base: BaseLabels;

  readonly #deleted: number[] = [];
  #foundCount = 0;

  /** The value of `__error__`, or "" if the row has no error. */
  error = "";
  /** The value of `__error_details__`, or "". */
  details = "";
  /** Whether the last `json` stage found an object. Undefined if only the line's text can tell. */
  isJson: boolean | undefined = false;
  /** The early filters of the running parser. */
  earlyFilters: EarlyFilters = [];

  constructor(names: NameTable, base: BaseLabels, hints: BuilderHints) {
    super();
    this.names = names;
    this.#base = base;
    this.#hints = hints;
    this.#preserveErrorId = names.id(PRESERVE);
  }

  get base(): BaseLabels {
    return this.#base;
  }

  get deleted(): readonly number[] {
    return this.#deleted;
  }

  /** True once all needed labels are extracted, so that parsers may stop. */
  get isComplete(): boolean {
    return this.#foundCount === this.#hints.neededCount && this.#foundCount > 0;
  }

  /** True when the labels are those of the stream. Error details alone do not count. */
  get isUnchanged(): boolean {
    return this.count === 0 && this.#deleted.length === 0 && this.error === "";
  }

  /** Whether the row has `__preserve_error__`, so that its error does not fail a metric query. */
  get isPreserved(): boolean {
    return this.get(this.#preserveErrorId) === "true";
  }

  /** Starts a row whose line is in `text`. */
  reset(base: BaseLabels, text: Uint8Array): void {
    this.clear(text);
    this.#foundCount = 0;
    if (this.#deleted.length > 0) this.#deleted.length = 0;
    this.#base = base;
    this.error = "";
    this.details = "";
    this.isJson = false;
  }

  get(id: number): string | undefined {
    const slot = this.findSlot(id);
    if (slot >= 0) return this.value(slot);
    if (this.#deleted.length > 0 && this.#deleted.includes(id)) return undefined;
    return this.#base.get(id);
  }

  /**
   * Whether the label's value equals `text`, avoiding a decode where possible. `bytes` is `text` in
   * UTF-8, or undefined to force a string comparison.
   */
  equals(id: number, text: string, bytes: Uint8Array | undefined): boolean {
    const slot = this.findSlot(id);
    if (slot >= 0 && bytes !== undefined && this.isPlain(slot))
      return this.equalsBytes(slot, bytes);
    return (this.get(id) ?? "") === text;
  }

  /**
   * Adds a structured metadata label. If the stream has a label of that name, `_extracted` is
   * appended.
   */
  setMetadata(id: number, value: string, hash: number): void {
    this.setText(this.#base.has(id) ? this.names.getExtractedId(id) : id, value, hash, METADATA);
  }

  /** Whether the value of any structured metadata label passes the test. */
  someMetadata(test: (value: string) => boolean): boolean {
    for (let slot = 0; slot < this.count; slot++) {
      if (this.category(slot) === METADATA && test(this.value(slot))) return true;
    }
    return false;
  }

  delete(id: number): void {
    const slot = this.findSlot(id);
    if (slot >= 0) this.remove(slot);
    if (!this.#deleted.includes(id)) this.#deleted.push(id);
  }

  /**
   * Returns the name ID to use for a parsed label, with `_extracted` appended if the stream or its
   * metadata already has the name.
   */
  resolveName(id: number): number {
    if (this.#base.has(id)) return this.names.getExtractedId(id);
    const slot = this.findSlot(id);
    return slot >= 0 && this.category(slot) === METADATA ? this.names.getExtractedId(id) : id;
  }

  /** Adds a parsed label from a byte range of the line. Returns false to drop the row. */
  extract(nameId: number, form: ValueForm, start: number, end: number): boolean {
    const id = this.resolveName(nameId);
    // If a name is parsed twice, the first value wins.
    if (this.isParsed(id)) return true;
    this.setBytes(id, form, start, end);
    return this.#countAndFilter(id);
  }

  /** Like `extract`, for a decoded value. */
  extractText(nameId: number, value: string): boolean {
    const id = this.resolveName(nameId);
    if (this.isParsed(id)) return true;
    this.set(id, value);
    return this.#countAndFilter(id);
  }

  /** Like `extractText`, but overwrites an earlier parsed value. */
  replaceText(nameId: number, value: string): boolean {
    const id = this.resolveName(nameId);
    if (!this.isParsed(id)) return this.extractText(nameId, value);
    this.set(id, value);
    return this.#passesEarlyFilter(id);
  }

  /** Records a parser error. */
  fail(error: string, details: string): void {
    this.error = error;
    this.details = details;
    if (this.#hints.preserveErrors) this.set(this.#preserveErrorId, "true");
  }

  #countAndFilter(id: number): boolean {
    if (id < this.#hints.isNeededById.length && this.#hints.isNeededById[id] === 1)
      this.#foundCount++;
    return this.#passesEarlyFilter(id);
  }

  #passesEarlyFilter(id: number): boolean {
    if (id >= this.earlyFilters.length) return true;
    const early = this.earlyFilters[id];
    return early === undefined || early.test(this);
  }
}
