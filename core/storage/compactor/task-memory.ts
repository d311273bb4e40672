/**
 * Keeps the compactor within its part of a server's memory budget. Each task reserves the memory
 * that it uses. Work that can be divided, such as merging chunks, sizes its batches with
 * `limitToShare`, and work on an index spills to the local disk. CLI commands have no budget.
 */

import {
  type MemoryHolder,
  type MemoryReservation,
  unlimitedMemory,
} from "../../lib/concurrency/memory-budget.ts";
import { Scratch } from "../../lib/spill/scratch.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { ScratchDisk } from "../../ports/scratch-disk.ts";

export interface MemoryDeps {
  readonly clock: Clock;
  /** The compactor's part of a server's memory budget. */
  readonly memory?: MemoryHolder;
  /** Takes what does not fit in memory. Without it, an index must fit. */
  readonly scratchDisk?: ScratchDisk | undefined;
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

/** The caller must close it. */
export function createTaskMemory({ memory }: MemoryDeps): MemoryReservation {
  return memory?.createReservation() ?? unlimitedMemory();
}

/** Reserves `bytes` as `reserveForTask` does, runs a task, and then releases them. */
export function withReservation<T>(
  bytes: number,
  subject: string,
  deps: MemoryDeps,
  task: () => Promise<T>,
): Promise<T> {
  return createTaskMemory(deps).use(async (memory) => {
    await reserveForTask(memory, bytes, subject, deps);
    return await task();
  });
}

/** Work on an index fills about six buffers at a time. */
const BUFFER_MEMORY_SHARE = 1 / 16;
/** Larger sorts block the event loop for too long, and are no faster. */
const MAX_BUFFER_BYTES = 32 << 20;
const COMMAND_BUFFER_BYTES = 8 << 20;

/** The caller must close it. */
export function createScratch(deps: MemoryDeps): Scratch {
  const maxBytes = deps.memory === undefined ? COMMAND_BUFFER_BYTES : MAX_BUFFER_BYTES;
  return new Scratch({
    disk: deps.scratchDisk,
    memory: createTaskMemory(deps),
    bufferBytes: limitToShare(maxBytes, BUFFER_MEMORY_SHARE, deps),
  });
}

/** Runs a task that may spill, and then releases its memory and its disk space. */
export async function withScratch<T>(
  deps: MemoryDeps,
  task: (scratch: Scratch) => Promise<T>,
): Promise<T> {
  const scratch = createScratch(deps);
  try {
    return await task(scratch);
  } finally {
    scratch.close();
  }
}

/** Whether the compactor uses half of its memory, so that work should take on no more input. */
export function isShortOfMemory({ memory }: MemoryDeps): boolean {
  return memory !== undefined && memory.usedBytes > memory.maxBytes / 2;
}

/**
 * Reserves memory even if caches and queries are using it, because retention must not starve.
 * Throws Unavailable, with `subject` in its message, if it would exceed the compactor's maximum.
 */
export async function reserveForTask(
  memory: MemoryReservation,
  bytes: number,
  subject: string,
  { clock }: MemoryDeps,
): Promise<void> {
  const { holder } = memory;
  const totalBytes = holder.usedBytes + bytes;
  if (totalBytes > holder.maxBytes) {
    throw new Unavailable(
      `not enough memory for ${subject}: at least ${totalBytes} bytes are needed, and the memory limit leaves the compactor ${holder.maxBytes}; raise the limit`,
    );
  }
  // Reserving before the wait keeps the other holders from taking what becomes free.
  memory.forceReserve(bytes);
  if (bytes < LARGE_RESERVATION_BYTES) return;
  const isReady = () => holder.availableBytes >= 0;
  await holder.waitQueue.wait({ isReady }, { clock, ms: MAX_WAIT_MS });
}
