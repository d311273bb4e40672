/**
 * Looks up a stream's own labels by the integer IDs that a NameTable assigns to label names.
 * Pipeline stages add their labels on top of these.
 */
import type { Labels } from "../../model/labels.ts";
import { hashText } from "./decode-text.ts";
import type { NameTable } from "./name-table.ts";

/** Each stream caches values for this many IDs, since the number of names is unbounded. */
const MAX_CACHED_IDS = 256;

export class BaseLabels {
  readonly labels: Labels;
  readonly #names: NameTable;
  #byName: ReadonlyMap<string, string> | undefined;
  /** Values by name ID. Those of later names are added on demand. */
  readonly #values: (string | undefined)[];
  #hashes: number[] | undefined;
  #generation: number;

  constructor(labels: Labels, names: NameTable) {
    this.labels = labels;
    this.#names = names;
    this.#generation = names.generation;
    // Register the names, so that each has an ID.
    for (let index = 0; index < labels.length; index++) names.id(labels[index]![0]);
    this.#values = new Array(Math.min(MAX_CACHED_IDS, names.size)).fill(undefined);
    for (let index = 0; index < labels.length; index++) {
      const id = names.id(labels[index]![0]);
      if (id < MAX_CACHED_IDS) this.#values[id] = labels[index]![1];
    }
  }

  get(id: number): string | undefined {
    return id < this.#values.length ? this.#values[id] : this.#lookUp(id);
  }

  /** A hash of the value of label `index`. */
  hash(index: number): number {
    this.#hashes ??= this.labels.map(([, value]) => hashText(value));
    return this.#hashes[index]!;
  }

  has(id: number): boolean {
    return this.get(id) !== undefined;
  }

  /** Clears the cache if the name table has evicted names, which invalidates their IDs. */
  refresh(): void {
    if (this.#generation === this.#names.generation) return;
    this.#generation = this.#names.generation;
    this.#values.length = 0;
  }

  #lookUp(id: number): string | undefined {
    this.#byName ??= new Map(this.labels);
    if (id >= MAX_CACHED_IDS) return this.#byName.get(this.#names.text(id));
    const end = Math.min(MAX_CACHED_IDS, this.#names.size);
    for (let next = this.#values.length; next < end; next++) {
      this.#values.push(this.#byName.get(this.#names.text(next)));
    }
    return this.#values[id];
  }
}
