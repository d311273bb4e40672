/**
 * Numbers the shapes of a row group. A shape is a variant followed by distinct field numbers. Each
 * set of fields takes two codes at most: one for the order in which it came first, and an unordered
 * one for all other orders. A logger that prints a hash map therefore has few shapes.
 */
import { mix } from "../../lib/bytes/hash.ts";

/** The shape code of a row that has no shape. */
export const NO_SHAPE_CODE = 0;

/**
 * Past the first number of fields in all shapes, a new set must have occurred a few times. The rest
 * is thus left for regular lines, however many sets another stream makes up.
 */
const MAX_TOTAL_FIELDS = 1 << 17;
const MAX_FIELDS_WITH_RESERVE = MAX_TOTAL_FIELDS + (1 << 14);
const MIN_OCCURRENCES = 4;
const MAX_PROBES = 8;
/** Keeps the hashes small integers in every engine. */
const HASH_MASK = (1 << 29) - 1;

interface FieldSet {
  readonly shape: number[];
  orderedCode: number;
  unorderedCode: number;
}

export class ShapeTable {
  /** Entry i has the code i + 1. */
  readonly shapes: number[][] = [];
  readonly unorderedCodes: number[] = [];
  readonly #sets = new Map<number, FieldSet>();
  /** How often each hash was turned away. */
  readonly #occurrences = new Map<number, number>();
  /** For each field, the number of the last comparison whose shape had it. */
  readonly #marks: number[] = [];
  #comparisons = 0;
  #totalFields = 0;
  #lastSet: FieldSet | undefined;

  get isFull(): boolean {
    return this.#totalFields >= MAX_TOTAL_FIELDS;
  }

  /** Returns the code of `shape[0, length)`, which stands for so many `rows`, or NO_SHAPE_CODE. */
  intern(shape: Uint16Array, length: number, isUnordered: boolean, rows: number): number {
    let set = this.#lastSet;
    let isInOrder = set !== undefined && isSameList(set.shape, shape, length);
    if (!isInOrder) {
      set = this.#findSet(shape, length, rows);
      isInOrder = set !== undefined && isSameList(set.shape, shape, length);
      this.#lastSet = set;
    }
    if (set === undefined) return NO_SHAPE_CODE;
    if (isInOrder && !isUnordered) {
      set.orderedCode ||= this.#addShape(set);
      return set.orderedCode;
    }
    if (set.unorderedCode === NO_SHAPE_CODE) {
      set.unorderedCode = this.#addShape(set);
      this.unorderedCodes.push(set.unorderedCode);
    }
    return set.unorderedCode;
  }

  #addShape({ shape }: FieldSet): number {
    this.#totalFields += shape.length;
    return this.shapes.push(shape);
  }

  #findSet(shape: Uint16Array, length: number, rows: number): FieldSet | undefined {
    let hash = MAX_PROBES * shape[0]!;
    for (let slot = 1; slot < length; slot++)
      hash = (hash + mix(mix(-1, shape[slot]!), 0)) & HASH_MASK;
    for (let probe = 0; probe < MAX_PROBES; probe++, hash++) {
      const set = this.#sets.get(hash);
      if (set === undefined) return this.#addSet(hash, shape.subarray(0, length), rows);
      if (isSameList(set.shape, shape, length) || this.#isSameSet(set.shape, shape, length))
        return set;
    }
    return undefined;
  }

  #addSet(hash: number, shape: Uint16Array, rows: number): FieldSet | undefined {
    if (this.#totalFields >= MAX_FIELDS_WITH_RESERVE) return undefined;
    if (this.isFull) {
      const occurrences = (this.#occurrences.get(hash) ?? 0) + rows;
      this.#occurrences.set(hash, occurrences);
      if (occurrences < MIN_OCCURRENCES) return undefined;
    }
    const set = {
      shape: Array.from(shape),
      orderedCode: NO_SHAPE_CODE,
      unorderedCode: NO_SHAPE_CODE,
    };
    for (const field of shape) while (this.#marks.length <= field) this.#marks.push(0);
    this.#sets.set(hash, set);
    return set;
  }

  #isSameSet(known: readonly number[], shape: Uint16Array, length: number): boolean {
    if (known.length !== length || known[0] !== shape[0]) return false;
    const marks = this.#marks;
    const mark = ++this.#comparisons;
    for (let slot = 1; slot < length; slot++) marks[known[slot]!] = mark;
    for (let slot = 1; slot < length; slot++) if (marks[shape[slot]!] !== mark) return false;
    return true;
  }
}

function isSameList(known: readonly number[], shape: Uint16Array, length: number): boolean {
  if (known.length !== length) return false;
  for (let slot = 0; slot < length; slot++) if (known[slot] !== shape[slot]) return false;
  return true;
}
