/**
 * The memory budget of a process. Everything that grows with the load reserves memory here before
 * it allocates.
 *
 * A holder is one kind of use, such as queries or the cache. A holder may use whatever the others
 * leave free, up to its own maximum. It may also have a guarantee, which the others cannot take, so
 * that queries cannot starve pushes. A reclaimable holder keeps only data that can be rebuilt: its
 * memory counts as free, and it must evict when another holder needs the room. All memory is
 * held through reservations, each of which belongs to one task or one long-lived structure.
 *
 * Queries are the exception: they never take memory from `live_segments`. A running query keeps the
 * segments that it reads alive, so evicting them would free nothing, and later queries would need
 * far more memory to read the same lines as text.
 *
 * The counters are in shared memory, so reservations on worker threads count too.
 */

import { MemoryExhausted } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import { MemoryWaitQueue } from "./memory-wait-queue.ts";
import type { Timeout } from "./timeout.ts";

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
  "index_downloads",
  "grpc",
  "index_listings",
  "label_cache",
  "threads",
  "untracked",
] as const;

/** The holders whose work ends by itself, usually within seconds. */
const BACKGROUND_HOLDERS = ["segment_builds", "compactor", "index_downloads", "grpc"] as const;
/** The holders that hold nothing while the process is idle. */
const TASK_HOLDERS = ["pushes", "queries", "frontend", ...BACKGROUND_HOLDERS] as const;

const LIVE_SEGMENTS = HOLDERS.indexOf("live_segments");
const IS_QUERY_HOLDER = HOLDERS.map((name) => name === "queries" || name === "frontend");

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
/** How long background work waits for other holders to free memory. */
const BACKGROUND_WAIT_MS = 2000;
/** How long it waits for tasks that have run short of memory. */
const BACKGROUND_YIELD_MS = 60_000;

export class MemoryBudget {
  readonly capacityBytes: number;
  readonly #holders: readonly MemoryHolder[];
  readonly #waitQueue = new MemoryWaitQueue();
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
    this.#holders = HOLDERS.map(
      (name) => new MemoryHolder(shared, name, this.#waitQueue, onGrowth),
    );
  }

  holder(name: HolderName): MemoryHolder {
    return this.#holders[HOLDERS.indexOf(name)]!;
  }

  get usedBytes(): number {
    return this.#holders.reduce((sum, holder) => sum + holder.usedBytes, 0);
  }

  get waitCount(): number {
    return this.#waitQueue.waitCount;
  }

  /** Returns the bytes of unfinished tasks by holder. In an idle process, any entry is a leak. */
  heldByTasks(): Partial<Record<HolderName, number>> {
    const entries = TASK_HOLDERS.map((name) => [name, this.holder(name).usedBytes] as const);
    return Object.fromEntries(entries.filter(([, bytes]) => bytes !== 0));
  }

  /**
   * Makes the reclaimable holders evict until the total fits the capacity. Growth on this thread
   * does so by itself. Call it periodically to make up for growth on worker threads.
   */
  reclaim(): void {
    const excessBytes = this.usedBytes - this.capacityBytes;
    if (excessBytes <= 0) return;
    this.holder("cache").evict(excessBytes);
    const queryBytes = this.holder("queries").usedBytes + this.holder("frontend").usedBytes;
    const lastingExcessBytes = this.usedBytes - queryBytes - this.capacityBytes;
    if (lastingExcessBytes > 0) this.holder("live_segments").evict(lastingExcessBytes);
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
  /** All holders of a budget share it. */
  readonly waitQueue: MemoryWaitQueue;
  readonly #shared: SharedBudget;
  readonly #index: number;
  readonly #onGrowth: ((bytes: number) => void) | undefined;
  readonly #evictors: ((bytes: number) => void)[] = [];
  /** The exact bytes reserved on this thread. The shared counter has them rounded up to KiB. */
  #localBytes = 0;
  #backgroundTasks = 0;

  constructor(
    shared: SharedBudget,
    name: HolderName,
    waitQueue = new MemoryWaitQueue(),
    onGrowth?: (bytes: number) => void,
  ) {
    this.waitQueue = waitQueue;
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
    const { capacityBytes, limits, usedKib } = this.#shared;
    let leftBytes = capacityBytes;
    let unusedGuaranteeBytes = 0;
    for (let other = 0; other < HOLDERS.length; other++) {
      if (other === this.#index) continue;
      const { guaranteedBytes } = limits[other]!;
      leftBytes -= this.#bytesWithheldBy(other);
      unusedGuaranteeBytes += Math.max(0, guaranteedBytes - KIB * Atomics.load(usedKib, other));
    }
    // The part of the live segments that is borrowed from guarantees has been subtracted already.
    if (IS_QUERY_HOLDER[this.#index])
      leftBytes -= Math.max(0, KIB * Atomics.load(usedKib, LIVE_SEGMENTS) - unusedGuaranteeBytes);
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

  /**
   * Creates an empty reservation, which its creator must close. A query passes its rank. Only one
   * reservation of a holder may have priority at a time.
   */
  createReservation(rank?: QueryRank): MemoryReservation {
    if (rank !== "priority") return this.#open(rank);
    const { priorityFlags } = this.#shared;
    Atomics.store(priorityFlags, this.#index, 1);
    return this.#open(rank, () => Atomics.store(priorityFlags, this.#index, 0));
  }

  /** Creates a reservation on a worker thread, with the rights of the one that gave the claim. */
  static redeem({ budget, holder, rank }: MemoryClaim): MemoryReservation {
    return new MemoryHolder(budget, holder).#open(rank);
  }

  /**
   * Reserves memory for work that must neither fail nor starve. If the memory does not become free,
   * the work runs anyway once it is the holder's only such task, and the other holders shrink to
   * make up for it.
   */
  async reserveForBackground(wantedBytes: number, clock: Clock): Promise<MemoryReservation> {
    const bytes = Math.min(wantedBytes, this.maxBytes);
    const reservation = this.#open(undefined, () => this.#backgroundTasks--);
    const startMs = clock.ticksMs();
    const isReady = () => {
      const waitedMs = clock.ticksMs() - startMs;
      if (this.#shared.urgentTasks > 0 && waitedMs < BACKGROUND_YIELD_MS) return false;
      if (bytes <= this.availableBytes) return true;
      return waitedMs >= BACKGROUND_WAIT_MS && this.#backgroundTasks === 0;
    };
    const onReady = () => {
      this.#backgroundTasks++;
      reservation.forceReserve(bytes);
    };
    await this.waitQueue.wait({ isReady, onReady }, { clock, ms: Infinity });
    return reservation;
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

  #open(rank: QueryRank | undefined, onClose?: () => void): MemoryReservation {
    const stepBytes = rank === undefined ? 1 : QUERY_STEP_BYTES;
    const roundUp = (bytes: number) => stepBytes * Math.ceil(bytes / stepBytes);
    let heldBytes = 0;
    const hold = (bytes: number) => {
      const addedBytes = bytes - heldBytes;
      heldBytes = bytes;
      this.#add(addedBytes);
    };
    return new MemoryReservation({
      holder: this,
      claim: { budget: this.#shared, holder: this.name, rank },
      fits: (bytes) =>
        bytes <= heldBytes ||
        this.usedBytes + roundUp(bytes) - heldBytes <= this.#fillLimit(roundUp(bytes), rank),
      resize(bytes) {
        // A query keeps a spare step, so that small fluctuations do not touch the shared counters.
        const spareBytes = rank === undefined ? 0 : 2 * stepBytes;
        if (bytes > heldBytes || bytes < heldBytes - spareBytes) hold(roundUp(bytes));
      },
      close() {
        onClose?.();
        hold(0);
      },
    });
  }

  /** Returns how far a reservation of the given size may fill this holder. */
  #fillLimit(sizeBytes: number, rank: QueryRank | undefined): number {
    const { limitBytes } = this;
    if (rank === undefined || sizeBytes <= SMALL_FRACTION * limitBytes)
      return rank === "additional" ? ADDITIONAL_FRACTION * limitBytes : limitBytes;
    const isOutranked =
      rank !== "priority" && Atomics.load(this.#shared.priorityFlags, this.#index) === 1;
    return isOutranked ? 0 : LARGE_FRACTION * limitBytes;
  }

  #add(bytes: number): void {
    const addedKib =
      Math.ceil((this.#localBytes + bytes) / KIB) - Math.ceil(this.#localBytes / KIB);
    this.#localBytes += bytes;
    Atomics.add(this.#shared.usedKib, this.#index, addedKib);
    if (addedKib > 0) this.#onGrowth?.(KIB * addedKib);
    else if (addedKib < 0) this.waitQueue.notifyReleased();
  }

  /** Returns how much of the capacity another holder makes unavailable to this one. */
  #bytesWithheldBy(other: number): number {
    const { guaranteedBytes } = this.#shared.limits[other]!;
    // Reclaimable holders come first in `HOLDERS`, and each gives way to all later holders.
    const givesWay = other < RECLAIMABLE_HOLDERS.length && other < this.#index;
    if (givesWay) return guaranteedBytes;
    const usedBytes = KIB * Atomics.load(this.#shared.usedKib, other);
    // A reclaimable holder may borrow an unused guarantee, since it returns the memory on demand.
    const canBorrow =
      this.#index === LIVE_SEGMENTS
        ? !IS_QUERY_HOLDER[other]
        : this.#index < RECLAIMABLE_HOLDERS.length;
    return canBorrow ? usedBytes : Math.max(usedBytes, guaranteedBytes);
  }
}

/**
 * A large query may grow only until its holder is 7/8 full. The last eighth is kept for small ones,
 * which use at most 1/32 each. Half of it is closed to "additional" queries, whose tenant already
 * runs another. While one query has priority, the other large ones cannot grow.
 */
export type QueryRank = "additional" | "ordinary" | "priority";
const ADDITIONAL_FRACTION = 15 / 16;
const SMALL_FRACTION = 1 / 32;
export const LARGE_FRACTION = 7 / 8;
/** Optional memory may fill this fraction of its holder. */
const OPTIONAL_FRACTION = 1 / 2;
/** Queries take memory from their holder in steps, so that atomic operations are rare. */
const QUERY_STEP_BYTES = 256 * KIB;

/** What a worker thread needs to reserve memory on behalf of a task. */
export interface MemoryClaim {
  readonly budget: SharedBudget;
  readonly holder: HolderName;
  readonly rank: QueryRank | undefined;
}

/** The holder's side of a reservation and its children. Sizes are those of them all. */
interface Account {
  readonly holder: MemoryHolder;
  readonly claim: MemoryClaim;
  fits(sizeBytes: number): boolean;
  resize(sizeBytes: number): void;
  close(): void;
}

export interface ReservationLimit {
  readonly maxBytes: number;
  readonly createError: (wantedBytes: number) => Error;
}

let unlimitedAccount: Account | undefined;

/** Returns a reservation for work that runs without a budget, as in a command. It need not be closed. */
export function unlimitedMemory(): MemoryReservation {
  if (unlimitedAccount === undefined) {
    const { holder, claim } = new MemoryBudget().holder("queries").createReservation("ordinary");
    unlimitedAccount = { holder, claim, fits: () => true, resize() {}, close() {} };
  }
  return new MemoryReservation(unlimitedAccount);
}

/**
 * The memory of one task or structure. Closing it releases all that it and its children hold. Later
 * calls have no effect, so work that outlives its task can neither leak nor release twice.
 */
export class MemoryReservation {
  readonly #account: Account;
  readonly #parent: MemoryReservation | undefined;
  readonly #root: MemoryReservation;
  readonly #limit: ReservationLimit | undefined;
  #usedBytes = 0;
  #peakBytes = 0;
  #isClosed = false;

  constructor(account: Account, parent?: MemoryReservation, limit?: ReservationLimit) {
    this.#account = account;
    this.#parent = parent;
    this.#root = parent === undefined ? this : parent.#root;
    this.#limit = limit;
  }

  get holder(): MemoryHolder {
    return this.#account.holder;
  }

  get claim(): MemoryClaim {
    return this.#account.claim;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** The most that it could hold now if it had its holder to itself. */
  get limitBytes(): number {
    return Math.min(this.#limit?.maxBytes ?? Infinity, (this.#parent ?? this.holder).limitBytes);
  }

  /** How much more it could hold if its task had the holder to itself. */
  get remainingBytes(): number {
    const ownBytes = Math.max(0, this.limitBytes - this.#usedBytes);
    return Math.min(ownBytes, this.#parent?.remainingBytes ?? Infinity);
  }

  /** The largest size that `reserve` was asked for, even if it was denied. */
  get peakBytes(): number {
    return this.#peakBytes;
  }

  /** Creates a part of this reservation that can be closed earlier, or has a limit of its own. */
  child(limit?: ReservationLimit): MemoryReservation {
    return new MemoryReservation(this.#account, this, limit);
  }

  /** Reserves additional bytes, or throws MemoryExhausted if they are not available. */
  reserve(bytes: number): void {
    if (this.#isClosed) return;
    const sizeBytes = this.#usedBytes + bytes;
    if (sizeBytes > this.#peakBytes) this.#peakBytes = sizeBytes;
    if (this.#limit !== undefined && sizeBytes > this.#limit.maxBytes)
      throw this.#limit.createError(sizeBytes);
    if (this.#parent !== undefined) this.#parent.reserve(bytes);
    else if (!this.#account.fits(sizeBytes)) throw new MemoryExhausted(Math.ceil(sizeBytes));
    this.#setSize(sizeBytes);
  }

  /** Reserves optional memory unless the holder would be over half full. Returns whether it did. */
  tryReserveOptional(bytes: number): boolean {
    const { usedBytes, limitBytes } = this.holder;
    if (usedBytes + bytes > OPTIONAL_FRACTION * limitBytes) return false;
    if (!this.#account.fits(this.#root.#usedBytes + bytes)) return false;
    this.reserve(bytes);
    return true;
  }

  /**
   * Reserves bytes as soon as they are available; callers are served in order. Rejects with
   * MemoryExhausted on timeout, or at once if the bytes can never fit. With a smaller
   * `minAvailableBytes`, it waits only for that much and takes the rest regardless.
   */
  async reserveWhenAvailable(
    bytes: number,
    timeout: Timeout,
    minAvailableBytes = bytes,
  ): Promise<void> {
    const { holder } = this;
    const waiter = {
      lane: holder.name,
      isReady: () => minAvailableBytes <= holder.availableBytes,
      onReady: () => this.forceReserve(bytes),
    };
    if (bytes <= holder.maxBytes && (await holder.waitQueue.wait(waiter, timeout))) return;
    timeout.signal?.throwIfAborted();
    throw new MemoryExhausted(bytes);
  }

  /** Counts memory that is already allocated or cannot be refused, even beyond the limit. */
  forceReserve(bytes: number): void {
    if (this.#isClosed) return;
    this.#setSize(this.#usedBytes + bytes);
    this.#parent?.forceReserve(bytes);
  }

  release(bytes: number): void {
    this.forceReserve(-bytes);
  }

  /** Replaces the count, for a structure that measures its own size. */
  resize(bytes: number): void {
    this.forceReserve(bytes - this.#usedBytes);
  }

  /** Runs `work`, and closes the reservation when it ends. */
  async use<T>(work: (memory: MemoryReservation) => Promise<T>): Promise<T> {
    try {
      return await work(this);
    } finally {
      this.close();
    }
  }

  close(): void {
    if (this.#isClosed) return;
    this.resize(0);
    this.#isClosed = true;
    if (this.#parent === undefined) this.#account.close();
  }

  #setSize(bytes: number): void {
    this.#usedBytes = bytes;
    if (this.#parent === undefined) this.#account.resize(bytes);
  }
}
