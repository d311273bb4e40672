/**
 * The running totals of the counting routes: lines by value, by field, and by level and time step.
 * Each tally has a bound on its memory, and builds its route's result.
 */
import { compareText } from "../../../lib/bytes/text.ts";
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { Heap } from "../../../lib/spill/heap.ts";
import { DistinctCount } from "../../../lib/text/distinct-count.ts";
import type { Labels } from "../../../model/labels.ts";
import {
  type CountSeries,
  FIELD_SOURCES,
  type FieldCounts,
  type TopValues,
  type ValueCount,
} from "../../../ports/counts.ts";

/** The maximum number of fields that `field_counts` reports. */
export const MAX_COUNTED_FIELDS = 1000;
/** Names that first occur after this many others are not counted. */
const MAX_TRACKED_FIELDS = 20_000;
const MAX_VALUES_BYTES = 256 << 20;
/** The estimated heap size of a map entry and its string key, apart from the characters. */
const ENTRY_BYTES = 96;
/** The estimated heap size of a field or a series, apart from its name. */
const GROUP_BYTES = 400;

/** Orders values from the most frequent to the least. */
export function byFrequency(a: ValueCount, b: ValueCount): number {
  return b.lines - a.lines || compareText(a.value, b.value);
}

/**
 * Counts lines by value. The counts are exact while they take less memory than the query has left,
 * which changes as it runs. Whenever they take more, the rarer half of the values is evicted.
 * Frequent values survive, and the number of distinct values is estimated.
 */
export class ValueTally {
  readonly #budget: MemoryReservation;
  readonly #counts = new Map<string, number>();
  /** The evicted values. `result` adds the others. */
  readonly #distinct = new DistinctCount();
  #bytes = 0;
  #lines = 0;
  /** The most lines that one value can have lost to evictions. */
  #maxError = 0;

  constructor(budget: MemoryReservation) {
    this.#budget = budget;
  }

  add(value: string): void {
    this.#lines++;
    const count = this.#counts.get(value) ?? 0;
    if (count === 0) {
      if (this.#bytes > Math.min(MAX_VALUES_BYTES, this.#budget.remainingBytes))
        this.#evictRarerHalf();
      this.#budget.reserve(ENTRY_BYTES + value.length);
      this.#bytes += ENTRY_BYTES + value.length;
    }
    this.#counts.set(value, count + 1);
  }

  result(limit: number): TopValues {
    const values = this.#mostFrequent(limit);
    const lines = this.#lines;
    if (this.#maxError === 0) return { lines, distinct: this.#counts.size, values };
    for (const value of this.#counts.keys()) this.#distinct.add(value);
    const distinct = Math.min(lines, this.#distinct.count());
    return { lines, distinct, approximate: true, maxError: this.#maxError, values };
  }

  #mostFrequent(limit: number): ValueCount[] {
    const rarestFirst = new Heap<ValueCount>((a, b) => byFrequency(a, b) > 0);
    for (const [value, lines] of this.#counts) {
      const entry = { value, lines };
      if (rarestFirst.size < limit || byFrequency(entry, rarestFirst.peek()!) < 0)
        rarestFirst.push(entry);
      if (rarestFirst.size > limit) rarestFirst.pop();
    }
    return rarestFirst.items.toSorted(byFrequency);
  }

  #evictRarerHalf(): void {
    const sortedCounts = Float64Array.from(this.#counts.values()).sort();
    const half = Math.ceil(sortedCounts.length / 2);
    const median = sortedCounts[half - 1]!;
    // Of the values at the median, only enough to complete the half are evicted.
    let tiesToEvict = half - sortedCounts.indexOf(median);
    for (const [value, count] of this.#counts) {
      if (count > median || (count === median && tiesToEvict === 0)) continue;
      if (count === median) tiesToEvict--;
      this.#counts.delete(value);
      this.#distinct.add(value);
      this.#bytes -= ENTRY_BYTES + value.length;
      this.#budget.release(ENTRY_BYTES + value.length);
    }
    this.#maxError += median;
  }
}

/** Counts the lines that have each field. */
export class FieldTally {
  readonly #budget: MemoryReservation;
  readonly #fields = new Map<string, { lines: number; sources: Set<string> }>();
  #lines = 0;

  constructor(budget: MemoryReservation) {
    this.#budget = budget;
  }

  /** `sources` pairs each label name with its FieldSource, or with "" if its value is empty. */
  add(sources: Labels, lines: number): void {
    this.#lines += lines;
    for (const [name, source] of sources) {
      if (source === "" || name.startsWith("__")) continue;
      let field = this.#fields.get(name);
      if (field === undefined) {
        if (this.#fields.size === MAX_TRACKED_FIELDS) continue;
        this.#budget.reserve(GROUP_BYTES + name.length);
        field = { lines: 0, sources: new Set() };
        this.#fields.set(name, field);
      }
      field.lines += lines;
      field.sources.add(source);
    }
  }

  result(): FieldCounts {
    const fields = Array.from(this.#fields, ([name, { sources, lines }]) => ({
      name,
      sources: FIELD_SOURCES.filter((source) => sources.has(source)),
      lines,
    }));
    fields.sort((a, b) => b.lines - a.lines || compareText(a.name, b.name));
    const truncated = fields.length > MAX_COUNTED_FIELDS;
    return { lines: this.#lines, truncated, fields: fields.slice(0, MAX_COUNTED_FIELDS) };
  }
}

/** Counts lines by time step, level and the value of one label. */
export class LevelTally {
  readonly #budget: MemoryReservation;
  readonly #stepMs: number;
  readonly #series = new Map<
    string,
    { value: string; level: string; steps: Map<number, number> }
  >();

  constructor(budget: MemoryReservation, stepMs: number) {
    this.#budget = budget;
    this.#stepMs = stepMs;
  }

  add(timeMs: number, level: string, value: string, lines: number): void {
    const { steps } = this.#series.getOrInsertComputed(`${level} ${value}`, () => {
      this.#budget.reserve(GROUP_BYTES + 2 * value.length);
      return { value, level, steps: new Map() };
    });
    const startMs = Math.floor(timeMs / this.#stepMs) * this.#stepMs;
    if (!steps.has(startMs)) this.#budget.reserve(ENTRY_BYTES);
    steps.set(startMs, (steps.get(startMs) ?? 0) + lines);
  }

  result(): CountSeries[] {
    const series = Array.from(this.#series.values(), ({ value, level, steps }) => ({
      value,
      level,
      counts: [...steps].sort(([a], [b]) => a - b),
    }));
    return series.sort((a, b) => compareText(a.value, b.value) || compareText(a.level, b.level));
  }
}
