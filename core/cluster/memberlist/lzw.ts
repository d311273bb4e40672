/**
 * The LZW variant that memberlist uses, which is GIF's: codes are 9 to 12 bits, least significant
 * bit first; 256 resets the dictionary and 257 ends the data. The output is byte-identical to Go's.
 */
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt, TooLarge } from "../../model/errors.ts";

const CLEAR = 256;
const END = 257;
const WIDTH_FIRST = 9;
const WIDTH_MAX = 12;
const CODES = 1 << WIDTH_MAX;

export function lzwCompress(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const out = new BitWriter();
  /** Maps a prefix code and the next byte to the code of the longer sequence. */
  const dictionary = new Map<number, number>();
  let last = END;
  let width = WIDTH_FIRST;
  out.put(CLEAR, width);
  let prefix: number | undefined;
  /** Allocates the next code. Returns false if the dictionary was full and has been reset. */
  const allocateCode = (): boolean => {
    last++;
    if (last === 1 << width) width++;
    if (last < CODES - 1) return true;
    out.put(CLEAR, width);
    [last, width] = [END, WIDTH_FIRST];
    dictionary.clear();
    return false;
  };
  for (const byte of bytes) {
    const key = prefix === undefined ? -1 : prefix * 256 + byte;
    const code = dictionary.get(key);
    if (prefix !== undefined && code === undefined) {
      out.put(prefix, width);
      if (allocateCode()) dictionary.set(key, last);
    }
    prefix = code ?? byte;
  }
  if (prefix !== undefined) {
    out.put(prefix, width);
    allocateCode();
  }
  out.put(END, width);
  return out.take();
}

/** Throws Corrupt, and TooLarge beyond `sizeMax` bytes, before any output is allocated. */
export function lzwDecompress(bytes: Uint8Array, sizeMax: number): Uint8Array<ArrayBuffer> {
  const out = new Uint8Array(expand(bytes, sizeMax));
  expand(bytes, sizeMax, out);
  return out;
}

/** The offset and length of each code's sequence in the output. */
const starts = new Uint32Array(CODES);
const sizes = new Uint32Array(CODES);

/**
 * Returns the decompressed size, which the codes alone determine. Writes the data only if `out` is
 * given.
 */
function expand(bytes: Uint8Array, sizeMax: number, out?: Uint8Array): number {
  const input = new BitReader(bytes);
  let size = 0;
  let last = END;
  let width = WIDTH_FIRST;
  let previous: { start: number; size: number } | undefined;
  for (;;) {
    const code = input.take(width);
    if (code === END) return size;
    if (code === CLEAR) {
      [last, width, previous] = [END, WIDTH_FIRST, undefined];
      continue;
    }
    // The previous sequence plus the first byte of this one form a new code, which may be the
    // current code itself.
    const isNew = previous !== undefined && last < CODES - 1;
    if (isNew) {
      last++;
      starts[last] = previous!.start;
      sizes[last] = previous!.size + 1;
    }
    if (code > last) throw new Corrupt(`invalid LZW code ${code}, the last is ${last}`);
    const start = size;
    size += code < CLEAR ? 1 : sizes[code]!;
    if (size > sizeMax) throw new TooLarge(`message unpacks to more than ${sizeMax} bytes`);
    if (out !== undefined) {
      if (code < CLEAR) out[start] = code;
      // Copy byte by byte, since the ranges may overlap.
      else for (let at = start, from = starts[code]!; at < size; at++) out[at] = out[from++]!;
    }
    previous = { start, size: size - start };
    // The writer is one code ahead.
    if (last + 1 >= 1 << width && width < WIDTH_MAX) width++;
  }
}

class BitWriter {
  readonly #out = new ByteWriter(256);
  #bits = 0;
  #count = 0;

  put(code: number, width: number): void {
    this.#bits |= code << this.#count;
    this.#count += width;
    for (; this.#count >= 8; this.#count -= 8) {
      this.#out.u8(this.#bits & 255);
      this.#bits >>>= 8;
    }
  }

  take(): Uint8Array<ArrayBuffer> {
    if (this.#count > 0) this.#out.u8(this.#bits & 255);
    return this.#out.take();
  }
}

class BitReader {
  readonly #bytes: Uint8Array;
  #at = 0;
  #bits = 0;
  #count = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  take(width: number): number {
    for (; this.#count < width; this.#count += 8) {
      if (this.#at === this.#bytes.length) throw new Corrupt("LZW data has no end code");
      this.#bits |= this.#bytes[this.#at++]! << this.#count;
    }
    const code = this.#bits & ((1 << width) - 1);
    this.#bits >>>= width;
    this.#count -= width;
    return code;
  }
}
