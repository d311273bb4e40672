/**
 * Finds the runs of an ingester's chunks in the row groups of its parts. Every chunk may have a run in
 * every group, so runs are listed one group at a time, and only after a search has found rows in it.
 */

import { lowerBound } from "../../../lib/bytes/lower-bound.ts";
import type { StreamId } from "../../../model/block.ts";
import { cacheLast } from "../../../model/maps.ts";
import { nsToMsCeil } from "../../../model/time.ts";
import type { RowSet } from "../../../ports/chunk-index.ts";
import type { IndexedGroup, MemorySpan, PartRun, RunTable } from "../../../ports/log-source.ts";
import { findNextRow } from "../../../storage/segment/row-set.ts";
import type { ScanBounds, ScanTarget } from "../spans/scan-order.ts";
import type { GroupRuns } from "./batch-rows.ts";

/** The numbers of a target: its key, the parts that count, and the time in which it is needed. */
const KEY = 0;
const FIRST_PART = 1;
const LAST_PART = 2;
const FIRST_MS = 3;
const LAST_MS = 4;
/** 1 if no other span may have its rows too. */
const IS_ALONE = 5;
/** The number of its stream's class, or UNCLASSIFIED. */
const CLASS = 6;
const FIELDS = 7;
const UNCLASSIFIED = -1;

/** Targets with their numbers side by side, so that a loop over 100,000 does not visit their objects. */
interface TargetTable<Numbers extends ArrayLike<number> = Float64Array> {
  readonly targets: ScanTarget[];
  readonly numbers: Numbers;
}

type GroupBounds = Pick<IndexedGroup, "part" | "firstMs" | "lastMs">;

/** The targets from `first` up to `end` of a table, whose keys are in the range of one group. */
export interface GroupTargets extends GroupBounds {
  readonly numbers: Float64Array;
  readonly first: number;
  readonly end: number;
  /** It cannot be sent to another thread. */
  readonly findClass: ((position: number) => number) | undefined;
}

/** Three numbers for each range: its first row, its end, and the class of its streams or NOT_WHOLE. */
export type RowRanges = readonly number[];
export const NOT_WHOLE = -1;
const UNSELECTED = -2;

/** The targets of one scan that are chunks of an ingester. */
export class PartTargets {
  readonly #timeRange: ScanBounds;
  readonly #byListing = new Map<readonly IndexedGroup[], TargetTable<number[]>>();
  /** Most targets are cut at the same time, and dividing a BigInt is slow. */
  readonly #toFirstMs = cacheLast(nsToMsCeil);
  readonly #toLastMs = cacheLast(nsToMsCeil);

  /** `timeRange` applies to the targets that have no `extent`. */
  constructor(timeRange: ScanBounds) {
    this.#timeRange = timeRange;
  }

  add(target: ScanTarget, { indexed, minTime, maxTime }: MemorySpan): void {
    const { groups, key, firstPart, lastPart } = indexed!;
    const { low, high } = target.extent ?? this.#timeRange;
    const { targets, numbers } = this.#byListing.getOrInsertComputed(groups, createTable);
    targets.push(target);
    // The groups have no row of the chunk outside its span.
    const firstMs = low <= minTime ? Number.NEGATIVE_INFINITY : this.#toFirstMs(low);
    const lastMs = high >= maxTime ? Number.POSITIVE_INFINITY : this.#toLastMs(high);
    const isAlone = Number(target.overlaps === undefined);
    numbers.push(key, firstPart, lastPart, firstMs, lastMs, isAlone, UNCLASSIFIED);
  }

  /** Returns the groups that may have rows of some target. */
  listGroups(): PartRuns[] {
    const found: PartRuns[] = [];
    for (const [groups, unsorted] of this.#byListing) {
      const { keys, ...table } = sortByKey(unsorted);
      for (const source of groups) {
        let first = lowerBound(keys, source.firstKey, 0, keys.length);
        const end = lowerBound(keys, source.lastKey + 1, first, keys.length);
        while (first < end && !mayHaveRows(source, table.numbers, first)) first++;
        if (first < end) found.push(new PartRuns(source, table, first, end));
      }
    }
    return found;
  }
}

/** One group, and the targets whose keys are in its range. */
export class PartRuns {
  readonly source: IndexedGroup;
  readonly #table: TargetTable;
  readonly #first: number;
  readonly #end: number;

  constructor(source: IndexedGroup, table: TargetTable, first: number, end: number) {
    this.source = source;
    this.#table = table;
    this.#first = first;
    this.#end = end;
  }

  get targets(): ScanTarget[] {
    const { targets, numbers } = this.#table;
    const inRange = targets.slice(this.#first, this.#end);
    return inRange.filter((_, index) => mayHaveRows(this.source, numbers, this.#first + index));
  }

  /** Lists the targets' runs that have one of the rows. */
  list({ keys, firstRows, frames }: RunTable, possible: RowSet): GroupRuns {
    const { source } = this;
    const { group, part } = source;
    const { targets: all, numbers } = this.#table;
    const targets: ScanTarget[] = [];
    const runs: PartRun[] = [];
    let first = this.#first;
    for (
      let run = findFirstRun(keys, numbers, first);
      run < keys.length && first < this.#end;
      run++
    ) {
      run = findRunWithRow(firstRows, run, possible);
      const key = keys[run] ?? Number.POSITIVE_INFINITY;
      while (first < this.#end && numbers[FIELDS * first + KEY]! < key) first++;
      for (let position = first; position < this.#end; position++) {
        const offset = FIELDS * position;
        if (numbers[offset + KEY] !== key) break;
        if (!mayHaveRows(source, numbers, position)) continue;
        const firstRow = firstRows[run]!;
        const rows = firstRows[run + 1]! - firstRow;
        const isWhole = needsWholeRuns(source, numbers, position);
        const target = all[position]!;
        const { minTime, maxTime } = isWhole ? source : target.span!;
        targets.push(target);
        runs.push({ group, firstRow, rows, minTime, maxTime, isWhole, part, frame: frames[run]! });
      }
    }
    return { group, targets, runs };
  }

  /** `classify` numbers the class of a stream. It is called only for the targets that have a whole run. */
  describe(classify: (stream: StreamId) => number): GroupTargets {
    const { targets, numbers } = this.#table;
    const { part, firstMs, lastMs } = this.source;
    const findClass = (position: number) => classify(targets[position]!.stream);
    return { numbers, first: this.#first, end: this.#end, part, firstMs, lastMs, findClass };
  }
}

/** Gives all targets of the table their class, after which they need no `findClass`. */
export function classifyAll({ numbers, findClass }: GroupTargets): void {
  for (let position = 0; FIELDS * position < numbers.length; position++)
    getClass(numbers, position, findClass);
}

function getClass(
  numbers: Float64Array,
  position: number,
  find: GroupTargets["findClass"],
): number {
  const offset = FIELDS * position + CLASS;
  if (numbers[offset] === UNCLASSIFIED) numbers[offset] = find!(position);
  return numbers[offset]! | 0;
}

/**
 * Lists the targets' runs that have one of the rows, and joins those of a class unless another of the rows
 * lies between them. A range may therefore have further rows, of any stream.
 */
export function listRanges(
  { keys, firstRows }: RunTable,
  targets: GroupTargets,
  possible: RowSet,
): RowRanges {
  const { numbers, end, findClass } = targets;
  const ranges: number[] = [];
  let { first } = targets;
  let lastClass = UNSELECTED;
  for (let run = findFirstRun(keys, numbers, first); run < keys.length && first < end; run++) {
    run = findRunWithRow(firstRows, run, possible);
    if (run === keys.length) break;
    const key = keys[run]!;
    while (first < end && numbers[FIELDS * first + KEY]! < key) first++;
    let found = UNSELECTED;
    for (let position = first; position < end; position++) {
      if (numbers[FIELDS * position + KEY] !== key) break;
      if (!mayHaveRows(targets, numbers, position)) continue;
      const isWhole = found === UNSELECTED && needsWholeRuns(targets, numbers, position);
      found = isWhole ? getClass(numbers, position, findClass) : NOT_WHOLE;
    }
    const continues = found === lastClass;
    lastClass = found;
    if (found === UNSELECTED) continue;
    if (continues) ranges[ranges.length - 2] = firstRows[run + 1]!;
    else ranges.push(firstRows[run]!, firstRows[run + 1]!, found);
  }
  return ranges;
}

/** Returns the first run from `run` on that has one of the rows, or else the number of runs. */
function findRunWithRow(firstRows: Uint32Array, run: number, possible: RowSet): number {
  const row = findNextRow(possible, firstRows[run]!);
  while (run + 1 < firstRows.length && firstRows[run + 1]! <= row) run++;
  return run;
}

function findFirstRun(keys: Float64Array, numbers: Float64Array, position: number): number {
  return lowerBound(keys, numbers[FIELDS * position + KEY]!, 0, keys.length);
}

function createTable(): TargetTable<number[]> {
  return { targets: [], numbers: [] };
}

function sortByKey(table: TargetTable<number[]>): TargetTable & { keys: Float64Array } {
  const count = table.targets.length;
  const keys = new Float64Array(count);
  for (let index = 0; index < count; index++) keys[index] = table.numbers[FIELDS * index + KEY]!;
  keys.sort();
  const targets = table.targets.slice();
  const numbers = new Float64Array(FIELDS * count);
  // A chunk is in two targets if its middle is cached.
  const placed = new Uint32Array(count);
  for (let index = 0; index < count; index++) {
    const first = lowerBound(keys, table.numbers[FIELDS * index + KEY]!, 0, count);
    const position = first + placed[first]!++;
    targets[position] = table.targets[index]!;
    for (let field = 0; field < FIELDS; field++)
      numbers[FIELDS * position + field] = table.numbers[FIELDS * index + field]!;
  }
  return { targets, numbers, keys };
}

/** Whether the scan needs all rows that a target has in the group, and no other span has them too. */
function needsWholeRuns(source: GroupBounds, numbers: Float64Array, position: number): boolean {
  const offset = FIELDS * position;
  return (
    numbers[offset + FIRST_MS]! < source.firstMs &&
    numbers[offset + LAST_MS]! > source.lastMs &&
    numbers[offset + IS_ALONE] === 1
  );
}

function mayHaveRows(source: GroupBounds, numbers: Float64Array, position: number): boolean {
  const offset = FIELDS * position;
  return (
    source.lastMs >= numbers[offset + FIRST_MS]! &&
    source.firstMs <= numbers[offset + LAST_MS]! &&
    source.part >= numbers[offset + FIRST_PART]! &&
    source.part <= numbers[offset + LAST_PART]!
  );
}
