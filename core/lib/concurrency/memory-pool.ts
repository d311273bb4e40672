/**
 * The memory that many pieces of work hold together, counted by themselves where they grow. The count lies in
 * cells that threads share, so that what a thread collects for a query is part of it.
 *
 *     |------ large ones, together ------|- small ones always find room here -|
 *     0                             7/8 of it                              allowed
 *
 * While one of them has the first right, the large others get nothing more.
 */
import { MemoryShort } from "../../model/errors.ts";

/** KiB that are held, KiB that may be, and whether somebody has the first right. */
const HELD = 0;
const ALLOWED = 1;
const FIRST = 2;

/** Bytes that a share takes at once: the cells are asked seldom. */
const STEP = 256 * 1024;
const SMALL_PART = 1 / 32;
const LARGE_PART = 7 / 8;
const SPARE_PART = 1 / 2;

/** A share as plain data, for a thread that works for the same. */
export interface MemoryClaim {
  readonly cells: Int32Array;
  readonly isFirst: boolean;
}

export class MemoryPool {
  readonly #cells: Int32Array;

  /** So many bytes may be held, or what the cells of another pool say. */
  constructor(allowed: number | Int32Array) {
    if (typeof allowed === "number") {
      this.#cells = new Int32Array(new SharedArrayBuffer(12));
      this.#cells[ALLOWED] = Math.min(Math.floor(allowed / 1024), 0x7fffffff);
    } else {
      this.#cells = allowed;
    }
  }

  get allowed(): number {
    return 1024 * this.#cells[ALLOWED]!;
  }

  get held(): number {
    return 1024 * Atomics.load(this.#cells, HELD);
  }

  /** At most one at a time has the first right, until it closes its share. */
  share({ isFirst = false } = {}): MemoryShare {
    if (isFirst) Atomics.store(this.#cells, FIRST, 1);
    return new MemoryShare({ cells: this.#cells, isFirst }, () => {
      if (isFirst) Atomics.store(this.#cells, FIRST, 0);
    });
  }
}

/** What one piece of work holds of a pool. Whoever made it closes it. */
export class MemoryShare {
  readonly claim: MemoryClaim;
  readonly #closing: () => void;
  #held = 0;
  /** Whole steps, of the pool. */
  #taken = 0;
  #most = 0;
  #isClosed = false;

  constructor(claim: MemoryClaim, closing = () => {}) {
    this.claim = claim;
    this.#closing = closing;
  }

  /** The most bytes that it wanted at a time. */
  get most(): number {
    return this.#most;
  }

  /** Throws MemoryShort when there is no room for so many bytes more. */
  hold(bytes: number): void {
    this.#held += bytes;
    if (this.#held <= this.#taken || this.#isClosed) return;
    const wanted = STEP * Math.ceil(this.#held / STEP);
    this.#most = Math.max(this.#most, wanted);
    if (!this.#take(wanted - this.#taken, wanted)) {
      this.#held -= bytes;
      throw new MemoryShort(wanted);
    }
    this.#taken = wanted;
  }

  /** Holds bytes that are of use, but not needed, unless much is held already. Says whether it does. */
  holdSpare(bytes: number): boolean {
    const { cells } = this.claim;
    const held = Atomics.load(cells, HELD) + bytes / 1024;
    if (held > SPARE_PART * cells[ALLOWED]!) return false;
    try {
      this.hold(bytes);
      return true;
    } catch (error) {
      if (error instanceof MemoryShort) return false;
      throw error;
    }
  }

  release(bytes: number): void {
    this.#held -= bytes;
    // One step stays, for what goes up and down.
    const spare = STEP * Math.floor((this.#taken - this.#held) / STEP) - STEP;
    if (spare <= 0 || this.#isClosed) return;
    this.#taken -= spare;
    this.#give(spare);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#give(this.#taken);
    this.#closing();
  }

  #take(bytes: number, wanted: number): boolean {
    const { cells, isFirst } = this.claim;
    const held = Atomics.add(cells, HELD, bytes / 1024) + bytes / 1024;
    const allowed = cells[ALLOWED]!;
    const isSmall = wanted / 1024 <= SMALL_PART * allowed;
    const isBehind = !isFirst && Atomics.load(cells, FIRST) === 1;
    const most = isSmall ? allowed : isBehind ? 0 : LARGE_PART * allowed;
    if (held <= most) return true;
    this.#give(bytes);
    return false;
  }

  #give(bytes: number): void {
    Atomics.sub(this.claim.cells, HELD, bytes / 1024);
  }
}
