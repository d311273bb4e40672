/**
 * Parses the chunk key of an index entry: `<fingerprint>:<from>:<through>:<checksum>` in hex, with
 * a slash after the fingerprint from v12 on. It allocates no string, since there is a key for every
 * chunk.
 */
export class ChunkIdReader {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #offset: number;
  #isInvalid = false;
  /** The byte that ended the last number; 0 at the end of the key. */
  separator = 0;

  constructor(bytes: Uint8Array, offset: number, end: number) {
    this.#bytes = bytes;
    this.#offset = offset;
    this.#end = end;
  }

  /** Whether the whole key was read without an invalid character. */
  get isValid(): boolean {
    return !this.#isInvalid && this.separator === 0;
  }

  /** Returns the two 32-bit halves. */
  fingerprint(): readonly [high: number, low: number] {
    let high = 0;
    let low = 0;
    for (let digit = this.#digit(); digit >= 0; digit = this.#digit()) {
      high = ((high << 4) | (low >>> 28)) >>> 0;
      low = ((low << 4) | digit) >>> 0;
    }
    return [high, low];
  }

  /** Reads a number below 2^53. Timestamps before 1970 are negative. */
  number(): number {
    const isNegative = this.#bytes[this.#offset] === 0x2d;
    if (isNegative) this.#offset++;
    let value = 0;
    for (let digit = this.#digit(); digit >= 0; digit = this.#digit()) value = value * 16 + digit;
    return isNegative ? -value : value;
  }

  /** -1 at the end of a number. */
  #digit(): number {
    if (this.#offset >= this.#end) {
      this.separator = 0;
      return -1;
    }
    const byte = this.#bytes[this.#offset++]!;
    if (byte >= 0x30 && byte <= 0x39) return byte - 0x30;
    if (byte >= 0x61 && byte <= 0x66) return byte - 0x57;
    this.separator = byte;
    if (byte !== 0x3a && byte !== 0x2f) this.#isInvalid = true;
    return -1;
  }
}
