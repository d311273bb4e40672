/**
 * Counts the lines of each value of one label, without a series for each. This is the part of a
 * leaf's state that ../columns/top-values.ts fills and finally turns into series.
 */
import { growArray, toDataView } from "../../../../lib/bytes/copy.ts";
import { Interner } from "../../../../lib/bytes/interner.ts";
import type { ReserveMemory } from "./accumulator.ts";
import type { PaneShift } from "./packed-series.ts";

/** The memory of a total and of the interner's tables, for each value that they have room for. */
const BYTES_PER_VALUE = 24;
const PART_OVERHEAD_BYTES = 160;
/** Past this size, only the totals are kept. */
const MAX_SAVED_BYTES = 24 << 20;

/** Some counts of one pane, as pairs of a value's ID and its count. */
interface Part {
  readonly pane: number;
  readonly pairs: Int32Array;
}

/** Queries share `values`, which only grows, and the arrays of the parts, which never change. */
export interface SavedValueCounts {
  readonly values: Interner;
  readonly parts: readonly Part[];
  readonly bytes: number;
}

/** The counts of another thread. Value i is `bytes[offsets[i], offsets[i + 1])`. */
export interface PackedValueCounts {
  readonly bytes: Uint8Array;
  readonly offsets: Int32Array;
  readonly parts: readonly Part[];
  /** If false, there is one part, which has the totals. */
  readonly hasPanes: boolean;
}

export class ValueCounts {
  values = new Interner();
  /** By the ID of a value. The array may be longer or shorter than the list of values. */
  totals = new Float64Array(0);
  readonly #reserve: ReserveMemory;
  #parts: Part[] | undefined;
  #partBytes = 0;
  #reservedBytes = 0;
  /** The number of values whose total is not 0. */
  #usedValues = 0;

  constructor(keepsPanes: boolean, reserve: ReserveMemory) {
    this.#parts = keepsPanes ? [] : undefined;
    this.#reserve = reserve;
  }

  /** The caller may reuse `pairs`. */
  add(pane: number, pairs: Int32Array): void {
    this.#addPart({ pane, pairs: this.#parts ? pairs.slice() : pairs });
  }

  /** Starts from some panes of an earlier query. Nothing may have been added before. */
  restore({ values, parts }: SavedValueCounts, { first, end, shift }: PaneShift): void {
    this.values = values;
    for (const { pane, pairs } of parts)
      if (pane >= first && pane < end) this.#addPart({ pane: pane + shift, pairs });
  }

  /** Returns undefined if there is too much to keep, or most values have left the window. */
  save(): SavedValueCounts | undefined {
    const { values } = this;
    if (this.#parts === undefined || 3 * this.#usedValues < values.count) return undefined;
    return { values, parts: [...this.#parts], bytes: this.#reservedBytes };
  }

  pack(): PackedValueCounts {
    const { bytes, offsets, count } = this.values;
    const listTotals = () => {
      const pairs = new Int32Array(2 * count);
      for (let id = 0; id < count; id++) {
        pairs[2 * id] = id;
        pairs[2 * id + 1] = this.totals[id]!;
      }
      return { pane: 0, pairs };
    };
    const parts = this.#parts ?? [listTotals()];
    const hasPanes = this.#parts !== undefined;
    return { bytes, offsets: offsets.subarray(0, count + 1), parts, hasPanes };
  }

  /** Adds counts of the same panes, and takes their arrays. */
  merge({ bytes, offsets, parts, hasPanes }: PackedValueCounts): void {
    const view = toDataView(bytes);
    const ids = offsets
      .subarray(1)
      .map((end, id) => this.values.intern(view, offsets[id]!, end, 0));
    if (!hasPanes) this.#parts = undefined;
    for (const part of parts) {
      const { pairs } = part;
      for (let index = 0; index < pairs.length; index += 2) pairs[index] = ids[pairs[index]!]!;
      this.#addPart(part);
    }
  }

  #addPart(part: Part): void {
    const { values } = this;
    const { pairs } = part;
    if (this.totals.length < values.count)
      this.totals = growArray(this.totals, values.hashes.length);
    this.#usedValues += addPairs(pairs, this.totals);
    if (this.#parts?.push(part)) this.#partBytes += PART_OVERHEAD_BYTES + pairs.byteLength;
    const bytes = values.bytes.length + BYTES_PER_VALUE * values.hashes.length + this.#partBytes;
    this.#reserve(bytes - this.#reservedBytes);
    this.#reservedBytes = bytes;
    if (bytes > MAX_SAVED_BYTES) this.#parts = undefined;
  }
}

/** Returns the number of totals that were 0. */
function addPairs(pairs: Int32Array, totals: Float64Array): number {
  let added = 0;
  for (let index = 0; index < pairs.length; index += 2) {
    const id = pairs[index]!;
    if (totals[id] === 0) added++;
    totals[id]! += pairs[index + 1]!;
  }
  return added;
}
