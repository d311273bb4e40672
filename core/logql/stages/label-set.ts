/**
 * The final labels of a row. Equal label sets are interned, so grouping compares object identity
 * instead of text.
 */

import { printLabels } from "../../lib/labels/labels.ts";
import { LimitExceeded } from "../../model/errors.ts";
import type { Label, Labels } from "../../model/labels.ts";
import type { FieldSource } from "../../ports/counts.ts";
import { METADATA, PARSED, STREAM } from "./added-labels.ts";

/** Returns the name of a label's category. */
export function sourceName(category: number): FieldSource {
  if (category === STREAM) return "stream";
  return category === METADATA ? "metadata" : "parsed";
}

export class LabelSet {
  /** Sorted by name; values may be empty. */
  readonly labels: Labels;
  /**
   * The category of each label: STREAM, METADATA or PARSED. Unless the interner's `categorize`
   * option is set, the categories are those of the first row that had these labels.
   */
  readonly #categories: Uint8Array;
  #key: string | undefined;
  #metadata: Labels | undefined;
  #parsed: Labels | undefined;

  constructor(labels: Labels, categories: Uint8Array) {
    this.labels = labels;
    this.#categories = categories;
  }

  /** The labels in Loki's text form, computed lazily. Keys are comparable across pipelines. */
  get key(): string {
    this.#key ??= printLabels(this.labels);
    return this.#key;
  }

  /** The stream labels that no stage removed or changed. */
  get stream(): Labels {
    return this.#filterByCategory(STREAM);
  }

  get metadata(): Labels {
    this.#metadata ??= this.#filterByCategory(METADATA);
    return this.#metadata;
  }

  /** Labels from parsers and label_format, including errors. */
  get parsed(): Labels {
    this.#parsed ??= this.#filterByCategory(PARSED);
    return this.#parsed;
  }

  /** The labels with each non-empty value replaced by the name of its category. */
  get sources(): Labels {
    return this.labels.map(([name, value], index) => [
      name,
      value && sourceName(this.#categories[index]!),
    ]);
  }

  #filterByCategory(category: number): Labels {
    const categories = this.#categories;
    const first = categories.indexOf(category);
    const found: Label[] = [];
    if (first < 0) return found;
    for (let index = first, last = categories.lastIndexOf(category); index <= last; index++)
      if (categories[index] === category) found.push(this.labels[index]!);
    return found;
  }

  /** Compares the labels and, if given, the categories. */
  equals(labels: Labels, categories: Uint8Array | undefined): boolean {
    const current = this.labels;
    if (current === labels) return true;
    if (current.length !== labels.length) return false;
    for (let index = 0; index < current.length; index++) {
      const a = current[index]!;
      const b = labels[index]!;
      if (a !== b && (a[1] !== b[1] || a[0] !== b[0])) return false;
      if (categories !== undefined && this.#categories[index] !== categories[index]) return false;
    }
    return true;
  }
}

/** Estimated heap bytes per set and per label, excluding values. */
const SET_BYTES = 150;
const LABEL_BYTES = 40;
/** A stream's cache adds an entry of about this size for each set that it looks up. */
const CACHE_ENTRY_BYTES = 150;

/**
 * Interns the label sets of one pipeline, and throws LimitExceeded if they take too much memory.
 * With `categorize`, equal labels of different categories form different sets.
 */
export class LabelSetInterner {
  readonly #buckets = new Map<number, LabelSet[]>();
  readonly #maxBytes: number;
  readonly #categorize: boolean;
  #bytes = 0;
  #lookups = 0;

  constructor(options: { maxBytes: number; categorize: boolean }) {
    this.#maxBytes = options.maxBytes;
    this.#categorize = options.categorize;
  }

  /** The estimated memory of the interned sets, and of the cache entries that refer to them. */
  get bytes(): number {
    return this.#bytes + CACHE_ENTRY_BYTES * this.#lookups;
  }

  /** Forgets all sets. They stay valid, but equal labels will get a new one. */
  clear(): void {
    this.#buckets.clear();
    this.#bytes = 0;
    this.#lookups = 0;
  }

  /** The labels must be sorted by name, and equal labels must have equal hashes. */
  intern(hash: number, labels: Labels, categories: Uint8Array): LabelSet {
    this.#lookups++;
    const bucket = this.#buckets.get(hash);
    const comparedCategories = this.#categorize ? categories : undefined;
    const existing = bucket?.find((set) => set.equals(labels, comparedCategories));
    if (existing !== undefined) return existing;
    this.#accountMemory(labels);
    const set = new LabelSet(labels, categories);
    if (bucket === undefined) this.#buckets.set(hash, [set]);
    else bucket.push(set);
    return set;
  }

  #accountMemory(labels: Labels): void {
    this.#bytes += SET_BYTES;
    for (const label of labels) this.#bytes += LABEL_BYTES + 2 * label[1].length;
    if (this.#bytes > this.#maxBytes) {
      throw new LimitExceeded(
        "max_query_memory_bytes",
        `the label sets of the query take more than ${this.#maxBytes} bytes; drop or aggregate labels`,
      );
    }
  }
}
