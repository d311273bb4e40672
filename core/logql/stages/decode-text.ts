/**
 * Decodes line bytes to strings. Most label values are short, ASCII and repeated, so a cache
 * returns them without allocating.
 */

import { runeSize } from "../../lib/bytes/rune.ts";

const FNV_OFFSET_BASIS = 0x811c9dc5 | 0;
const FNV_PRIME = 0x01000193;

/** Computes FNV-1a over UTF-16 code units. For ASCII text, this equals the hash of its bytes. */
export function hashText(text: string): number {
  let hash = FNV_OFFSET_BASIS;
  for (let index = 0; index < text.length; index++) {
    hash = Math.imul(hash ^ text.charCodeAt(index), FNV_PRIME);
  }
  return hash;
}

/** `ignoreBOM` keeps a leading byte order mark in the decoded text. */
const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });
const ENCODER = new TextEncoder();
const REPLACEMENT = "\ufffd";

/** Each invalid byte becomes one U+FFFD, as in Go. TextDecoder alone would merge some. */
export function decodeText(bytes: Uint8Array, start: number, end: number): string {
  const text = DECODER.decode(bytes.subarray(start, end));
  return text.includes(REPLACEMENT) ? decodeInvalid(bytes, start, end) : text;
}

/** Like `decodeText`, but replaces U+FFFD with a space, as Loki 3's parsers do. */
export function decodeSanitized(bytes: Uint8Array, start: number, end: number): string {
  return sanitizeText(decodeText(bytes, start, end));
}

export function sanitizeText(text: string): string {
  return text.includes(REPLACEMENT) ? text.replaceAll(REPLACEMENT, " ") : text;
}

function decodeInvalid(bytes: Uint8Array, start: number, end: number): string {
  let out = "";
  let validStart = start;
  for (let offset = start; offset < end;) {
    const size = runeSize(bytes, offset, end);
    if (size > 0) {
      offset += size;
      continue;
    }
    out += DECODER.decode(bytes.subarray(validStart, offset)) + REPLACEMENT;
    validStart = ++offset;
  }
  return out + DECODER.decode(bytes.subarray(validStart, end));
}

/**
 * Writes the text as UTF-8 at the start of `target`, and returns the number of bytes written.
 * `target` must have three bytes for each UTF-16 unit.
 */
export function encodeInto(text: string, target: Uint8Array): number {
  return ENCODER.encodeInto(text, target).written;
}

/** Longer values are rarely seen twice: looking them up would cost more than it saves. */
const MAX_CACHED_SIZE = 32;
const CACHE_SLOTS = 4096;

/** A direct-mapped cache of recent short ASCII values. */
export class ValueCache {
  /** Allocated lazily, since most queries parse no values. */
  #texts: (string | undefined)[] | undefined;
  /** The `hashText` of the string that `getSanitized` or `getVerbatim` last returned. */
  hash = 0;

  /** Decodes for json and logfmt: invalid UTF-8 becomes a space. */
  getSanitized(bytes: Uint8Array, start: number, end: number): string {
    return (
      this.#getCached(bytes, start, end) ?? this.#recordHash(decodeSanitized(bytes, start, end))
    );
  }

  /** Decodes verbatim, for pattern and regexp. */
  getVerbatim(bytes: Uint8Array, start: number, end: number): string {
    return this.#getCached(bytes, start, end) ?? this.#recordHash(decodeText(bytes, start, end));
  }

  #getCached(bytes: Uint8Array, start: number, end: number): string | undefined {
    const size = end - start;
    if (size > MAX_CACHED_SIZE) return undefined;
    let hash = FNV_OFFSET_BASIS;
    let bits = 0;
    for (let offset = start; offset < end; offset++) {
      const byte = bytes[offset]!;
      bits |= byte;
      hash = Math.imul(hash ^ byte, FNV_PRIME);
    }
    // The top bit is set if any byte is not ASCII.
    if (bits >= 0x80) return undefined;
    this.hash = hash;
    const slot = (hash ^ (hash >>> 15)) & (CACHE_SLOTS - 1);
    this.#texts ??= new Array<string | undefined>(CACHE_SLOTS).fill(undefined);
    const cached = this.#texts[slot];
    if (cached !== undefined && equalsBytes(cached, bytes, start, size)) return cached;
    const text = decodeAscii(bytes, start, end);
    this.#texts[slot] = text;
    return text;
  }

  #recordHash(text: string): string {
    this.hash = hashText(text);
    return text;
  }
}

function equalsBytes(text: string, bytes: Uint8Array, start: number, size: number): boolean {
  if (text.length !== size) return false;
  for (let index = 0; index < size; index++) {
    if (text.charCodeAt(index) !== bytes[start + index]) return false;
  }
  return true;
}

/** Up to this length, `String.fromCharCode` is faster than TextDecoder. */
const MAX_SHORT_STRING = 12;

/**
 * One reusable argument array per string length. A single `fromCharCode` call creates a flat
 * string, whereas concatenation would create a rope.
 */
const CHAR_CODE_BUFFERS = Array.from({ length: MAX_SHORT_STRING + 1 }, (_, size) =>
  new Array<number>(size).fill(0),
);

function decodeAscii(bytes: Uint8Array, start: number, end: number): string {
  if (end - start > MAX_SHORT_STRING) return DECODER.decode(bytes.subarray(start, end));
  const units = CHAR_CODE_BUFFERS[end - start]!;
  for (let offset = start; offset < end; offset++) units[offset - start] = bytes[offset]!;
  return String.fromCharCode.apply(null, units);
}
