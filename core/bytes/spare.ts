/**
 * Buffers that are used again, for the two copies that every pushed byte gets. Fresh memory is zeroed, comes from the system page
 * by page, and counts towards the next collection of garbage even when it is released at once.
 */
import { release } from "./release.ts";

/** Smaller ones cost less than a look for one; larger ones are too rare to be worth their room. */
const [SIZE_MIN, SIZE_MAX] = [32 << 10, 2 << 20];
const SPARE_BYTES_MAX = 6 << 20;
/** Sizes are rounded up to one of so many between two powers of two, so that the next of about that size fits. */
const STEPS = 8;
/** Whoever takes a buffer may hold it for long: it is at most so many times what was asked for. */
const FIT = 1.25;

/** The one that came back last is at the end. */
const spare: ArrayBuffer[] = [];
let spareBytes = 0;
const taken = new WeakSet<ArrayBufferLike>();

/** At least `size` bytes, with whatever they held before: only what is written may be shown to anybody. */
export function takeBuffer(size: number): Uint8Array {
  if (size < SIZE_MIN || size > SIZE_MAX) return new Uint8Array(size);
  const buffer = takeSpare(size) ?? new ArrayBuffer(roundedUp(size));
  taken.add(buffer);
  return new Uint8Array(buffer);
}

/**
 * The whole buffer of these bytes is somebody else's afterwards: only whoever owns it and has no view of it left may call this.
 * One that is not from `takeBuffer` is released.
 */
export function returnBuffer(bytes: Uint8Array): void {
  const { buffer } = bytes;
  if (!taken.delete(buffer)) {
    if (!spare.includes(buffer as ArrayBuffer)) release(bytes);
    return;
  }
  spare.push(buffer as ArrayBuffer);
  spareBytes += buffer.byteLength;
  while (spareBytes > SPARE_BYTES_MAX) {
    const oldest = spare.shift()!;
    spareBytes -= oldest.byteLength;
    release(new Uint8Array(oldest));
  }
}

function takeSpare(size: number): ArrayBuffer | undefined {
  for (let at = spare.length - 1; at >= 0; at--) {
    const { byteLength } = spare[at]!;
    if (byteLength < size || byteLength > FIT * size) continue;
    spareBytes -= byteLength;
    return spare.splice(at, 1)[0];
  }
  return undefined;
}

function roundedUp(size: number): number {
  const step = 2 ** (31 - Math.clz32(size)) / STEPS;
  return Math.ceil(size / step) * step;
}
