/**
 * A pool for the large buffers that pushed data is copied into. Allocating is costly: new memory
 * must be zeroed and paged in, and it brings the next garbage collection closer.
 *
 * Each buffer has one owner, who returns it to the pool. A query that reads a buffer takes a lease
 * on it, which delays reuse until the lease ends.
 */
import type { ReadLease } from "../../model/read-lease.ts";
import { toSharedMemory } from "./copy.ts";
import { FreeList } from "./free-list.ts";
import { release } from "./release.ts";

/** Smaller buffers are cheaper to allocate than to look up; larger ones are too rare to retain. */
const MIN_SIZE = 32 << 10;
const MIN_SHARED_SIZE = 8 << 10;
const MAX_SIZE = 2 << 20;
const MAX_POOL_BYTES = 6 << 20;
/**
 * A lease may free many buffers at once, and the next one will need as many. The pool then keeps
 * that much more, up to this size.
 */
const MAX_POOL_BYTES_AFTER_LEASE = 32 << 20;
/** After this many returns without a lease, the normal limit applies again. */
const LEASE_EXPIRY_RETURNS = 1024;
/** Enough for the buffers that a flush returns at once. */
const MAX_SHARED_BYTES = 32 << 20;

let returnsSinceLease = 0;
/** The most that one recent lease has freed. */
let leaseFreedBytes = 0;

const plainPool = new FreeList({
  allocate: (size) => new ArrayBuffer(size),
  getMaxBytes: () => Math.min(MAX_POOL_BYTES + leaseFreedBytes, MAX_POOL_BYTES_AFTER_LEASE),
});
const sharedPool = new FreeList({
  allocate: (size) => new SharedArrayBuffer(size),
  getMaxBytes: () => MAX_SHARED_BYTES,
});

/** The reference count of each buffer in use: its owner and its leases. */
const refCounts = new WeakMap<ArrayBufferLike, number>();

/**
 * Returns a buffer of at least `size` bytes. It may hold old data, so expose only the part that has
 * been overwritten.
 */
export function takeBuffer(size: number): Uint8Array {
  if (size < MIN_SIZE || size > MAX_SIZE) return new Uint8Array(size);
  return acquire(plainPool, size);
}

/**
 * Copies bytes that live for seconds or minutes into shared memory. Only a full, blocking garbage
 * collection frees such memory, so pass the copy to `returnBuffer` when done.
 */
export function takeSharedCopy(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  if (length < MIN_SHARED_SIZE || length > MAX_SIZE || typeof SharedArrayBuffer === "undefined")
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
    if (returnsSinceLease >= LEASE_EXPIRY_RETURNS) leaseFreedBytes = 0;
    unref(bytes.buffer);
  } else if (!plainPool.has(bytes.buffer)) release(bytes);
}

/** Empties the pools, for when memory is short. */
export function releasePooledBuffers(): void {
  plainPool.clear();
  sharedPool.clear();
}

/** Call periodically. It empties each pool that has not been used since the previous call. */
export function releaseIdleBuffers(): void {
  plainPool.releaseIfIdle();
  sharedPool.releaseIfIdle();
}

/**
 * Keeps pooled buffers from being reused while a query reads them. The creator must call `end`.
 * Without leases, every buffer seen by a query would be left to a full garbage collection, which a
 * busy server would run every few seconds.
 */
export class BufferLease implements ReadLease {
  #buffers: ArrayBufferLike[] | undefined = [];

  /** Leases the buffer. Returns false if it is not from the pool or the lease has ended. */
  add({ buffer }: Uint8Array): boolean {
    const count = refCounts.get(buffer);
    if (count === undefined || this.#buffers === undefined) return false;
    refCounts.set(buffer, count + 1);
    this.#buffers.push(buffer);
    return true;
  }

  /**
   * Releases the buffers. A cancelled worker task may still be reading them, which is harmless
   * because its result and errors are discarded.
   */
  end(): void {
    let freedBytes = 0;
    for (const buffer of this.#buffers ?? []) {
      const isLastReference = refCounts.get(buffer) === 1;
      if (isLastReference) {
        returnsSinceLease = 0;
        freedBytes += buffer.byteLength;
        leaseFreedBytes = Math.max(leaseFreedBytes, freedBytes);
      }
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
