/**
 * Keeps repeated lines from being lost on import. Storage drops an entry whose timestamp and text
 * equal those of another, so each repeat is moved to the next free nanosecond. For example, the
 * lines a, b, a, c, all at time 5, get the times 5, 5, 6, 6: `c` moves too, to preserve the order.
 *
 * The result depends only on the input, so importing the same files again adds nothing.
 */

import { createScratchDisk } from "../../../adapters/disk/unnamed-file.ts";
import { crc32c } from "../../../core/lib/bytes/crc32c.ts";
import { lowerBound } from "../../../core/lib/bytes/lower-bound.ts";
import { utf8 } from "../../../core/lib/bytes/text.ts";
import { toLanes } from "../../../core/lib/bytes/timestamp-lanes.ts";
import { labelsKey } from "../../../core/lib/labels/labels.ts";
import { Scratch, type ScratchBuffer } from "../../../core/lib/spill/scratch.ts";
import type { Block } from "../../../core/model/block.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { getRowPairs, pairsToStrings } from "../../../core/storage/chunk/deduplicate.ts";

const PAGE_KEYS = 8192;
// The following limits are multiples of the number of keys in a page.
/** The limit on keys, across all streams, that have not been packed into a page yet. */
const MAX_OPEN_PAGES = 32;
/** The limit on pages in memory. Further pages are written to a temporary file. */
const MAX_MEMORY_PAGES = 128;
/**
 * The limit on entries with the same timestamp, after which the timestamp is advanced even without
 * a duplicate. This bounds the number of pages that a lookup searches.
 */
const MAX_SAME_TIME_PAGES = 8;

export interface DistinctOptions {
  /**
   * Whether entries that differ only in metadata count as distinct. Must be false if the
   * destination may drop metadata.
   */
  readonly comparesMetadata: boolean;
  /** The number of keys per page. */
  readonly pageKeys?: number;
}

/**
 * Makes the entries of an import unique. A repeat can come at any time, for example in a later
 * file, so every entry is remembered as a numeric key, a hash of its timestamp and text. A hash
 * collision moves a line needlessly, but never loses one. To bound memory, the keys are packed into
 * pages, which overflow to a temporary file. Call `close` to release that file.
 */
export class DistinctEntries {
  readonly #comparesMetadata: boolean;
  readonly #pageKeys: number;
  readonly #store: ScratchBuffer;
  readonly #streams = new Map<string, StreamHistory>();
  #unpagedKeyCount = 0;

  constructor({ comparesMetadata, pageKeys = PAGE_KEYS }: DistinctOptions) {
    this.#comparesMetadata = comparesMetadata;
    this.#pageKeys = pageKeys;
    const bufferBytes = MAX_MEMORY_PAGES * pageKeys * Float64Array.BYTES_PER_ELEMENT;
    this.#store = new Scratch({
      disk: createScratchDisk(),
      bufferBytes,
      maxBytes: 0,
    }).createBuffer();
  }

  /**
   * Takes rows that are sorted by time, and returns them with timestamps advanced where needed to
   * make each entry unique in its stream.
   */
  separate(labels: Labels, block: Block): Block {
    const name = labelsKey(labels);
    const history = this.#streams.get(name) ?? new StreamHistory(this.#store, this.#pageKeys);
    this.#streams.set(name, history);
    this.#unpagedKeyCount -= history.unpagedKeyCount;
    const times = new BigInt64Array(block.rows);
    for (let row = 0; row < block.rows; row++)
      times[row] = history.assignTimestamp(block.times[row]!, this.#hash(block, row));
    history.dropCachedKeys();
    this.#unpagedKeyCount += history.unpagedKeyCount;
    if (this.#unpagedKeyCount > MAX_OPEN_PAGES * this.#pageKeys) {
      for (const stream of this.#streams.values()) stream.packPage();
      this.#unpagedKeyCount = 0;
    }
    return { ...block, times };
  }

  close(): void {
    this.#store.close();
  }

  #hash({ text, starts, ends, metadata }: Block, row: number): number {
    const hash = crc32c(text, starts[row]!, ends[row]!);
    if (!this.#comparesMetadata || metadata === undefined) return hash;
    const bytes = utf8(pairsToStrings(getRowPairs(metadata, row)).join("\0"));
    // The line's hash seeds the checksum of the metadata, so the result covers both.
    return bytes.length === 0 ? hash : crc32c(bytes, 0, bytes.length, ~hash >>> 0);
  }
}

/** A batch of keys, with the time range of their entries. A lookup skips pages outside its time. */
interface Page {
  readonly minTime: bigint;
  readonly maxTime: bigint;
  /** The bytes of its sorted keys in the store. */
  readonly start: number;
  readonly end: number;
  cachedKeys?: Float64Array | undefined;
}

/**
 * The keys of all entries seen so far in one stream. Entries arrive in time order, but may start
 * over at an earlier time, which begins a new pass through the pages.
 */
class StreamHistory {
  readonly #store: ScratchBuffer;
  readonly #pageKeys: number;
  readonly #pages: Page[] = [];
  /** The pages whose time range covers the current timestamp. */
  #currentPages: Page[] = [];
  /** Pages that this pass has not reached, the earliest last. */
  #upcomingPages: Page[] = [];
  #unpaged: { keys: Set<number>; minTime: bigint; maxTime: bigint } | undefined;
  #lastOriginalTime: bigint | undefined;
  #lastAssignedTime = 0n;
  #sameTimeCount = 0;

  constructor(store: ScratchBuffer, pageKeys: number) {
    this.#store = store;
    this.#pageKeys = pageKeys;
  }

  get unpagedKeyCount(): number {
    return this.#unpaged?.keys.size ?? 0;
  }

  /**
   * Records an entry and returns its new timestamp. That is the earliest one at which the entry is
   * unique and does not precede the previous entry of the pass.
   */
  assignTimestamp(originalTime: bigint, hash: number): bigint {
    let time = originalTime;
    if (this.#lastOriginalTime === undefined || originalTime < this.#lastOriginalTime) {
      this.#beginPass(originalTime);
    } else if (originalTime <= this.#lastAssignedTime) {
      const isTimestampFull = this.#sameTimeCount >= MAX_SAME_TIME_PAGES * this.#pageKeys;
      time = isTimestampFull ? this.#lastAssignedTime + 1n : this.#lastAssignedTime;
    }
    let key = computeKey(time, hash);
    while (this.#has(time, key)) key = computeKey(++time, hash);
    this.#sameTimeCount = time === this.#lastAssignedTime ? this.#sameTimeCount + 1 : 1;
    this.#lastOriginalTime = originalTime;
    this.#lastAssignedTime = time;
    const unpaged = (this.#unpaged ??= { keys: new Set(), minTime: time, maxTime: time });
    unpaged.keys.add(key);
    if (time < unpaged.minTime) unpaged.minTime = time;
    if (time > unpaged.maxTime) unpaged.maxTime = time;
    if (unpaged.keys.size >= this.#pageKeys) this.packPage();
    return time;
  }

  /** Packs the keys collected since the last page into a new page. */
  packPage(): void {
    if (this.#unpaged === undefined) return;
    const { keys, minTime, maxTime } = this.#unpaged;
    const start = this.#store.length;
    this.#store.append(new Uint8Array(Float64Array.from(keys).sort().buffer));
    const page = { minTime, maxTime, start, end: this.#store.length };
    this.#pages.push(page);
    this.#currentPages.push(page);
    this.#unpaged = undefined;
  }

  dropCachedKeys(): void {
    for (const page of this.#currentPages) page.cachedKeys = undefined;
  }

  #beginPass(time: bigint): void {
    this.#currentPages = [];
    this.#upcomingPages = this.#pages
      .filter(({ maxTime }) => maxTime >= time)
      .sort((a, b) => Number(b.minTime - a.minTime));
  }

  /**
   * Returns whether the key was seen before. Pages that end before `time` are dropped from the
   * search, since `time` never decreases within a pass.
   */
  #has(time: bigint, key: number): boolean {
    if (this.#unpaged?.keys.has(key)) return true;
    const upcomingPages = this.#upcomingPages;
    while (upcomingPages.length > 0 && upcomingPages.at(-1)!.minTime <= time)
      this.#currentPages.push(upcomingPages.pop()!);
    for (let index = this.#currentPages.length - 1; index >= 0; index--) {
      const page = this.#currentPages[index]!;
      if (page.maxTime < time) {
        page.cachedKeys = undefined;
        this.#currentPages.splice(index, 1);
      } else if (contains((page.cachedKeys ??= this.#readKeys(page)), key)) return true;
    }
    return false;
  }

  #readKeys({ start, end }: Page): Float64Array {
    const { buffer, byteOffset, length } = this.#store.subarray(start, end);
    return new Float64Array(buffer, byteOffset, length / Float64Array.BYTES_PER_ELEMENT);
  }
}

const HASH_MULTIPLIER = 0x9e3779b1;
const LOW_21_BITS = 0x1fffff;
/** Scratch space for splitting a timestamp into its low and high 32 bits. */
const TIME = new BigInt64Array(1);
const TIME_HALVES = toLanes(TIME);

/**
 * Computes an entry's 53-bit key: the timestamp modulo 2^53 (104 days), XORed with bits of the
 * hash.
 */
function computeKey(time: bigint, hash: number): number {
  TIME[0] = time;
  const high = (TIME_HALVES[1]! ^ (Math.imul(hash, HASH_MULTIPLIER) >>> 11)) & LOW_21_BITS;
  return high * 2 ** 32 + ((TIME_HALVES[0]! ^ hash) >>> 0);
}

function contains(sorted: Float64Array, key: number): boolean {
  return sorted[lowerBound(sorted, key, 0, sorted.length)] === key;
}
