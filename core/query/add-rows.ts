/** Adds the rows of an outline to a range aggregation, by what the stages made of their kinds. */
import type { LabelSet } from "../logql/stages/label-set.ts";
import type { RowRuns } from "./cut-rows.ts";
import type { LeafRun } from "./operators/range/leaf.ts";
import type { KindNumbers, KindSamples, KindsOfRows } from "./row-kinds.ts";
import { addByKind } from "./rows-by-kind.ts";
import type { UnwrappedColumn } from "./unwrapped-values.ts";

interface CountedRows extends KindSamples {
  /** Where each row's bytes end, when it is them that count. */
  readonly bytes: Uint32Array | undefined;
  /** Values that rows do not share with their kind. */
  readonly own: UnwrappedColumn | undefined;
}

/** All rows are of one kind: what lies between two edges is known without looking at each. */
export function addAlike(
  leaf: LeafRun,
  { panes, starts }: RowRuns,
  { sets: [set], values, bytes }: CountedRows,
): void {
  if (set === undefined) return;
  for (let run = 0; run < panes.length; run++) {
    const from = starts[run]!;
    const end = starts[run + 1]!;
    if (bytes !== undefined) leaf.addSum(set, panes[run]!, bytes[end]! - bytes[from]!);
    else if (leaf.addsUp) leaf.addSum(set, panes[run]!, (end - from) * values[0]!);
    else for (let row = from; row < end; row++) leaf.addValue(set, panes[run]!, values[0]!);
  }
}

export function addKinds(
  leaf: LeafRun,
  runs: RowRuns,
  rows: CountedRows,
  ofRows: KindsOfRows,
): void {
  const isShared = rows.bytes === undefined && rows.own === undefined;
  if (leaf.addsUp && isShared && addByKind(leaf, runs, rows, ofRows)) return;
  const kinds = ofRows.numbers;
  const places = new Map<LabelSet, number>();
  const groupOf = new Int32Array(rows.sets.length).fill(-1);
  rows.sets.forEach((set, kind) => {
    if (set === undefined) return;
    if (!places.has(set)) places.set(set, places.size);
    groupOf[kind] = places.get(set)!;
  });
  if (places.size === 0) return;
  if (samples.rows.length < kinds.length) samples = roomFor(2 * kinds.length);
  const count = pickRows(kinds, groupOf, runs);
  fillValues(count, kinds, rows);
  (leaf.addsUp ? addSums : addEach)(leaf, runs, [...places.keys()], count);
}

/** Scratch: the rows that count, with the number of their series and their value. Short loops over it are compiled soon. */
let samples = roomFor(0);

function roomFor(rows: number) {
  return {
    rows: new Int32Array(rows),
    groups: new Int32Array(rows),
    values: new Float64Array(rows),
  };
}

/** Gives how many count. Without a branch, which could not be foreseen: the next row overwrites one that does not. */
function pickRows(kinds: KindNumbers, groupOf: Int32Array, { starts }: RowRuns): number {
  const { rows, groups } = samples;
  let count = 0;
  for (let row = starts[0]!, end = starts.at(-1)!; row < end; row++) {
    const group = groupOf[kinds[row]!]!;
    rows[count] = row;
    groups[count] = group;
    count += ~group >>> 31;
  }
  return count;
}

function fillValues(
  count: number,
  kinds: KindNumbers,
  { values: ofKind, bytes, own }: CountedRows,
): void {
  const { rows, values } = samples;
  for (let index = 0; index < count; index++) {
    const row = rows[index]!;
    const number = own === undefined ? 0 : own.column.numbers[row]!;
    if (bytes !== undefined) values[index] = bytes[row + 1]! - bytes[row]!;
    else values[index] = number === 0 ? ofKind[kinds[row]!]! : own!.values[number]!;
  }
}

function addEach(
  leaf: LeafRun,
  { panes, starts }: RowRuns,
  sets: readonly LabelSet[],
  count: number,
): void {
  const { rows, groups, values } = samples;
  for (let index = 0, run = 0; index < count; index++) {
    while (rows[index]! >= starts[run + 1]!) run++;
    leaf.addValue(sets[groups[index]!]!, panes[run]!, values[index]!);
  }
}

function addSums(
  leaf: LeafRun,
  { panes, starts }: RowRuns,
  sets: readonly LabelSet[],
  count: number,
): void {
  const { rows, groups, values } = samples;
  // Of each series the run that it was seen in last, from 1 on, and its sum there.
  const seenIn = new Int32Array(sets.length);
  const sums = new Float64Array(sets.length);
  for (let index = 0, run = 1; index < count; index++) {
    while (rows[index]! >= starts[run]!) run++;
    const group = groups[index]!;
    const before = seenIn[group]!;
    if (before !== run) {
      if (before > 0) leaf.addSum(sets[group]!, panes[before - 1]!, sums[group]!);
      seenIn[group] = run;
      sums[group] = 0;
    }
    sums[group]! += values[index]!;
  }
  seenIn.forEach((run, group) => {
    if (run > 0) leaf.addSum(sets[group]!, panes[run - 1]!, sums[group]!);
  });
}
