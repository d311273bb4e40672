/**
 * Accumulates one tenant's series while index files are merged, combining duplicates. Series are
 * numbered in order of first appearance, and a hash table finds them by fingerprint. To save
 * memory, labels are stored as string IDs in typed arrays. Chunk references go into a ChunkLog,
 * which links the records of each series, so only the offset of the newest record is kept here.
 */
import { growArray } from "../../lib/bytes/copy.ts";
import type { ChunkColumns } from "./chunk-columns.ts";
import { ChunkLog, NO_RECORD } from "./chunk-log.ts";
import type { RawSeries } from "./series-walk.ts";

export class MergedTenant {
  /** The strings by ID; append-only and shared by all tenants. */
  readonly texts: readonly string[];
  readonly #chunkLog = new ChunkLog();
  #count = 0;
  #fingerprintHigh = new Uint32Array(256);
  #fingerprintLow = new Uint32Array(256);
  /**
   * `#pairs` holds all labels as alternating name and value IDs. Series s owns the labels from
   * number `#firstLabels[s]` up to, but excluding, `#firstLabels[s + 1]`.
   */
  #firstLabels = new Uint32Array(257);
  #pairs = new Uint32Array(2048);
  #newestRecords = new Float64Array(256);
  /** Open addressing by fingerprint: the number of a series plus one, 0 for a free slot. */
  #slots = new Uint32Array(1024);

  constructor(texts: readonly string[]) {
    this.texts = texts;
  }

  get seriesCount(): number {
    return this.#count;
  }

  /**
   * Adds the chunks of `raw` to its series. `pairs` starts with the series' `count` labels, as
   * alternating name and value IDs.
   */
  add(raw: RawSeries, pairs: Uint32Array, count: number): void {
    const series = this.#findOrAdd(raw, pairs, count);
    this.#newestRecords[series] = this.#chunkLog.append(this.#newestRecords[series]!, raw);
    if (this.#chunkLog.isFull) this.#compactLog();
  }

  getFingerprint(series: number): bigint {
    return (BigInt(this.#fingerprintHigh[series]!) << 32n) | BigInt(this.#fingerprintLow[series]!);
  }

  /** Returns a series' labels as alternating name and value IDs. */
  getPairs(series: number): Uint32Array {
    return this.#pairs.subarray(2 * this.#firstLabels[series]!, 2 * this.#firstLabels[series + 1]!);
  }

  /**
   * Moves a series' chunks into `chunks`, sorted and deduplicated. Calling in fingerprint order
   * frees memory progressively.
   */
  takeChunks(series: number, chunks: ChunkColumns): void {
    if (!this.#chunkLog.isCompacted) this.#compactLog();
    this.#chunkLog.take(this.#newestRecords[series]!, chunks);
    this.#newestRecords[series] = NO_RECORD;
  }

  #compactLog(): void {
    const high = this.#fingerprintHigh;
    const low = this.#fingerprintLow;
    const series = new Uint32Array(this.#count);
    let count = 0;
    for (let number = 0; number < this.#count; number++) {
      if (this.#chunkLog.isOpen(this.#newestRecords[number]!)) series[count++] = number;
    }
    const ordered = series.subarray(0, count);
    ordered.sort((a, b) => high[a]! - high[b]! || low[a]! - low[b]!);
    this.#chunkLog.compact(ordered, this.#newestRecords);
  }

  #findOrAdd(raw: RawSeries, pairs: Uint32Array, count: number): number {
    const { fingerprintHigh: high, fingerprintLow: low } = raw;
    const mask = this.#slots.length - 1;
    let slot = mixFingerprint(high, low) & mask;
    for (; ; slot = (slot + 1) & mask) {
      const series = this.#slots[slot]! - 1;
      if (series < 0) break;
      if (
        this.#fingerprintLow[series] === low &&
        this.#fingerprintHigh[series] === high &&
        this.#hasLabels(series, pairs, count)
      )
        return series;
    }
    const series = this.#append(high, low, pairs, count);
    this.#slots[slot] = series + 1;
    if (2 * this.#count > this.#slots.length) this.#rehash();
    return series;
  }

  #hasLabels(series: number, pairs: Uint32Array, count: number): boolean {
    const first = 2 * this.#firstLabels[series]!;
    if (2 * this.#firstLabels[series + 1]! - first !== 2 * count) return false;
    for (let index = 0; index < 2 * count; index++) {
      if (this.#pairs[first + index] !== pairs[index]) return false;
    }
    return true;
  }

  #append(high: number, low: number, pairs: Uint32Array, count: number): number {
    const series = this.#count++;
    this.#reserve(count);
    const first = this.#firstLabels[series]!;
    this.#fingerprintHigh[series] = high;
    this.#fingerprintLow[series] = low;
    this.#pairs.set(pairs.subarray(0, 2 * count), 2 * first);
    this.#firstLabels[series + 1] = first + count;
    this.#newestRecords[series] = NO_RECORD;
    return series;
  }

  #reserve(count: number): void {
    if (this.#count >= this.#fingerprintHigh.length) {
      this.#fingerprintHigh = growArray(this.#fingerprintHigh);
      this.#fingerprintLow = growArray(this.#fingerprintLow);
      this.#newestRecords = growArray(this.#newestRecords);
      this.#firstLabels = growArray(this.#firstLabels);
    }
    const end = 2 * (this.#firstLabels[this.#count - 1]! + count);
    while (end > this.#pairs.length) this.#pairs = growArray(this.#pairs);
  }

  #rehash(): void {
    const slots = new Uint32Array(2 * this.#slots.length);
    const mask = slots.length - 1;
    for (let series = 0; series < this.#count; series++) {
      let slot =
        mixFingerprint(this.#fingerprintHigh[series]!, this.#fingerprintLow[series]!) & mask;
      while (slots[slot] !== 0) slot = (slot + 1) & mask;
      slots[slot] = series + 1;
    }
    this.#slots = slots;
  }
}

/**
 * Mixes both halves of a fingerprint into a hash. The low half alone may be the same for many
 * series.
 */
function mixFingerprint(high: number, low: number): number {
  return Math.imul(high ^ Math.imul(low, 0x9e3779b1), 0x85ebca6b) >>> 0;
}
