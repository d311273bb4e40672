/**
 * A pool for the large buffers that pushed data is copied into. Allocating is costly: new memory
 * must be zeroed and paged in, and it brings the next garbage collection closer.
 *
 * Each buffer has one owner, who returns it to the pool.
 */
import { release } from "./release.ts";

/** Smaller buffers are cheaper to allocate than to look up; larger ones are too rare to retain. */
const MIN_SIZE = 16 << 10;
const MAX_SIZE = 2 << 20;
const MAX_POOL_BYTES = 6 << 20;
/** The number of sizes between two powers of two. Rounding up lets similar sizes reuse a buffer. */
const SIZE_CLASSES = 8;
/** A buffer may be held for long, so it is at most this many times the requested size. */
const MAX_OVERSIZE_RATIO = 1.25;

/** The most recently returned buffer is last. */
const free: ArrayBufferLike[] = [];
let freeBytes = 0;
let wasTaken = false;
const inUse = new WeakSet<ArrayBufferLike>();

/**
 * Returns a buffer of at least `size` bytes. It may hold old data, so expose only the part that has
 * been overwritten.
 */
export function takeBuffer(size: number): Uint8Array {
  if (size < MIN_SIZE || size > MAX_SIZE) return new Uint8Array(size);
  wasTaken = true;
  const index = free.findLastIndex(
    ({ byteLength }) => byteLength >= size && byteLength <= MAX_OVERSIZE_RATIO * size,
  );
  // `31 - clz32(size)` is floor(log2(size)).
  const step = 2 ** (31 - Math.clz32(size)) / SIZE_CLASSES;
  const buffer = index >= 0 ? remove(index) : new ArrayBuffer(Math.ceil(size / step) * step);
  inUse.add(buffer);
  return new Uint8Array(buffer);
}

/**
 * Returns the whole underlying buffer to the pool. Only the owner may call this, once, and it must use
 * no view afterwards. A buffer that is not from the pool is released.
 */
export function returnBuffer(bytes: Uint8Array): void {
  const { buffer } = bytes;
  if (inUse.delete(buffer)) {
    free.push(buffer);
    freeBytes += buffer.byteLength;
    shrink(MAX_POOL_BYTES);
  } else if (!free.includes(buffer)) release(bytes);
}

/** Empties the pool, for when memory is short. */
export function releasePooledBuffers(): void {
  shrink(0);
}

/** Call periodically. It empties the pool if it has not been used since the previous call. */
export function releaseIdleBuffers(): void {
  if (!wasTaken) shrink(0);
  wasTaken = false;
}

/** Releases the oldest buffers. */
function shrink(maxBytes: number): void {
  while (freeBytes > maxBytes) release(new Uint8Array(remove(0)));
}

function remove(index: number): ArrayBufferLike {
  const buffer = free.splice(index, 1)[0]!;
  freeBytes -= buffer.byteLength;
  return buffer;
}
