/**
 * The labels of the row at hand: those of the stream below, what structured metadata
 * and stages added above, and what stages deleted.
 */

import { AddedLabels, METADATA, type ValueForm } from "./added-labels.ts";
import { PRESERVE } from "./error-labels.ts";
import type { Names } from "./names.ts";
import type { StreamBase } from "./stream-base.ts";

/** A condition on the labels of a row. It may set the row's error. */
export interface LabelTest {
  test(labels: LabelBuilder): boolean;
}

/** What parsers are told: see hints.ts. */
export interface BuilderHints {
  /** By number of name, 1 for a label that is wanted when not all are. */
  readonly wanted: Uint8Array;
  /** Parsers stop when they have found so many; 0 when they read the whole line. */
  readonly wantedCount: number;
  /** Marks the rows of failed parsers as kept on purpose. */
  readonly preserveErrors: boolean;
}

/** By number of name, the filter that a parsed value must pass at once. */
export type EarlyTests = readonly (LabelTest | undefined)[];

export class LabelBuilder extends AddedLabels {
  readonly names: Names;
  readonly #hints: BuilderHints;
  readonly #preserve: number;
  #base: StreamBase;

  readonly #deleted: number[] = [];
  #found = 0;

  error = "";
  details = "";
  /** Those of the parser at work. */
  early: EarlyTests = [];

  constructor(names: Names, base: StreamBase, hints: BuilderHints) {
    super();
    this.names = names;
    this.#base = base;
    this.#hints = hints;
    this.#preserve = names.id(PRESERVE);
  }

  get base(): StreamBase {
    return this.#base;
  }

  get deleted(): readonly number[] {
    return this.#deleted;
  }

  /** True when all labels that were asked for are there: parsers may stop. */
  get complete(): boolean {
    return this.#found === this.#hints.wantedCount && this.#found > 0;
  }

  /** True when the labels are those of the stream. Error details alone do not count. */
  get untouched(): boolean {
    return this.count === 0 && this.#deleted.length === 0 && this.error === "";
  }

  /** True for a row whose error the query asks for: it counts. */
  get isPreserved(): boolean {
    return this.get(this.#preserve) === "true";
  }

  /** Starts a row whose line is in `text`. */
  reset(base: StreamBase, text: Uint8Array): void {
    this.clear(text);
    this.#found = 0;
    if (this.#deleted.length > 0) this.#deleted.length = 0;
    this.#base = base;
    this.error = "";
    this.details = "";
  }

  get(id: number): string | undefined {
    const slot = this.slotOf(id);
    if (slot >= 0) return this.value(slot);
    if (this.#deleted.length > 0 && this.#deleted.includes(id)) return undefined;
    return this.#base.get(id);
  }

  /**
   * Whether the label has this value, without making a string of it. `bytes` is the value in UTF-8,
   * or undefined when only decoding can tell (texts that cleaning may produce).
   */
  equals(id: number, text: string, bytes: Uint8Array | undefined): boolean {
    const slot = this.slotOf(id);
    if (slot >= 0 && bytes !== undefined && this.isPlain(slot)) return this.hasBytes(slot, bytes);
    return (this.get(id) ?? "") === text;
  }

  /** Structured metadata: a name that the stream has gets `_extracted`. */
  setMetadata(id: number, value: string, hash: number): void {
    this.setText(this.#base.has(id) ? this.names.extracted(id) : id, value, hash, METADATA);
  }

  delete(id: number): void {
    const slot = this.slotOf(id);
    if (slot >= 0) this.remove(slot);
    if (!this.#deleted.includes(id)) this.#deleted.push(id);
  }

  /** The name under which a parser's label goes: with `_extracted` when stream or metadata have it. */
  target(id: number): number {
    if (this.#base.has(id)) return this.names.extracted(id);
    const slot = this.slotOf(id);
    return slot >= 0 && this.category(slot) === METADATA ? this.names.extracted(id) : id;
  }

  /** Takes a label that a parser found in the bytes of the line. False drops the row. */
  extract(name: number, form: ValueForm, start: number, end: number): boolean {
    const id = this.target(name);
    if (this.isParsed(id)) return true;
    this.setBytes(id, form, start, end);
    return this.#passes(id);
  }

  /** The same with a value that is text already. */
  extractText(name: number, value: string): boolean {
    const id = this.target(name);
    if (this.isParsed(id)) return true;
    this.set(id, value);
    return this.#passes(id);
  }

  /** The same for a value that takes the place of an earlier one. */
  replaceText(name: number, value: string): boolean {
    const id = this.target(name);
    if (!this.isParsed(id)) return this.extractText(name, value);
    this.set(id, value);
    return this.#passesEarly(id);
  }

  /** A parser failed. */
  fail(error: string, details: string): void {
    this.error = error;
    this.details = details;
    if (this.#hints.preserveErrors) this.set(this.#preserve, "true");
  }

  #passes(id: number): boolean {
    if (id < this.#hints.wanted.length && this.#hints.wanted[id] === 1) this.#found++;
    return this.#passesEarly(id);
  }

  #passesEarly(id: number): boolean {
    if (id >= this.early.length) return true;
    const early = this.early[id];
    return early === undefined || early.test(this);
  }
}
