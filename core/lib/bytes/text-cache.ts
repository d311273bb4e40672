/**
 * Caches the decoding of short, repeated strings such as field names. Comparing bytes costs a tenth
 * of decoding them.
 */
import { fromUtf8 } from "./text.ts";

const SLOT_BITS = 12;
const SLOTS = 1 << SLOT_BITS;
/** Longer strings are not cached. A container id fits. */
const MAX_SIZE = 80;

export class TextCache {
  readonly #texts: string[] = new Array(SLOTS).fill("");
  /** The hash of each string, which rejects most mismatches without loading the string. */
  readonly #hashes = new Int32Array(SLOTS);
  /**
   * A string that was read again survives the next collision, so that unique IDs seldom evict the
   * strings that repeat.
   */
  readonly #wasReused = new Uint8Array(SLOTS);

  /** Decodes bytes[start, end) as UTF-8. Only ASCII strings are served from the cache. */
  read(bytes: Uint8Array, start: number, end: number): string {
    const size = end - start;
    if (size === 0) return "";
    if (size > MAX_SIZE) return fromUtf8(bytes, start, end);
    const hash = hashSample(bytes, start, end);
    const slot = hash >>> (32 - SLOT_BITS);
    const cached = this.#texts[slot]!;
    if (this.#hashes[slot] === hash && equalsAscii(cached, bytes, start, size)) {
      this.#wasReused[slot] = 1;
      return cached;
    }
    const text = fromUtf8(bytes, start, end);
    if (this.#wasReused[slot] === 0) {
      this.#texts[slot] = text;
      this.#hashes[slot] = hash;
    }
    this.#wasReused[slot] = 0;
    return text;
  }
}

/** The same strings recur in request after request, so all decoders share one cache. */
export const sharedTextCache = new TextCache();

/** Hashes only the length and four bytes. A collision merely causes a miss. */
function hashSample(bytes: Uint8Array, start: number, end: number): number {
  const size = end - start;
  const leading = (bytes[start]! << 8) | bytes[start + (size >> 1)]!;
  const trailing = (bytes[Math.max(start, end - 2)]! << 8) | bytes[end - 1]!;
  const sample = Math.imul((leading << 16) | trailing, 0x85ebca77);
  return Math.imul(sample ^ size, 0x9e3779b1);
}

function equalsAscii(text: string, bytes: Uint8Array, start: number, size: number): boolean {
  if (text.length !== size) return false;
  for (let index = 0; index < size; index++) {
    const byte = bytes[start + index]!;
    if (byte > 0x7f || text.charCodeAt(index) !== byte) return false;
  }
  return true;
}
