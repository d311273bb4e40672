/**
 * The result of running a metric query's pipeline on a block of log entries: one numeric sample,
 * with its labels, for each entry (row) that passed. `count_over_time` gives each sample the value
 * 1, and `bytes_over_time` the size of its line.
 */
import type { Block } from "../../model/block.ts";
import type { LabelSet } from "./label-set.ts";
import { concatLabelSets, concatRowIndexes, NO_ROWS } from "./matched-rows.ts";
import type { Digest } from "./series-digest.ts";

/** The caller must not modify the arrays. */
export interface Samples {
  readonly count: number;
  /** Indexes into the block, ascending. */
  readonly rows: Uint32Array;
  /** One label set per sample, or a single set that all samples share. */
  readonly labels: readonly LabelSet[] | LabelSet;
  readonly values: Float64Array;
  /** If the grouping hides labels, what tells apart the series of samples with one label set. */
  readonly digests?: readonly Digest[] | undefined;
}

/**
 * Samples that were computed for many rows at once. Row i of a selection has the outcome
 * `outcomes[tuples[i]]`: a sample, undefined if it is dropped, or a string if the stages must decide.
 */
export interface KnownSamples {
  readonly tuples: Int32Array;
  readonly outcomes: readonly (KnownSample | string | undefined)[];
}

export interface KnownSample {
  readonly series: LabelSet;
  readonly value: number;
  readonly digest?: Digest | undefined;
  /** If set, row i has the value `numbers[codes[i]]` instead. */
  readonly source:
    | { readonly codes: ArrayLike<number>; readonly numbers: Float64Array | undefined }
    | undefined;
}

let ONES = new Float64Array(1024).fill(1);

/** Returns `count` ones, as a view of a shared array that must not be modified. */
export function ones(count: number): Float64Array {
  if (count > ONES.length) ONES = new Float64Array(2 * count).fill(1);
  return ONES.subarray(0, count);
}

export function lineSizes({ starts, ends }: Block, rows: Uint32Array): Float64Array {
  const sizes = new Float64Array(rows.length);
  for (let index = 0; index < rows.length; index++) {
    sizes[index] = ends[rows[index]!]! - starts[rows[index]!]!;
  }
  return sizes;
}

/** Concatenates the samples of ascending row ranges of one block. */
export function concatSamples(parts: readonly Samples[]): Samples {
  const nonEmpty = parts.filter(({ count }) => count > 0);
  if (nonEmpty.length <= 1) return nonEmpty[0] ?? NO_SAMPLES;
  const rows = concatRowIndexes(nonEmpty);
  const values = new Float64Array(rows.length);
  let offset = 0;
  for (const part of nonEmpty) {
    values.set(part.values, offset);
    offset += part.count;
  }
  const digests = nonEmpty[0]!.digests && nonEmpty.flatMap((part) => part.digests!);
  return { count: rows.length, rows, labels: concatLabelSets(nonEmpty), values, digests };
}

export const NO_SAMPLES: Samples = {
  count: 0,
  rows: NO_ROWS,
  labels: [],
  values: new Float64Array(0),
};
