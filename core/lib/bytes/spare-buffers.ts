/** Buffers of one kind that nobody uses now, kept for whoever wants one of about their size next. Who uses which: spare.ts. */
import { release } from "./release.ts";

/** Sizes are rounded up to one of so many between two powers of two, so that the next of about that size fits. */
const STEPS = 8;
/** Whoever takes a buffer may hold it for long: it is at most so many times what was asked for. */
const FIT = 1.25;

export interface SpareKind {
  make(size: number): ArrayBufferLike;
  /** So many bytes are kept at most; beyond them the oldest go. */
  bytesMax(): number;
}

export class SpareBuffers {
  readonly #kind: SpareKind;
  /** The one that came back last is at the end. */
  readonly #spare: ArrayBufferLike[] = [];
  #bytes = 0;
  #wasTaken = false;

  constructor(kind: SpareKind) {
    this.#kind = kind;
  }

  /** A spare one of at least this size, or else a new one. */
  take(size: number): ArrayBufferLike {
    this.#wasTaken = true;
    for (let at = this.#spare.length - 1; at >= 0; at--) {
      const { byteLength } = this.#spare[at]!;
      if (byteLength >= size && byteLength <= FIT * size) return this.#remove(at);
    }
    const step = 2 ** (31 - Math.clz32(size)) / STEPS;
    return this.#kind.make(Math.ceil(size / step) * step);
  }

  has(buffer: ArrayBufferLike): boolean {
    return this.#spare.includes(buffer);
  }

  keep(buffer: ArrayBufferLike): void {
    this.#spare.push(buffer);
    this.#bytes += buffer.byteLength;
    this.#shrink(this.#kind.bytesMax());
  }

  /** All go when none was asked for since the call before. */
  releaseUnwanted(): void {
    if (!this.#wasTaken) this.clear();
    this.#wasTaken = false;
  }

  clear(): void {
    this.#shrink(0);
  }

  #shrink(bytesMax: number): void {
    while (this.#bytes > bytesMax) release(new Uint8Array(this.#remove(0)));
  }

  #remove(at: number): ArrayBufferLike {
    const buffer = this.#spare.splice(at, 1)[0]!;
    this.#bytes -= buffer.byteLength;
    return buffer;
  }
}
