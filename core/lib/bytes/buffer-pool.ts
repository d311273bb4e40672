/**
 * A buffer pool for the copies made of every pushed byte. New memory must be zeroed and paged in,
 * and it counts towards the next garbage collection even if it is released at once.
 */
import type { ReadLease } from "../../model/read-lease.ts";
import { toSharedMemory } from "./copy.ts";
import { FreeList } from "./free-list.ts";
import { release } from "./release.ts";

/** Smaller buffers are cheaper to allocate than to look up; larger ones are too rare to retain. */
const SIZE_MIN = 32 << 10;
const SHARED_SIZE_MIN = 8 << 10;
const SIZE_MAX = 2 << 20;
const POOL_BYTES_MAX = 6 << 20;
/**
 * The pool limit after a lease, which returns many buffers at once; the next lease needs as many
 * again.
 */
const POOL_BYTES_MAX_AFTER_LEASE = 32 << 20;
/** After this many returns without a lease, the normal limit applies again. */
const LEASE_EXPIRY_RETURNS = 1024;
/** Enough for the buffers that a flush returns at once. */
const SHARED_BYTES_MAX = 32 << 20;

let returnsSinceLease = LEASE_EXPIRY_RETURNS;

const plainPool = new FreeList({
  allocate: (size) => new ArrayBuffer(size),
  bytesMax: () =>
    returnsSinceLease < LEASE_EXPIRY_RETURNS ? POOL_BYTES_MAX_AFTER_LEASE : POOL_BYTES_MAX,
});
const sharedPool = new FreeList({
  allocate: (size) => new SharedArrayBuffer(size),
  bytesMax: () => SHARED_BYTES_MAX,
});

/** The reference count of each buffer in use: its owner and its leases. */
const refCounts = new WeakMap<ArrayBufferLike, number>();

/**
 * Returns at least `size` bytes of stale content. Expose only the part that has been overwritten.
 */
export function takeBuffer(size: number): Uint8Array {
  if (size < SIZE_MIN || size > SIZE_MAX) return new Uint8Array(size);
  return acquire(plainPool, size);
}

/**
 * Copies bytes that live for seconds or minutes into shared memory. Only a full, blocking garbage
 * collection frees such memory, so pass the copy to `returnBuffer` when done.
 */
export function takeSharedCopy(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  if (length < SHARED_SIZE_MIN || length > SIZE_MAX || typeof SharedArrayBuffer === "undefined")
    return toSharedMemory(bytes);
  const copy = acquire(sharedPool, length).subarray(0, length);
  copy.set(bytes);
  return copy;
}

/** Whether the bytes are in a pooled buffer that is still in use. */
export function isPooled({ buffer }: Uint8Array): boolean {
  return refCounts.has(buffer);
}

/**
 * Returns the whole underlying buffer to the pool, once its leases have ended. Only the owner may
 * call this, once, and it must use no view afterwards. A buffer that is not from the pool is
 * released.
 */
export function returnBuffer(bytes: Uint8Array): void {
  if (isPooled(bytes)) {
    if (poolFor(bytes.buffer) === plainPool) returnsSinceLease++;
    unref(bytes.buffer);
  } else if (!plainPool.has(bytes.buffer)) release(bytes);
}

/** Call periodically. It empties each pool that has not been used since the previous call. */
export function releaseIdleBuffers(): void {
  plainPool.releaseIfIdle();
  sharedPool.releaseIfIdle();
}

/**
 * Its creator must end it. Without leases, every head and block seen by a query becomes garbage
 * that only a full collection frees, and a busy server would run one every few seconds.
 */
export class BufferLease implements ReadLease {
  #buffers: ArrayBufferLike[] | undefined = [];

  add({ buffer }: Uint8Array): boolean {
    const count = refCounts.get(buffer);
    if (count === undefined || this.#buffers === undefined) return false;
    refCounts.set(buffer, count + 1);
    this.#buffers.push(buffer);
    return true;
  }

  /**
   * A cancelled task may still read reused buffers on its thread, but its result and errors are
   * discarded.
   */
  end(): void {
    for (const buffer of this.#buffers ?? []) {
      returnsSinceLease = 0;
      unref(buffer);
    }
    this.#buffers = undefined;
  }
}

function acquire(pool: FreeList, size: number): Uint8Array {
  const buffer = pool.take(size);
  refCounts.set(buffer, 1);
  return new Uint8Array(buffer);
}

function unref(buffer: ArrayBufferLike): void {
  const count = refCounts.get(buffer)!;
  if (count > 1) return void refCounts.set(buffer, count - 1);
  refCounts.delete(buffer);
  poolFor(buffer).put(buffer);
}

function poolFor(buffer: ArrayBufferLike): FreeList {
  return buffer instanceof ArrayBuffer ? plainPool : sharedPool;
}
