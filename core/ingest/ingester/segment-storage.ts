/**
 * Accounts for the segments of the ingester's index, and spills the older ones to the local disk. Of
 * a spilled segment only its runs stay in memory.
 */

import { type CacheRegion, MemoryCache } from "../../lib/cache/cache.ts";
import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LiveSegment } from "./chunk-coverage.ts";
import type { SpillFiles } from "./spill-files.ts";

/** The data that stays in memory: a fraction of the holder's maximum, up to a size. */
const RESIDENT_FRACTION = 1 / 4;
const MAX_RESIDENT_BYTES = 64 << 20;
/** An index of many streams that does not fit in any case keeps only this part of that size. */
const LARGE_INDEX_FRACTION = 1 / 4;
/** The same for the cache of spilled sections. */
const CACHE_FRACTION = 1 / 4;
const MAX_CACHE_BYTES = 128 << 20;
/**
 * With a disk, other holders cannot take this fraction of the holder's maximum. Evicting runs would
 * free little, and discard an index that is many times as large.
 */
const PROTECTED_FRACTION = 3 / 4;
/** A query that outlasts a file reads the text instead, so this can be short. */
const GRACE_PERIOD_MS = 60_000;
/** After the disk was nearly full, the index stays off it for this long. */
const DISK_BACKOFF_MS = 30 * 60_000;

interface SegmentStorageDeps {
  readonly memory: MemoryHolder;
  readonly cache?: MemoryCache;
  readonly clock: Clock;
}

export class SegmentStorage {
  readonly memory: MemoryReservation;
  spillFiles: SpillFiles | undefined;
  hasManyStreams = false;
  readonly #clock: Clock;
  readonly #cache: CacheRegion<unknown>;
  /** In the order of their creation. */
  readonly #resident = new Set<LiveSegment>();
  readonly #spilled = new Set<LiveSegment>();
  #mustSpillAll = false;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  #spilling: Promise<void> | undefined;

  constructor({ memory, cache = new MemoryCache(), clock }: SegmentStorageDeps) {
    this.memory = memory.createReservation();
    this.#clock = clock;
    const maxBytes = Math.min(MAX_CACHE_BYTES, CACHE_FRACTION * memory.maxBytes);
    this.#cache = cache.region("live_segments", { maxBytes });
  }

  /** The memory that the index keeps even if other holders need it. */
  get protectedBytes(): number {
    return this.#hasDisk ? PROTECTED_FRACTION * this.memory.holder.maxBytes : 0;
  }

  get #hasDisk(): boolean {
    return this.spillFiles?.isWritable === true && this.#clock.ticksMs() >= this.#pausedUntilMs;
  }

  /** Grows `memory` or one of its children. Throws MemoryExhausted. */
  reserve(reservation: MemoryReservation, bytes: number): void {
    if (this.memory.usedBytes + bytes <= this.protectedBytes) reservation.forceReserve(bytes);
    else reservation.reserve(bytes);
  }

  /** Throws MemoryExhausted. */
  add(segment: LiveSegment): void {
    this.reserve(this.memory, segment.memoryBytes);
    segment.reservedBytes = segment.memoryBytes;
    this.#resident.add(segment);
  }

  remove(segment: LiveSegment): void {
    this.memory.release(segment.reservedBytes);
    this.#resident.delete(segment);
    if (this.#spilled.delete(segment)) this.spillFiles!.retire(segment.file!, GRACE_PERIOD_MS);
  }

  /** Makes the next `spillExcess` free all the memory that it can. */
  noteShortMemory(): void {
    this.#mustSpillAll = true;
  }

  /** Drops the spilled segments, because lines need their disk space. */
  leaveDisk(): void {
    this.#pausedUntilMs = this.#clock.ticksMs() + DISK_BACKOFF_MS;
    for (const segment of this.#spilled) segment.uncover();
  }

  /** If a write fails, it rejects and the segments stay in memory. Concurrent callers share a run. */
  spillExcess(): Promise<void> {
    this.#spilling ??= this.#spillExcess().finally(() => {
      this.#spilling = undefined;
    });
    return this.#spilling;
  }

  async #spillExcess(): Promise<void> {
    let residentBytes = 0;
    for (const { group } of this.#resident) residentBytes += group.dataBytes;
    let excessBytes = residentBytes - (this.#mustSpillAll ? 0 : this.#findLimit(residentBytes));
    this.#mustSpillAll = false;
    if (excessBytes <= 0) return;
    // Segments of the lowest level are the next to be merged.
    const byLevel = (a: LiveSegment, b: LiveSegment) => b.generation.level - a.generation.level;
    for (const segment of [...this.#resident].sort(byLevel)) {
      if (excessBytes <= 0 || !this.#hasDisk) return;
      excessBytes -= segment.group.dataBytes;
      if (this.#resident.has(segment)) await this.#spill(segment, this.spillFiles!);
    }
  }

  #findLimit(residentBytes: number): number {
    const maxBytes = Math.min(MAX_RESIDENT_BYTES, RESIDENT_FRACTION * this.memory.holder.maxBytes);
    let totalBytes = residentBytes;
    for (const { file } of this.#spilled) totalBytes += file!.size;
    const isLarge = this.hasManyStreams && totalBytes > maxBytes;
    return isLarge ? maxBytes * LARGE_INDEX_FRACTION : maxBytes;
  }

  async #spill(segment: LiveSegment, files: SpillFiles): Promise<void> {
    const write = (bytes: Uint8Array) => files.write(bytes);
    segment.file = await segment.group.spill({ write, cache: this.#cache });
    // It may have become unused during the write.
    if (!this.#resident.delete(segment)) return files.retire(segment.file, GRACE_PERIOD_MS);
    this.#spilled.add(segment);
    this.memory.release(segment.reservedBytes - segment.memoryBytes);
    segment.reservedBytes = segment.memoryBytes;
  }
}
