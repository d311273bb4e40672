/**
 * A pool for the large buffers that pushed data is copied into. Allocating is costly: new memory
 * must be zeroed and paged in, and it brings the next garbage collection closer.
 *
 * Each buffer has one owner, who returns it to the pool.
 */
import { FreeList } from "./free-list.ts";
import { release } from "./release.ts";

/** Smaller buffers are cheaper to allocate than to look up; larger ones are too rare to retain. */
const MIN_SIZE = 32 << 10;
const MAX_SIZE = 2 << 20;
const MAX_POOL_BYTES = 6 << 20;

const pool = new FreeList({
  allocate: (size) => new ArrayBuffer(size),
  getMaxBytes: () => MAX_POOL_BYTES,
});

const inUse = new WeakSet<ArrayBufferLike>();

/**
 * Returns a buffer of at least `size` bytes. It may hold old data, so expose only the part that has
 * been overwritten.
 */
export function takeBuffer(size: number): Uint8Array {
  if (size < MIN_SIZE || size > MAX_SIZE) return new Uint8Array(size);
  const buffer = pool.take(size);
  inUse.add(buffer);
  return new Uint8Array(buffer);
}

/**
 * Returns the whole underlying buffer to the pool. Only the owner may call this, once, and it must use
 * no view afterwards. A buffer that is not from the pool is released.
 */
export function returnBuffer(bytes: Uint8Array): void {
  const { buffer } = bytes;
  if (inUse.delete(buffer)) pool.put(buffer);
  else if (!pool.has(buffer)) release(bytes);
}

/** Empties the pool, for when memory is short. */
export function releasePooledBuffers(): void {
  pool.clear();
}

/** Call periodically. It empties the pool if it has not been used since the previous call. */
export function releaseIdleBuffers(): void {
  pool.releaseIfIdle();
}
