/**
 * Gives each distinct stream a small integer, and caches it on the stream object. A query can then
 * recognize the same stream from several sources, such as an ingester and the index, without
 * comparing labels every time. The table retains labels but not stream objects, which would keep
 * their data alive.
 */
import type { StreamId } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import { fingerprint as computeFingerprint } from "./fingerprint.ts";
import { labelsEqual } from "./labels.ts";

/**
 * The table is reset before it exceeds this many streams, unless a single query needs more room.
 * Each stream retains a few hundred bytes of labels.
 */
export const MAX_INTERNED_STREAMS = 2 ** 18;
/**
 * A fingerprint is normally a hash of the labels. After a hash collision, a source assigns a
 * "mapped" fingerprint up to this value instead, which may differ between sources.
 */
const MAX_MAPPED_FINGERPRINT = 2 ** 20;
/** The memory of an entry, and of labels that only the table may keep alive. */
const ENTRY_BYTES = 64;
const RETAINED_LABELS_BYTES = 700;
const TWO_POW_32 = 2 ** 32;
const MIN_SLOTS = 2 ** 10;

export class StreamInterner {
  /**
   * Added to a number before it is cached. A reset raises it, which invalidates every value cached
   * earlier. It starts at 1, because a cached 0 means that a stream has no number.
   */
  #base = 1;
  /** The labels of each stream, or the stream itself if they may not be parsed yet. */
  #labels: (Labels | StreamId)[] = [];
  #fingerprints: bigint[] = [];
  /**
   * Open addressing, at most half full. A slot is a pair: the list index plus one (0 if free), and
   * the hash.
   */
  #slots = new Uint32Array(2 * MIN_SLOTS);

  /** The estimated memory that a reset frees. */
  bytes = 0;

  /** Changes with each reset. */
  get generation(): number {
    return this.#base;
  }

  get count(): number {
    return this.#labels.length;
  }

  /**
   * Makes room for `size` more streams, resetting the table if it would overflow. Numbers stay
   * valid until the next call, and are always below `count`.
   */
  prepare(size: number): void {
    if (this.count + size > Math.max(MAX_INTERNED_STREAMS, 2 * size)) this.reset();
  }

  /** Empties the table, which invalidates all numbers. */
  reset(): void {
    this.#base += this.count;
    this.bytes = 0;
    this.#labels = [];
    this.#fingerprints = [];
    this.#slots = new Uint32Array(2 * MIN_SLOTS);
  }

  /** Returns the stream's number, assigning the next one if the stream is new. */
  intern(stream: StreamId): number {
    const { cachedNumber } = stream;
    // Fast path: the cached number is still valid.
    if (cachedNumber !== undefined && cachedNumber >= this.#base) return cachedNumber - this.#base;
    const number = this.findOrAdd(stream);
    if (!hasMappedFingerprint(stream)) stream.cachedNumber = this.#base + number;
    return number;
  }

  labelsOf(number: number): Labels {
    const entry = this.#labels[number]!;
    return "labels" in entry ? entry.labels : entry;
  }

  #hasLabelsOf(number: number, stream: StreamId): boolean {
    if (this.#labels[number] === stream) return true;
    const { deferredText } = this.#labels[number] as Partial<StreamId>;
    if (deferredText !== undefined && deferredText === stream.deferredText) return true;
    return labelsEqual(this.labelsOf(number), stream.labels);
  }

  /** Like `intern`, without using or changing the number that the stream caches. */
  findOrAdd(stream: StreamId): number {
    const { fingerprint, ownsLabels, pickLabels } = stream;
    const hash = hashFingerprint(fingerprint);
    const mask = this.#slots.length - 1;
    let slot = (2 * hash) & mask;
    for (; this.#slots[slot] !== 0; slot = (slot + 2) & mask) {
      const number = this.#slots[slot]! - 1;
      if (this.#slots[slot + 1] !== hash || this.#fingerprints[number] !== fingerprint) continue;
      if (this.#hasLabelsOf(number, stream)) return number;
    }
    this.bytes += ENTRY_BYTES + (ownsLabels ? 0 : RETAINED_LABELS_BYTES);
    this.#fingerprints.push(fingerprint);
    const count = this.#labels.push(pickLabels === undefined ? stream.labels : stream);
    this.#slots[slot] = count;
    this.#slots[slot + 1] = hash;
    // A slot takes two array elements, so this tests whether the table is more than half full.
    if (4 * count > this.#slots.length) this.#grow();
    return count - 1;
  }

  #grow(): void {
    const oldSlots = this.#slots;
    const slots = new Uint32Array(2 * oldSlots.length);
    const mask = slots.length - 1;
    for (let oldSlot = 0; oldSlot < oldSlots.length; oldSlot += 2) {
      if (oldSlots[oldSlot] === 0) continue;
      let slot = (2 * oldSlots[oldSlot + 1]!) & mask;
      while (slots[slot] !== 0) slot = (slot + 2) & mask;
      slots[slot] = oldSlots[oldSlot]!;
      slots[slot + 1] = oldSlots[oldSlot + 1]!;
    }
    this.#slots = slots;
  }
}

/**
 * Whether the fingerprint may be unrelated to the labels. Such a stream never caches its number.
 */
export function hasMappedFingerprint({ fingerprint }: StreamId): boolean {
  return Number(fingerprint) <= MAX_MAPPED_FINGERPRINT;
}

/** Returns the hash on which all sources agree, even if they have mapped its fingerprint. */
export function hashLabels(stream: StreamId): bigint {
  return hasMappedFingerprint(stream) ? computeFingerprint(stream.labels) : stream.fingerprint;
}

/** Returns the high 32 bits of a fingerprint, or all of a small one. */
function hashFingerprint(fingerprint: bigint): number {
  const rounded = Number(fingerprint);
  return (rounded < TWO_POW_32 ? rounded : rounded / TWO_POW_32) >>> 0;
}
