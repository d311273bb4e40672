/**
 * Keeps the compactor within its part of a server's memory budget. Each task reserves the memory
 * that it uses. Work that can be divided, such as merging chunks, sizes its batches with
 * `limitToShare`. CLI commands have no budget, so they are not limited.
 */
import type { MemoryHolder, MemoryReservation } from "../../lib/concurrency/memory-budget.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";

export interface MemoryDeps {
  readonly clock: Clock;
  /** The compactor's part of a server's memory budget. */
  readonly memory?: MemoryHolder;
}

/** A reservation of this size waits, up to `MAX_WAIT_MS`, for the other holders to make room. */
const LARGE_RESERVATION_BYTES = 1 << 20;
const MAX_WAIT_MS = 2000;

/** Returns `wantedBytes`, or the given fraction of the compactor's memory if that is less. */
export function limitToShare(
  wantedBytes: number,
  fraction: number,
  { memory }: MemoryDeps,
): number {
  return Math.min(wantedBytes, Math.floor(fraction * (memory?.maxBytes ?? Infinity)));
}

/** New chunks are buffered up to this size, so that one mark file covers many uploads. */
export function maxPendingUploadBytes(deps: MemoryDeps): number {
  return limitToShare(16 << 20, 1 / 16, deps);
}

/** Runs a task, and then releases the memory that it has reserved. */
export async function withTaskMemory<T>(
  deps: MemoryDeps,
  task: (memory: TaskMemory) => Promise<T>,
): Promise<T> {
  const memory = new TaskMemory(deps);
  try {
    return await task(memory);
  } finally {
    memory.releaseAll();
  }
}

/**
 * The reservations of one task. A reservation may take memory that caches and queries are using,
 * because retention must not starve. It fails if it would exceed the compactor's maximum.
 */
export class TaskMemory {
  readonly #deps: MemoryDeps;
  readonly #reservation: MemoryReservation | undefined;

  constructor(deps: MemoryDeps) {
    this.#deps = deps;
    this.#reservation = deps.memory?.createReservation();
  }

  get reservedBytes(): number {
    return this.#reservation?.usedBytes ?? 0;
  }

  /** Throws Unavailable, with `subject` in its message, if the bytes cannot fit. */
  async reserve(bytes: number, subject: string): Promise<void> {
    const { memory, clock } = this.#deps;
    if (memory === undefined) return;
    const totalBytes = memory.usedBytes + bytes;
    if (totalBytes > memory.maxBytes) {
      throw new Unavailable(
        `not enough memory for ${subject}: at least ${totalBytes} bytes are needed, and the memory limit leaves the compactor ${memory.maxBytes}; raise the limit`,
      );
    }
    // Reserving before the wait keeps the other holders from taking what becomes free.
    this.#reservation?.forceReserve(bytes);
    if (bytes < LARGE_RESERVATION_BYTES) return;
    await memory.waitQueue.wait(
      { isReady: () => memory.availableBytes >= 0 },
      { clock, ms: MAX_WAIT_MS },
    );
  }

  releaseAll(): void {
    this.#reservation?.resize(0);
  }
}
