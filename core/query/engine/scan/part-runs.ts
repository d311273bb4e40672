/**
 * Finds the runs of an ingester's chunks in the row groups of its parts. Every chunk may have a run in
 * every group, so runs are listed one group at a time, and only after a search has found rows in it.
 */

import { lowerBound } from "../../../lib/bytes/lower-bound.ts";
import { cacheLast } from "../../../model/maps.ts";
import { nsToMsCeil } from "../../../model/time.ts";
import type { IndexAccess, RowSet } from "../../../ports/chunk-index.ts";
import type { IndexedGroup, MemorySpan, PartRun } from "../../../ports/log-source.ts";
import { findNextRow } from "../../../storage/segment/row-set.ts";
import type { ScanBounds, ScanTarget } from "../spans/scan-order.ts";
import type { GroupRuns } from "./batch-rows.ts";

/** The numbers of a target: its key, the first part that counts, and the time in which it is needed. */
const KEY = 0;
const FIRST_PART = 1;
const FIRST_MS = 2;
const LAST_MS = 3;
/** 1 if no other span may have its rows too. */
const IS_ALONE = 4;
const FIELDS = 5;

/** Targets with their numbers side by side, so that a loop over 100,000 does not visit their objects. */
interface TargetTable<Numbers extends ArrayLike<number> = Float64Array> {
  readonly targets: ScanTarget[];
  readonly numbers: Numbers;
}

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
    const { groups, key, firstIndexedPart } = indexed!;
    const { low, high } = target.extent ?? this.#timeRange;
    const { targets, numbers } = this.#byListing.getOrInsertComputed(groups, createTable);
    targets.push(target);
    // The groups have no row of the chunk outside its span.
    const firstMs = low <= minTime ? Number.NEGATIVE_INFINITY : this.#toFirstMs(low);
    const lastMs = high >= maxTime ? Number.POSITIVE_INFINITY : this.#toLastMs(high);
    numbers.push(key, firstIndexedPart, firstMs, lastMs, Number(target.overlaps === undefined));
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
  async list(possible: RowSet, access: IndexAccess): Promise<GroupRuns> {
    const { source } = this;
    const { group, part } = source;
    const { keys, firstRows, frames } = await source.listRuns(access);
    const { targets: all, numbers } = this.#table;
    const targets: ScanTarget[] = [];
    const runs: PartRun[] = [];
    let first = this.#first;
    for (let run = 0; run < keys.length && first < this.#end; run++) {
      const row = findNextRow(possible, firstRows[run]!);
      while (run < keys.length && firstRows[run + 1]! <= row) run++;
      const key = keys[run] ?? Number.POSITIVE_INFINITY;
      while (first < this.#end && numbers[FIELDS * first + KEY]! < key) first++;
      for (let position = first; position < this.#end; position++) {
        const offset = FIELDS * position;
        if (numbers[offset + KEY] !== key) break;
        if (!mayHaveRows(source, numbers, position)) continue;
        const firstRow = firstRows[run]!;
        const rows = firstRows[run + 1]! - firstRow;
        const isWhole =
          numbers[offset + FIRST_MS]! < source.firstMs &&
          numbers[offset + LAST_MS]! > source.lastMs &&
          numbers[offset + IS_ALONE] === 1;
        const target = all[position]!;
        const { minTime, maxTime } = isWhole ? source : target.span!;
        targets.push(target);
        runs.push({ group, firstRow, rows, minTime, maxTime, isWhole, part, frame: frames[run]! });
      }
    }
    return { group, targets, runs };
  }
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

function mayHaveRows(source: IndexedGroup, numbers: Float64Array, position: number): boolean {
  const offset = FIELDS * position;
  return (
    source.lastMs >= numbers[offset + FIRST_MS]! &&
    source.firstMs <= numbers[offset + LAST_MS]! &&
    source.part >= numbers[offset + FIRST_PART]!
  );
}
