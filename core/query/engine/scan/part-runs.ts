/**
 * Finds the runs of an ingester's chunks in the row groups of its parts. Every chunk may have a run in
 * every group, so runs are listed one group at a time, and only after a search has found rows in it.
 */

import { lowerBound } from "../../../lib/bytes/lower-bound.ts";
import { getOrInsert } from "../../../model/maps.ts";
import { nsToMsCeil } from "../../../model/time.ts";
import type { IndexAccess, RowSet } from "../../../ports/chunk-index.ts";
import type { IndexedGroup, MemoryIndex, MsBounds, PartRun } from "../../../ports/log-source.ts";
import { countRows } from "../../../storage/segment/row-set.ts";
import type { ScanBounds, ScanTarget } from "../spans/scan-order.ts";
import type { GroupRuns } from "./batch-rows.ts";

/** A target, and the time in which its rows are needed. */
interface KeyedTarget extends MsBounds {
  readonly key: number;
  readonly target: ScanTarget;
  readonly firstIndexedPart: number;
}

/** The targets of one scan that are chunks of an ingester. */
export class PartTargets {
  readonly #rangeMs: MsBounds;
  readonly #byListing = new Map<readonly IndexedGroup[], KeyedTarget[]>();

  /** `timeRange` applies to the targets that have no `extent`. */
  constructor(timeRange: ScanBounds) {
    this.#rangeMs = toMsBounds(timeRange);
  }

  add(target: ScanTarget, { groups, key, firstIndexedPart }: MemoryIndex): void {
    const { firstMs, lastMs } = target.extent ? toMsBounds(target.extent) : this.#rangeMs;
    const keyed = { key, target, firstIndexedPart, firstMs, lastMs };
    getOrInsert(this.#byListing, groups, () => []).push(keyed);
  }

  /** Returns the groups that may have rows of some target. */
  listGroups(): PartRuns[] {
    const found: PartRuns[] = [];
    for (const [groups, targets] of this.#byListing) {
      targets.sort((a, b) => a.key - b.key);
      const keys = Float64Array.from(targets, ({ key }) => key);
      for (const source of groups) {
        let first = lowerBound(keys, source.firstKey, 0, keys.length);
        const end = lowerBound(keys, source.lastKey + 1, first, keys.length);
        while (first < end && !mayHaveRows(source, targets[first]!)) first++;
        if (first < end) found.push(new PartRuns(source, targets, first, end));
      }
    }
    return found;
  }
}

/** One group, and the targets whose keys are in its range. */
export class PartRuns {
  readonly source: IndexedGroup;
  readonly #targets: readonly KeyedTarget[];
  readonly #first: number;
  readonly #end: number;

  constructor(source: IndexedGroup, targets: readonly KeyedTarget[], first: number, end: number) {
    this.source = source;
    this.#targets = targets;
    this.#first = first;
    this.#end = end;
  }

  get targets(): ScanTarget[] {
    const inRange = this.#targets.slice(this.#first, this.#end);
    return inRange.filter((keyed) => mayHaveRows(this.source, keyed)).map(({ target }) => target);
  }

  /** Lists the targets' runs that have one of the rows. */
  async list(possible: RowSet, access: IndexAccess): Promise<GroupRuns> {
    const { source } = this;
    const { group, part } = source;
    const { keys, firstRows, frames } = await source.listRuns(access);
    const targets: ScanTarget[] = [];
    const runs: PartRun[] = [];
    for (let position = this.#first, firstRun = 0; position < this.#end; position++) {
      const keyed = this.#targets[position]!;
      const { key, target } = keyed;
      while (keys[firstRun]! < key) firstRun++;
      if (keys[firstRun] !== key || !mayHaveRows(source, keyed)) continue;
      const { minTime, maxTime } = target.span!;
      for (let run = firstRun; keys[run] === key; run++) {
        const firstRow = firstRows[run]!;
        const end = firstRows[run + 1]!;
        if (possible !== "all" && countRows(possible, firstRow, end) === 0) continue;
        const frame = frames[run]!;
        targets.push(target);
        runs.push({ group, firstRow, rows: end - firstRow, minTime, maxTime, part, frame });
      }
    }
    return { group, targets, runs };
  }
}

function mayHaveRows(source: IndexedGroup, target: KeyedTarget): boolean {
  const overlaps = source.lastMs >= target.firstMs && source.firstMs <= target.lastMs;
  return overlaps && source.part >= target.firstIndexedPart;
}

function toMsBounds({ low, high }: ScanBounds): MsBounds {
  return { firstMs: nsToMsCeil(low), lastMs: nsToMsCeil(high) };
}
