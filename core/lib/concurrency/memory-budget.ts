/**
 * The memory budget of a process. Everything that grows with the load reserves memory here before
 * it allocates.
 *
 * A holder is one kind of use, such as queries or the cache. A holder may use whatever the others
 * leave free, up to its own maximum. It may also have a guarantee, which the others cannot take, so
 * that queries cannot starve pushes. A reclaimable holder keeps only data that can be rebuilt: its
 * memory counts as free, and it must evict when another holder needs the room. A reservation is the
 * part of a holder's memory that belongs to one task.
 *
 * The counters are in shared memory, so reservations on worker threads count too.
 */

import { MemoryExhausted } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import { Semaphore } from "./semaphore.ts";
import { type Timeout, withTimeout } from "./timeout.ts";

/** The reclaimable holders, in the order in which they give way. */
const RECLAIMABLE_HOLDERS = ["cache", "live_segments"] as const;
const HOLDERS = [
  ...RECLAIMABLE_HOLDERS,
  "pushes",
  "chunks",
  "queries",
  "frontend",
  "segment_builds",
  "compactor",
  "index_listings",
  "label_cache",
  "threads",
  "untracked",
] as const;

/** The holders whose work ends by itself, usually within seconds. */
const BACKGROUND_HOLDERS = ["segment_builds", "compactor"] as const;

export type HolderName = (typeof HOLDERS)[number];

export interface HolderLimits {
  readonly maxBytes?: number;
  readonly guaranteedBytes?: number;
}

/** The state of a budget, in a form that can be sent to a worker thread. */
interface SharedBudget {
  readonly capacityBytes: number;
  /** This and the following arrays are in the order of `HOLDERS`. */
  readonly limits: readonly Required<HolderLimits>[];
  readonly usedKib: Int32Array;
  /** 1 while one of the holder's reservations has priority. */
  readonly priorityFlags: Int32Array;
  /** The running calls of `runBeforeBackground`. Only the main thread uses it. */
  urgentTasks: number;
}

const KIB = 1024;
/** Waiting work polls, because a worker thread cannot announce that it has released memory. */
const WAIT_POLL_MS = 10;
const BACKGROUND_POLL_MS = 100;
/** How long background work waits for other holders to free memory. */
const BACKGROUND_WAIT_MS = 2000;
/** How long it waits for tasks that have run short of memory. */
const BACKGROUND_YIELD_MS = 60_000;

export class MemoryBudget {
  readonly capacityBytes: number;
  readonly #holders: readonly MemoryHolder[];
  /** Called with the added bytes whenever a holder grows on this thread. */
  onGrowth: ((bytes: number) => void) | undefined;

  /** Without a capacity, the budget only counts. */
  constructor(
    capacityBytes = Number.POSITIVE_INFINITY,
    limits: Partial<Record<HolderName, HolderLimits>> = {},
  ) {
    this.capacityBytes = capacityBytes;
    const shared: SharedBudget = {
      capacityBytes,
      limits: HOLDERS.map((name) => ({
        maxBytes: Math.floor(Math.min(limits[name]?.maxBytes ?? capacityBytes, capacityBytes)),
        guaranteedBytes: Math.floor(limits[name]?.guaranteedBytes ?? 0),
      })),
      usedKib: createCounters(),
      priorityFlags: createCounters(),
      urgentTasks: 0,
    };
    const onGrowth = (bytes: number) => {
      this.reclaim();
      this.onGrowth?.(bytes);
    };
    this.#holders = HOLDERS.map((name) => new MemoryHolder(shared, name, onGrowth));
  }

  holder(name: HolderName): MemoryHolder {
    return this.#holders[HOLDERS.indexOf(name)]!;
  }

  get usedBytes(): number {
    return this.#holders.reduce((sum, holder) => sum + holder.usedBytes, 0);
  }

  /**
   * Makes the reclaimable holders evict until the total fits the capacity. Growth on this thread
   * does so by itself. Call it periodically to make up for growth on worker threads.
   */
  reclaim(): void {
    for (const name of RECLAIMABLE_HOLDERS) {
      const excessBytes = this.usedBytes - this.capacityBytes;
      if (excessBytes <= 0) return;
      this.holder(name).evict(excessBytes);
    }
  }

  report(meter: Meter): void {
    meter.gauge("lokits_memory_budget_bytes", this.capacityBytes);
    for (const { name, usedBytes } of this.#holders)
      meter.gauge("lokits_memory_used_bytes", usedBytes, { holder: name });
  }
}

/** Returns one counter for each holder. A host without shared memory has no threads either. */
function createCounters(): Int32Array {
  if (typeof SharedArrayBuffer === "undefined") return new Int32Array(HOLDERS.length);
  return new Int32Array(new SharedArrayBuffer(HOLDERS.length * Int32Array.BYTES_PER_ELEMENT));
}

export class MemoryHolder {
  readonly name: HolderName;
  /** The most that this holder may use even if all other memory is free. */
  readonly maxBytes: number;
  readonly #shared: SharedBudget;
  readonly #index: number;
  readonly #onGrowth: ((bytes: number) => void) | undefined;
  readonly #evictors: ((bytes: number) => void)[] = [];
  readonly #waitQueue = new Semaphore(1);
  /** The exact bytes reserved on this thread. The shared counter has them rounded up to KiB. */
  #localBytes = 0;
  #backgroundTasks = 0;

  constructor(shared: SharedBudget, name: HolderName, onGrowth?: (bytes: number) => void) {
    this.name = name;
    this.#shared = shared;
    this.#index = HOLDERS.indexOf(name);
    this.#onGrowth = onGrowth;
    this.maxBytes = shared.limits[this.#index]!.maxBytes;
  }

  get usedBytes(): number {
    return KIB * Atomics.load(this.#shared.usedKib, this.#index);
  }

  /** The most that this holder may use now, given what the other holders use. */
  get limitBytes(): number {
    const { capacityBytes, limits } = this.#shared;
    let leftBytes = capacityBytes;
    for (let other = 0; other < HOLDERS.length; other++) {
      if (other !== this.#index) leftBytes -= this.#bytesWithheldBy(other);
    }
    return Math.min(this.maxBytes, Math.max(leftBytes, limits[this.#index]!.guaranteedBytes));
  }

  /** How much `limitBytes` may rise when the running background work ends. */
  get bytesHeldByBackground(): number {
    let bytes = 0;
    for (const name of BACKGROUND_HOLDERS) bytes += this.#bytesWithheldBy(HOLDERS.indexOf(name));
    return Math.min(bytes, this.maxBytes - this.limitBytes);
  }

  /** The bytes that could be reserved now. Negative while the holder is over its limit. */
  get availableBytes(): number {
    return this.limitBytes - this.usedBytes;
  }

  /** Reserves bytes if they are available, and returns whether it did. */
  tryReserve(bytes: number): boolean {
    if (bytes > this.availableBytes) return false;
    this.forceReserve(bytes);
    return true;
  }

  /**
   * Reserves bytes as soon as they are available; callers are served in order. Rejects with
   * MemoryExhausted on timeout, or at once if the bytes can never fit. With a smaller `minAvailableBytes`, it waits
   * only for that much and takes the rest regardless.
   */
  async reserveWhenAvailable(
    bytes: number,
    timeout: Timeout,
    minAvailableBytes = bytes,
  ): Promise<void> {
    if (bytes > this.maxBytes) throw new MemoryExhausted(bytes);
    if (this.#waitQueue.isIdle && this.tryReserve(bytes)) return;
    let isReserved = false;
    const poll = async (signal: AbortSignal) => {
      while (!signal.aborted) {
        isReserved = minAvailableBytes <= this.availableBytes;
        if (isReserved) return this.forceReserve(bytes);
        await timeout.clock.sleep(WAIT_POLL_MS, signal);
      }
    };
    try {
      await withTimeout(
        timeout,
        (signal) => this.#waitQueue.run(() => poll(signal), signal),
        () => new MemoryExhausted(bytes),
      );
    } catch (error) {
      // The timeout may coincide with success.
      if (isReserved) this.release(bytes);
      throw error;
    }
  }

  /**
   * Reserves memory for work that must neither fail nor starve, and returns a function that releases
   * it. If the memory does not become free, the work runs anyway once it is the holder's only such
   * task, and the other holders shrink to make up for it.
   */
  async reserveForBackground(
    wantedBytes: number,
    clock: Pick<Clock, "sleep">,
  ): Promise<() => void> {
    const bytes = Math.min(wantedBytes, this.maxBytes);
    const mustWait = (waitedMs: number) => {
      if (this.#shared.urgentTasks > 0 && waitedMs < BACKGROUND_YIELD_MS) return true;
      if (bytes <= this.availableBytes) return false;
      return waitedMs < BACKGROUND_WAIT_MS || this.#backgroundTasks > 0;
    };
    for (let waitedMs = 0; mustWait(waitedMs); waitedMs += BACKGROUND_POLL_MS)
      await clock.sleep(BACKGROUND_POLL_MS);
    this.forceReserve(bytes);
    this.#backgroundTasks++;
    let isReleased = false;
    return () => {
      if (isReleased) return;
      isReleased = true;
      this.#backgroundTasks--;
      this.release(bytes);
    };
  }

  /** Runs a task that is short of memory. Meanwhile, new background work is postponed. */
  async runBeforeBackground<T>(task: () => Promise<T>): Promise<T> {
    this.#shared.urgentTasks++;
    try {
      return await task();
    } finally {
      this.#shared.urgentTasks--;
    }
  }

  /** Counts memory that is already allocated or cannot be refused, even beyond the limit. */
  forceReserve(bytes: number): void {
    this.setUsedBytes(this.#localBytes + bytes);
  }

  release(bytes: number): void {
    this.setUsedBytes(this.#localBytes - bytes);
  }

  /** Replaces the count, for a holder whose only user measures its own size. */
  setUsedBytes(bytes: number): void {
    const addedKib = Math.ceil(bytes / KIB) - Math.ceil(this.#localBytes / KIB);
    this.#localBytes = bytes;
    Atomics.add(this.#shared.usedKib, this.#index, addedKib);
    if (addedKib > 0) this.#onGrowth?.(KIB * addedKib);
  }

  /**
   * Registers how a reclaimable holder gives way. `evict` must release at least `bytes`, or all that
   * it can, before it returns. It may be called from within any reservation, and must not reserve.
   */
  onReclaim(evict: (bytes: number) => void): void {
    this.#evictors.push(evict);
  }

  /** Evicts about `bytes`, but nothing of the guarantee. */
  evict(bytes: number): void {
    const { guaranteedBytes } = this.#shared.limits[this.#index]!;
    const targetBytes = Math.max(guaranteedBytes, this.usedBytes - bytes);
    for (const evict of this.#evictors) {
      if (this.usedBytes > targetBytes) evict(this.usedBytes - targetBytes);
    }
  }

  /**
   * Creates an empty reservation for one task. Only one reservation of a holder may have priority
   * at a time.
   */
  createReservation({ hasPriority = false } = {}): MemoryReservation {
    const { priorityFlags } = this.#shared;
    if (hasPriority) Atomics.store(priorityFlags, this.#index, 1);
    const claim = { budget: this.#shared, holder: this.name, hasPriority };
    return new MemoryReservation(claim, this, () => {
      if (hasPriority) Atomics.store(priorityFlags, this.#index, 0);
    });
  }

  get hasPriorityReservation(): boolean {
    return Atomics.load(this.#shared.priorityFlags, this.#index) === 1;
  }

  /** Returns how much of the capacity another holder makes unavailable to this one. */
  #bytesWithheldBy(other: number): number {
    const { guaranteedBytes } = this.#shared.limits[other]!;
    // Reclaimable holders come first in `HOLDERS`, and each gives way to all later holders.
    const givesWay = other < RECLAIMABLE_HOLDERS.length && other < this.#index;
    if (givesWay) return guaranteedBytes;
    const usedBytes = KIB * Atomics.load(this.#shared.usedKib, other);
    // A reclaimable holder may borrow an unused guarantee, since it returns the memory on demand.
    const canBorrow = this.#index < RECLAIMABLE_HOLDERS.length;
    return canBorrow ? usedBytes : Math.max(usedBytes, guaranteedBytes);
  }
}

/** Reservations grow in steps of this many bytes, so that atomic operations are rare. */
const STEP_BYTES = 256 * KIB;
/**
 * Fractions of the holder's limit: the largest small reservation, and how far large and optional
 * ones may fill the holder.
 */
const SMALL_FRACTION = 1 / 32;
const LARGE_FRACTION = 7 / 8;
const OPTIONAL_FRACTION = 1 / 2;

/** What a worker thread needs to reserve memory on behalf of a task. */
export interface MemoryClaim {
  readonly budget: SharedBudget;
  readonly holder: HolderName;
  readonly hasPriority: boolean;
}

/**
 * The memory of one task that grows as it runs. Its creator must close it.
 *
 * A large reservation may grow only until its holder is 7/8 full. The last eighth is kept for small
 * reservations, which use at most 1/32 each. While one reservation has priority, the other large
 * ones cannot grow.
 */
export class MemoryReservation {
  readonly claim: MemoryClaim;
  readonly #holder: MemoryHolder;
  readonly #onClose: () => void;
  #usedBytes = 0;
  /** The bytes reserved from the holder, a multiple of STEP_BYTES. */
  #reservedBytes = 0;
  #peakBytes = 0;
  #isClosed = false;

  /** A worker thread passes only the claim. */
  constructor(
    claim: MemoryClaim,
    holder = new MemoryHolder(claim.budget, claim.holder),
    onClose = () => {},
  ) {
    this.claim = claim;
    this.#holder = holder;
    this.#onClose = onClose;
  }

  /** The most that all reservations of the holder may use now. */
  get limitBytes(): number {
    return this.#holder.limitBytes;
  }

  /** What this reservation leaves of `limitBytes`. Negative if the limit has fallen below it. */
  get remainingBytes(): number {
    return this.limitBytes - this.#usedBytes;
  }

  /** The largest size requested so far, even if it was denied, rounded up to a step. */
  get peakBytes(): number {
    return this.#peakBytes;
  }

  /** Reserves additional bytes, or throws MemoryExhausted if they are not available. */
  reserve(bytes: number): void {
    if (!this.#tryReserve(bytes)) throw new MemoryExhausted(roundToStep(this.#usedBytes + bytes));
  }

  /** Reserves optional memory unless the holder would be over half full. Returns whether it did. */
  tryReserveOptional(bytes: number): boolean {
    const { usedBytes, limitBytes } = this.#holder;
    return usedBytes + bytes <= OPTIONAL_FRACTION * limitBytes && this.#tryReserve(bytes);
  }

  release(bytes: number): void {
    this.#usedBytes -= bytes;
    // Keep one step, so that small fluctuations do not touch the shared counters.
    const surplusBytes = this.#reservedBytes - roundToStep(this.#usedBytes) - STEP_BYTES;
    if (surplusBytes <= 0 || this.#isClosed) return;
    this.#reservedBytes -= surplusBytes;
    this.#holder.release(surplusBytes);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#holder.release(this.#reservedBytes);
    this.#onClose();
  }

  #tryReserve(bytes: number): boolean {
    if (this.#usedBytes + bytes > this.#reservedBytes && !this.#isClosed) {
      const totalBytes = roundToStep(this.#usedBytes + bytes);
      const addedBytes = totalBytes - this.#reservedBytes;
      this.#peakBytes = Math.max(this.#peakBytes, totalBytes);
      if (this.#holder.usedBytes + addedBytes > this.#holderLimitFor(totalBytes)) return false;
      this.#holder.forceReserve(addedBytes);
      this.#reservedBytes = totalBytes;
    }
    this.#usedBytes += bytes;
    return true;
  }

  /** Returns how far a reservation of the given size may fill its holder. */
  #holderLimitFor(totalBytes: number): number {
    const { limitBytes, hasPriorityReservation } = this.#holder;
    if (totalBytes <= SMALL_FRACTION * limitBytes) return limitBytes;
    if (hasPriorityReservation && !this.claim.hasPriority) return 0;
    return LARGE_FRACTION * limitBytes;
  }
}

function roundToStep(bytes: number): number {
  return STEP_BYTES * Math.ceil(bytes / STEP_BYTES);
}
