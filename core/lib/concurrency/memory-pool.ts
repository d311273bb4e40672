/**
 * A memory budget shared by concurrent tasks, which report their own allocations. The counters are
 * in shared memory, so allocations on worker threads count too.
 *
 * A large reservation may grow only until the pool is 7/8 full. The last eighth is kept for small
 * reservations, which use at most 1/32 of the pool each. While one reservation has priority, the
 * other large ones cannot grow.
 */
import { MemoryExhausted } from "../../model/errors.ts";

/**
 * Indexes of the counters: KiB reserved, KiB allowed, and whether a priority reservation exists.
 */
const HELD = 0;
const ALLOWED = 1;
const PRIORITY = 2;

/** Reservations grow in steps of this many bytes, so that atomic operations are rare. */
const STEP = 256 * 1024;
const SMALL_FRACTION = 1 / 32;
const LARGE_FRACTION = 7 / 8;
const OPTIONAL_FRACTION = 1 / 2;

/** A reservation's pool and priority as plain data, for a worker thread of the same task. */
export interface MemoryClaim {
  /** The pool's counters, in shared memory. */
  readonly cells: Int32Array;
  /** Whether the reservation has priority. */
  readonly isFirst: boolean;
}

export class MemoryPool {
  readonly #counters: Int32Array;

  /** Takes a limit in bytes, or the counters of an existing pool. */
  constructor(allowed: number | Int32Array) {
    if (typeof allowed === "number") {
      this.#counters = new Int32Array(new SharedArrayBuffer(12));
      this.#counters[ALLOWED] = Math.min(Math.floor(allowed / 1024), 0x7fffffff);
    } else {
      this.#counters = allowed;
    }
  }

  /** The pool's limit in bytes. */
  get allowed(): number {
    return 1024 * this.#counters[ALLOWED]!;
  }

  /** The bytes reserved by all tasks together. */
  get held(): number {
    return 1024 * Atomics.load(this.#counters, HELD);
  }

  /**
   * Creates an empty reservation. `isFirst` gives it priority until it is closed; only one
   * reservation may have priority at a time.
   */
  share({ isFirst = false } = {}): MemoryReservation {
    if (isFirst) Atomics.store(this.#counters, PRIORITY, 1);
    return new MemoryReservation({ cells: this.#counters, isFirst }, () => {
      if (isFirst) Atomics.store(this.#counters, PRIORITY, 0);
    });
  }
}

/** The memory that one task has reserved from a pool. Its creator must close it. */
export class MemoryReservation {
  readonly claim: MemoryClaim;
  readonly #onClose: () => void;
  #held = 0;
  /** The bytes reserved from the pool, a multiple of STEP. */
  #reserved = 0;
  #peak = 0;
  #isClosed = false;

  constructor(claim: MemoryClaim, onClose = () => {}) {
    this.claim = claim;
    this.#onClose = onClose;
  }

  /** The largest size requested so far, even if it was denied, rounded up to STEP bytes. */
  get peak(): number {
    return this.#peak;
  }

  /** Reserves additional bytes, or throws MemoryExhausted if the pool cannot grant them. */
  hold(bytes: number): void {
    this.#held += bytes;
    if (this.#held <= this.#reserved || this.#isClosed) return;
    const required = STEP * Math.ceil(this.#held / STEP);
    this.#peak = Math.max(this.#peak, required);
    if (!this.#tryReserve(required - this.#reserved, required)) {
      this.#held -= bytes;
      throw new MemoryExhausted(required);
    }
    this.#reserved = required;
  }

  /** Reserves optional memory unless the pool would be over half full. Returns whether it did. */
  tryHoldOptional(bytes: number): boolean {
    const { cells } = this.claim;
    const held = Atomics.load(cells, HELD) + bytes / 1024;
    if (held > OPTIONAL_FRACTION * cells[ALLOWED]!) return false;
    try {
      this.hold(bytes);
      return true;
    } catch (error) {
      if (error instanceof MemoryExhausted) return false;
      throw error;
    }
  }

  release(bytes: number): void {
    this.#held -= bytes;
    // Keep one step, so that small fluctuations do not touch the pool.
    const surplus = STEP * Math.floor((this.#reserved - this.#held) / STEP) - STEP;
    if (surplus <= 0 || this.#isClosed) return;
    this.#reserved -= surplus;
    this.#unreserve(surplus);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#unreserve(this.#reserved);
    this.#onClose();
  }

  #tryReserve(bytes: number, required: number): boolean {
    const { cells, isFirst } = this.claim;
    const held = Atomics.add(cells, HELD, bytes / 1024) + bytes / 1024;
    const allowed = cells[ALLOWED]!;
    const isSmall = required / 1024 <= SMALL_FRACTION * allowed;
    const isPreempted = !isFirst && Atomics.load(cells, PRIORITY) === 1;
    const limit = isSmall ? allowed : isPreempted ? 0 : LARGE_FRACTION * allowed;
    if (held <= limit) return true;
    this.#unreserve(bytes);
    return false;
  }

  #unreserve(bytes: number): void {
    Atomics.sub(this.claim.cells, HELD, bytes / 1024);
  }
}
