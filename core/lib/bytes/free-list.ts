/**
 * Keeps unused buffers for reuse, matched by approximate size. buffer-pool.ts tracks the buffers in
 * use.
 */
import { release } from "./release.ts";

/**
 * The number of size classes between two powers of two. Rounding up lets similar sizes reuse a
 * buffer.
 */
const SIZE_CLASSES = 8;
/** A buffer may be held for long, so it is at most this many times the requested size. */
const MAX_OVERSIZE_RATIO = 1.25;

export interface FreeListOptions {
  allocate(size: number): ArrayBufferLike;
  /** The limit on retained bytes. Beyond it the oldest buffers are released. */
  getMaxBytes(): number;
}

export class FreeList {
  readonly #options: FreeListOptions;
  /** The most recently returned buffer is last. */
  readonly #free: ArrayBufferLike[] = [];
  #bytes = 0;
  #wasTaken = false;

  constructor(options: FreeListOptions) {
    this.#options = options;
  }

  /** Returns a free buffer of at least this size, or else a new one. */
  take(size: number): ArrayBufferLike {
    this.#wasTaken = true;
    for (let index = this.#free.length - 1; index >= 0; index--) {
      const { byteLength } = this.#free[index]!;
      if (byteLength >= size && byteLength <= MAX_OVERSIZE_RATIO * size) return this.#remove(index);
    }
    // `31 - clz32(size)` is floor(log2(size)).
    const step = 2 ** (31 - Math.clz32(size)) / SIZE_CLASSES;
    return this.#options.allocate(Math.ceil(size / step) * step);
  }

  has(buffer: ArrayBufferLike): boolean {
    return this.#free.includes(buffer);
  }

  put(buffer: ArrayBufferLike): void {
    this.#free.push(buffer);
    this.#bytes += buffer.byteLength;
    this.#shrink(this.#options.getMaxBytes());
  }

  /** Releases all buffers if none was requested since the previous call. */
  releaseIfIdle(): void {
    if (!this.#wasTaken) this.clear();
    this.#wasTaken = false;
  }

  clear(): void {
    this.#shrink(0);
  }

  #shrink(maxBytes: number): void {
    while (this.#bytes > maxBytes) release(new Uint8Array(this.#remove(0)));
  }

  #remove(index: number): ArrayBufferLike {
    const buffer = this.#free.splice(index, 1)[0]!;
    this.#bytes -= buffer.byteLength;
    return buffer;
  }
}
