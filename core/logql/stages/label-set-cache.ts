/**
 * Caches the final, sorted LabelSet of log entries (rows) that have passed a pipeline. Building a
 * set for every row would dominate a query. A cache is keyed by the row's difference from its
 * stream: the labels that were added or deleted.
 *
 * The cache has two levels. In the stream {app="x"}, `| logfmt` gives the lines `level=info` and
 * `level=warn`:
 *
 *   - one Shape, with the sorted names and where each value comes from (`app` from the stream,
 *     `level` from the first added label), so that a row with new values needs no sorting;
 *   - an Entry each, with the values and the finished set.
 */

import { growArray } from "../../lib/bytes/copy.ts";
import { compareText } from "../../lib/bytes/text.ts";
import type { Label, Labels } from "../../model/labels.ts";
import type { Grouping } from "../syntax/ast.ts";
import { PARSED, STREAM } from "./added-labels.ts";
import { BaseLabels } from "./base-labels.ts";
import { hashText } from "./decode-text.ts";
import { DETAILS, ERROR } from "./error-labels.ts";
import type { LabelBuilder } from "./label-builder.ts";
import { type LabelSet, type LabelSetInterner, sourceName } from "./label-set.ts";
import type { NameTable } from "./name-table.ts";

/** A row's difference from its stream, and the resulting label set. */
interface Entry {
  readonly shape: Shape;
  readonly values: readonly string[];
  readonly set: LabelSet;
  /** The next entry with the same hash. */
  readonly next: Entry | undefined;
}

/** The cache is cleared at this size; the pipeline still interns every set. */
const MAX_ENTRIES = 8192;
const MAX_SHAPES = 1024;

export class LabelSetCache {
  readonly #base: BaseLabels;
  readonly #interner: LabelSetInterner;
  readonly #names: NameTable;
  readonly #projection: Projection;
  readonly #errorId: number;
  readonly #detailsId: number;
  readonly #shapes = new Map<number, Shape>();
  readonly #entries = new Map<number, Entry>();
  #lastShape: Shape | undefined;
  #lastEntry: Entry | undefined;
  #unchangedSet: LabelSet | undefined;
  #unchangedBase: BaseLabels | undefined;

  /** The current row's difference. A deleted name is stored as `~id`, which is negative. */
  #ids = new Int32Array(64);
  #hashes = new Int32Array(64);
  #origins = new Uint8Array(64);
  readonly #values: string[] = [];
  #count = 0;
  #shapeHash = 0;
  #entryHash = 0;

  constructor(base: BaseLabels, sets: LabelSetInterner, names: NameTable, projection: Projection) {
    this.#base =
      projection.kind === "sources" ? new BaseLabels(streamSources(base.labels), names) : base;
    this.#interner = sets;
    this.#names = names;
    this.#projection = projection;
    this.#errorId = names.id(ERROR);
    this.#detailsId = names.id(DETAILS);
  }

  /** Must be called when name IDs have been invalidated. */
  clear(): void {
    this.#shapes.clear();
    this.#entries.clear();
    this.#lastShape = undefined;
    this.#lastEntry = undefined;
  }

  /**
   * Returns the interned set of the row's labels, after applying the projection. With a `by`
   * grouping, a row without an error may be of any stream.
   */
  resolve(labels: LabelBuilder): LabelSet {
    if (labels.isUnchanged && this.#unchangedBase === labels.base) return this.#unchangedSet!;
    this.#collectDifference(labels);
    const shape = this.#getShape(labels.error !== "");
    if (this.#lastEntry === undefined || !this.#matchesCurrentRow(this.#lastEntry, shape))
      this.#lastEntry = this.#findEntry(shape);
    if (labels.isUnchanged) {
      this.#unchangedSet = this.#lastEntry.set;
      this.#unchangedBase = labels.base;
    }
    return this.#lastEntry.set;
  }

  #findEntry(shape: Shape): Entry {
    this.#entryHash = 0;
    for (let index = 0; index < this.#count; index++)
      this.#entryHash = mixHash(this.#entryHash, this.#ids[index]!, this.#valueHash(index));
    let entry = this.#entries.get(this.#entryHash);
    while (entry !== undefined && !this.#matchesCurrentRow(entry, shape)) entry = entry.next;
    return entry ?? this.#addEntry(shape);
  }

  #collectDifference(labels: LabelBuilder): void {
    this.#count = 0;
    this.#shapeHash = 0;
    // An unchanged row has no difference, even if it has error details. A `by` grouping still
    // collects its labels below, because its shape takes none from the stream.
    if (labels.isUnchanged && this.#projection.kind !== "by") return;
    if (this.#projection.kind === "sources") {
      this.#collectSources(labels);
      return;
    }
    const projection = labels.error === "" ? this.#projection : KEEP_ALL;
    if (projection.kind === "by") {
      for (const id of projection.ids) {
        const value = labels.get(id);
        if (value !== undefined)
          this.#addToDifference(id, value, labels.getHash(id), labels.getOrigin(id));
      }
      return;
    }
    const without = projection.kind === "without" ? projection.ids : undefined;
    for (let slot = 0; slot < labels.count; slot++) {
      const id = labels.id(slot);
      if (without?.has(id)) continue;
      const value = labels.value(slot);
      this.#addToDifference(id, value, labels.hash(slot), labels.category(slot));
    }
    for (const id of labels.deleted) this.#addToDifference(~id, "", 0, STREAM);
    if (labels.error !== "") this.#pushError(this.#errorId, labels.error);
    // If `__error__` was dropped, a grouping omits `__error_details__` too.
    if (labels.details !== "" && projection.kind === "all") {
      this.#pushError(this.#detailsId, labels.details);
    }
  }

  /** Collects the sources of the added labels, without decoding their values. */
  #collectSources(labels: LabelBuilder): void {
    for (let slot = 0; slot < labels.count; slot++) {
      const id = labels.id(slot);
      const category = labels.category(slot);
      const source = labels.equals(id, "", NO_BYTES) ? "" : sourceName(category);
      // There are only a few source names, so the length serves as the hash.
      this.#addToDifference(id, source, source.length, category);
    }
    for (const id of labels.deleted) this.#addToDifference(~id, "", 0, STREAM);
  }

  #pushError(id: number, text: string): void {
    this.#addToDifference(id, text, hashText(text), PARSED);
  }

  #addToDifference(id: number, value: string, hash: number, origin: number): void {
    if (this.#count === this.#ids.length) this.#grow();
    this.#ids[this.#count] = id;
    this.#hashes[this.#count] = hash;
    this.#origins[this.#count] = origin;
    this.#values[this.#count++] = value;
    this.#shapeHash = mixHash(this.#shapeHash, id, origin);
  }

  #grow(): void {
    this.#ids = growArray(this.#ids);
    this.#hashes = growArray(this.#hashes);
    this.#origins = growArray(this.#origins);
  }

  #matchesCurrentRow(entry: Entry, shape: Shape): boolean {
    if (entry.shape !== shape) return false;
    const { values } = entry;
    for (let index = 0; index < values.length; index++) {
      if (values[index] !== this.#values[index]) return false;
    }
    return true;
  }

  #addEntry(shape: Shape): Entry {
    if (this.#entries.size >= MAX_ENTRIES) this.#entries.clear();
    const values = this.#values.slice(0, this.#count);
    const set = this.#buildLabelSet(shape);
    const entry: Entry = { shape, values, set, next: this.#entries.get(this.#entryHash) };
    this.#entries.set(this.#entryHash, entry);
    return entry;
  }

  #buildLabelSet(shape: Shape): LabelSet {
    const { names, sources } = shape;
    const labels = new Array<Label>(sources.length);
    // Consecutive rows share most of their values, and so can share those labels.
    const previous = this.#lastEntry?.shape === shape ? this.#lastEntry.set.labels : undefined;
    let hash = sources.length;
    for (let index = 0; index < sources.length; index++) {
      const source = sources[index]!;
      if (source < 0) labels[index] = this.#base.labels[~source]!;
      else if (previous?.[index]?.[1] === this.#values[source]!) labels[index] = previous[index]!;
      else labels[index] = [names[index]!, this.#values[source]!];
      const value = source < 0 ? this.#base.hash(~source) : this.#valueHash(source);
      hash = mixHash(hash, shape.nameHashes[index]!, value);
    }
    return this.#interner.intern(hash, labels, shape.categories);
  }

  /**
   * Returns a value's hash. Stream labels selected by a `by` grouping have no stored hash, so it is
   * computed here.
   */
  #valueHash(source: number): number {
    return this.#origins[source] === STREAM
      ? hashText(this.#values[source]!)
      : this.#hashes[source]!;
  }

  #getShape(hasError: boolean): Shape {
    if (this.#lastShape !== undefined && this.#matchesShape(this.#lastShape, hasError)) {
      return this.#lastShape;
    }
    let shape = this.#shapes.get(this.#shapeHash);
    if (shape === undefined || !this.#matchesShape(shape, hasError)) {
      shape = this.#newShape(hasError);
      if (this.#shapes.size >= MAX_SHAPES) this.#shapes.clear();
      this.#shapes.set(this.#shapeHash, shape);
    }
    this.#lastShape = shape;
    return shape;
  }

  #matchesShape({ ids, origins, hasError }: Shape, error: boolean): boolean {
    if (ids.length !== this.#count || hasError !== error) return false;
    for (let index = 0; index < ids.length; index++) {
      if (ids[index] !== this.#ids[index] || origins[index] !== this.#origins[index]) return false;
    }
    return true;
  }

  #newShape(hasError: boolean): Shape {
    const ids = this.#ids.slice(0, this.#count);
    const origins = this.#origins.slice(0, this.#count);
    const stream = { base: this.#base, names: this.#names, projection: this.#projection };
    return makeShape({ ids, origins, hasError }, stream);
  }
}

const KEEP_ALL: Projection = { kind: "all" };
const NO_BYTES = new Uint8Array(0);

function mixHash(hash: number, a: number, b: number): number {
  const mixed = Math.imul(hash ^ a, 0x85ebca6b);
  return Math.imul((mixed ^ (mixed >>> 13)) + b, 0xc2b2ae35);
}

/**
 * Selects the labels that a row keeps, like a `by` or `without` clause. A row with an error keeps
 * all its labels. The kind "sources" keeps all labels except errors, and replaces each non-empty
 * value with where it came from: the stream, metadata or a parser.
 */
export type Projection =
  | { readonly kind: "all" }
  | { readonly kind: "sources" }
  | { readonly kind: "by"; readonly ids: readonly number[] }
  | { readonly kind: "without"; readonly ids: ReadonlySet<number> };

/** Groups rows by their label names and by where each came from (stream, metadata or a parser). */
export const SOURCES_GROUPING: Grouping = { without: true, names: [], bySource: true };

/** Applies the "sources" projection to the labels of a stream. */
function streamSources(labels: Labels): Labels {
  return labels.map(([name, value]) => [name, value && sourceName(STREAM)]);
}

export function createProjection(grouping: Grouping | undefined, names: NameTable): Projection {
  if (grouping === undefined) return { kind: "all" };
  if (grouping.bySource) return { kind: "sources" };
  if (grouping.visibleNames)
    return { kind: "by", ids: grouping.visibleNames.map((name) => names.id(name)) };
  const ids = grouping.names.map((name) => names.id(name));
  return grouping.without
    ? { kind: "without", ids: new Set(ids) }
    : { kind: "by", ids: [...new Set(ids)] };
}

/**
 * The layout of a label set, without the values. `names` holds the sorted final label names.
 * `nameHashes`, `categories` (the origins) and `sources` are parallel to it.
 */
interface Shape {
  /**
   * The name IDs in which the rows differ from their stream (complemented if deleted), and their
   * origins.
   */
  readonly ids: Int32Array;
  readonly origins: Uint8Array;
  readonly hasError: boolean;
  readonly names: readonly string[];
  readonly nameHashes: Int32Array;
  readonly categories: Uint8Array;
  /**
   * The source of each value: an index into `ids`, or the complement of an index into the stream's
   * labels.
   */
  readonly sources: Int32Array;
}

const NO_IDS: ReadonlySet<number> = new Set();

function makeShape(
  { ids, origins, hasError }: Pick<Shape, "ids" | "origins" | "hasError">,
  { base, names, projection }: { base: BaseLabels; names: NameTable; projection: Projection },
): Shape {
  const found = new Map<string, { source: number; category: number }>();
  if (projection.kind !== "by" || hasError) {
    const without = projection.kind === "without" && !hasError ? projection.ids : NO_IDS;
    for (let index = 0; index < base.labels.length; index++) {
      const name = base.labels[index]![0];
      if (!without.has(names.id(name))) found.set(name, { source: ~index, category: STREAM });
    }
  }
  // Deletions come first, so that a label that was set again survives.
  for (let index = 0; index < ids.length; index++) {
    if (ids[index]! < 0) found.delete(names.text(~ids[index]!));
  }
  for (let index = 0; index < ids.length; index++) {
    if (ids[index]! < 0) continue;
    const name = names.text(ids[index]!);
    found.set(name, { source: index, category: origins[index]! });
  }
  const sortedNames = [...found.keys()].sort(compareText);
  const nameHashes = new Int32Array(found.size);
  const categories = new Uint8Array(found.size);
  const sources = new Int32Array(found.size);
  for (let index = 0; index < found.size; index++) {
    const { source, category } = found.get(sortedNames[index]!)!;
    nameHashes[index] = hashText(sortedNames[index]!);
    categories[index] = category;
    sources[index] = source;
  }
  return { ids, origins, hasError, names: sortedNames, nameHashes, categories, sources };
}
