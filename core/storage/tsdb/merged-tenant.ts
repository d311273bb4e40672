/**
 * Collects one tenant's series while several index files are merged into one. A series is a label
 * set with a 64-bit hash (its fingerprint) and a list of chunks. If it occurs in several files, it
 * is stored once, with the chunks from all of them.
 *
 * An object per series would take too much memory. Instead, series are numbered in order of
 * arrival, and that number indexes typed arrays. For the series {app="a"} and {app="b", env="a"}:
 *
 *     strings       ["app", "a", "b", "env"]
 *     #labelIds     [0, 1,  0, 2, 3, 1]        name, value, name, value, ...
 *     #labelStarts  [0, 2, 6]                  series 1 owns #labelIds[2] to #labelIds[5]
 */
import { growArray } from "../../lib/bytes/copy.ts";
import type { ChunkColumns } from "./chunk-columns.ts";
import { ChunkLog, NO_RECORD } from "./chunk-log.ts";
import type { RawSeries } from "./series-walk.ts";

const INITIAL_SERIES_CAPACITY = 256;
const INITIAL_LABEL_ID_CAPACITY = 2048;
/** Must be a power of two, so that a bit mask can reduce a hash to a slot. */
const INITIAL_SLOT_COUNT = 1024;
const EMPTY_SLOT = -1;

export class MergedTenant {
  /** The label names and values by ID. The list only grows, and is shared by all tenants. */
  readonly strings: readonly string[];
  #seriesCount = 0;
  /** The upper and lower 32 bits of each series' fingerprint. */
  #fingerprintHigh = new Uint32Array(INITIAL_SERIES_CAPACITY);
  #fingerprintLow = new Uint32Array(INITIAL_SERIES_CAPACITY);
  #labelIds = new Uint32Array(INITIAL_LABEL_ID_CAPACITY);
  #labelStarts = new Uint32Array(INITIAL_SERIES_CAPACITY + 1);
  /** Stores the chunks of each series as a linked list. */
  readonly #chunkLog = new ChunkLog();
  /** For each series, the offset in `#chunkLog` at which its linked list starts. */
  #chunkListHeads = new Float64Array(INITIAL_SERIES_CAPACITY);
  /** A hash table from fingerprint to series number, with linear probing. At most half is used. */
  #slots = new Int32Array(INITIAL_SLOT_COUNT).fill(EMPTY_SLOT);

  constructor(strings: readonly string[]) {
    this.strings = strings;
  }

  get seriesCount(): number {
    return this.#seriesCount;
  }

  /**
   * Adds a series read from a file, or only its chunks if the series is already known. `labelIds`
   * is a reused buffer that starts with a name ID and a value ID for each of `labelCount` labels.
   */
  add(rawSeries: RawSeries, labelIds: Uint32Array, labelCount: number): void {
    const series = this.#findOrInsert(rawSeries, labelIds, 2 * labelCount);
    this.#chunkListHeads[series] = this.#chunkLog.append(this.#chunkListHeads[series]!, rawSeries);
    if (this.#chunkLog.isFull) this.#compactLog();
  }

  getFingerprint(series: number): bigint {
    return (BigInt(this.#fingerprintHigh[series]!) << 32n) | BigInt(this.#fingerprintLow[series]!);
  }

  /** Returns a series' labels as alternating name and value IDs. */
  getLabelIds(series: number): Uint32Array {
    return this.#labelIds.subarray(this.#labelStarts[series]!, this.#labelStarts[series + 1]!);
  }

  /**
   * Moves a series' chunks into `chunks`, sorted and deduplicated. Calling in fingerprint order
   * frees memory progressively.
   */
  takeChunks(series: number, chunks: ChunkColumns): void {
    if (!this.#chunkLog.isCompacted) this.#compactLog();
    this.#chunkLog.take(this.#chunkListHeads[series]!, chunks);
    this.#chunkListHeads[series] = NO_RECORD;
  }

  /** Compacts the recently added chunks in fingerprint order, the order in which they are taken. */
  #compactLog(): void {
    const changedSeries = new Uint32Array(this.#seriesCount);
    let changedCount = 0;
    for (let series = 0; series < this.#seriesCount; series++) {
      const hasNewChunks = this.#chunkLog.isUncompacted(this.#chunkListHeads[series]!);
      if (hasNewChunks) changedSeries[changedCount++] = series;
    }
    const high = this.#fingerprintHigh;
    const low = this.#fingerprintLow;
    const byFingerprint = (a: number, b: number) => high[a]! - high[b]! || low[a]! - low[b]!;
    const sortedSeries = changedSeries.subarray(0, changedCount).sort(byFingerprint);
    this.#chunkLog.compact(sortedSeries, this.#chunkListHeads);
  }

  /** Returns the series' number. Labels are compared too, because fingerprints can collide. */
  #findOrInsert(rawSeries: RawSeries, labelIds: Uint32Array, idCount: number): number {
    const mask = this.#slots.length - 1;
    let slot = mixFingerprint(rawSeries.fingerprintHigh, rawSeries.fingerprintLow) & mask;
    while (this.#slots[slot] !== EMPTY_SLOT) {
      const candidate = this.#slots[slot]!;
      const hasSameFingerprint =
        this.#fingerprintLow[candidate] === rawSeries.fingerprintLow &&
        this.#fingerprintHigh[candidate] === rawSeries.fingerprintHigh;
      if (hasSameFingerprint && this.#hasLabels(candidate, labelIds, idCount)) return candidate;
      slot = (slot + 1) & mask;
    }
    const series = this.#appendSeries(rawSeries, labelIds.subarray(0, idCount));
    this.#slots[slot] = series;
    if (this.#seriesCount > this.#slots.length / 2) this.#growHashTable();
    return series;
  }

  #hasLabels(series: number, labelIds: Uint32Array, idCount: number): boolean {
    const start = this.#labelStarts[series]!;
    const end = this.#labelStarts[series + 1]!;
    if (end - start !== idCount) return false;
    for (let index = 0; index < idCount; index++) {
      if (this.#labelIds[start + index] !== labelIds[index]) return false;
    }
    return true;
  }

  #appendSeries(rawSeries: RawSeries, labelIds: Uint32Array): number {
    const series = this.#seriesCount++;
    if (this.#seriesCount >= this.#fingerprintHigh.length) this.#growSeriesArrays();
    this.#fingerprintHigh[series] = rawSeries.fingerprintHigh;
    this.#fingerprintLow[series] = rawSeries.fingerprintLow;
    this.#chunkListHeads[series] = NO_RECORD;

    const start = this.#labelStarts[series]!;
    const end = start + labelIds.length;
    while (end > this.#labelIds.length) this.#labelIds = growArray(this.#labelIds);
    this.#labelIds.set(labelIds, start);
    this.#labelStarts[series + 1] = end;
    return series;
  }

  #growSeriesArrays(): void {
    this.#fingerprintHigh = growArray(this.#fingerprintHigh);
    this.#fingerprintLow = growArray(this.#fingerprintLow);
    this.#chunkListHeads = growArray(this.#chunkListHeads);
    this.#labelStarts = growArray(this.#labelStarts);
  }

  #growHashTable(): void {
    const slots = new Int32Array(2 * this.#slots.length).fill(EMPTY_SLOT);
    const mask = slots.length - 1;
    for (let series = 0; series < this.#seriesCount; series++) {
      const hash = mixFingerprint(this.#fingerprintHigh[series]!, this.#fingerprintLow[series]!);
      let slot = hash & mask;
      while (slots[slot] !== EMPTY_SLOT) slot = (slot + 1) & mask;
      slots[slot] = series;
    }
    this.#slots = slots;
  }
}

/**
 * Mixes both halves of a fingerprint into a hash. The low half alone may be the same for many
 * series. The multipliers are the usual golden-ratio and MurmurHash3 constants.
 */
function mixFingerprint(high: number, low: number): number {
  return Math.imul(high ^ Math.imul(low, 0x9e3779b1), 0x85ebca6b) >>> 0;
}
