/**
 * Encodes a section of an index segment as a list of byte arrays ("parts"). Each part is compressed
 * separately, after being bit-packed if it has at most 16 distinct byte values. See FORMAT.md.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt, Unavailable } from "../../model/errors.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../../ports/codecs.ts";

const MAX_SECTION_BYTES = 128 << 20;
const MAX_PARTS = 32;
/** Parts shorter than this are neither packed nor compressed. */
const MIN_COMPRESSED_BYTES = 96;
const MAX_COMPRESSED_RATIO = 0.97;
const MAX_ALPHABET = 16;
const NO_ALPHABET = new Uint8Array(0);

export async function encodeParts(
  parts: readonly Uint8Array[],
  codecs: Codecs,
): Promise<Uint8Array> {
  const out = new ByteWriter();
  for (const part of parts) {
    out.uvarint(part.length);
    if (part.length === 0) continue;
    const alphabet = part.length < MIN_COMPRESSED_BYTES ? NO_ALPHABET : findAlphabet(part);
    out.u8(alphabet.length);
    out.raw(alphabet);
    const packed = alphabet.length === 0 ? part : pack(part, alphabet);
    const { encoding, bytes } = await compress(packed, codecs);
    out.u8(encoding);
    out.uvarint(bytes.length);
    out.raw(bytes);
  }
  return out.take();
}

/** Decodes the parts of a section into new buffers. Throws Corrupt. */
export async function decodeParts(section: Uint8Array, codecs: Codecs): Promise<Uint8Array[]> {
  const cursor = new ByteCursor(section);
  const parts: Uint8Array[] = [];
  for (let total = 0; cursor.remaining > 0;) {
    const size = cursor.uvarint();
    total += size;
    if (total > MAX_SECTION_BYTES || parts.length === MAX_PARTS) {
      throw new Corrupt(`section claims ${total} bytes in ${parts.length + 1} parts`);
    }
    if (size === 0) {
      // The shared empty array also serves as an empty part.
      parts.push(NO_ALPHABET);
      continue;
    }
    const alphabet = cursor.take(cursor.u8());
    const packedSize = Math.ceil((size * symbolBits(alphabet)) / 8);
    const encoding = cursor.u8() as Encoding;
    const stored = cursor.take(cursor.uvarint());
    const packed =
      encoding === ENCODINGS.none
        ? new Uint8Array(stored)
        : codecs.decompress(encoding, stored, { maxBytes: packedSize, sizeHint: packedSize });
    if (packed.length !== packedSize)
      throw new Corrupt(`part has ${packed.length} of ${packedSize} bytes`);
    parts.push(alphabet.length === 0 ? packed : unpack(packed, alphabet, size));
  }
  return parts;
}

/**
 * Compresses with zstd if the runtime supports it, and otherwise with deflate. Returns the input if
 * that saves less than 3%.
 */
async function compress(
  plain: Uint8Array,
  codecs: Codecs,
): Promise<{ encoding: Encoding; bytes: Uint8Array }> {
  const uncompressed = { encoding: ENCODINGS.none, bytes: plain };
  if (plain.length < MIN_COMPRESSED_BYTES) return uncompressed;
  let encoding: Encoding = ENCODINGS.zstd;
  let bytes: Uint8Array;
  try {
    bytes = await codecs.compress(encoding, plain);
  } catch (error) {
    if (!(error instanceof Unavailable)) throw error;
    encoding = ENCODINGS.flate;
    bytes = await codecs.compress(encoding, plain);
  }
  return bytes.length < MAX_COMPRESSED_RATIO * plain.length ? { encoding, bytes } : uncompressed;
}

/**
 * Returns the distinct byte values of a part, or an empty array if there are too many to bit-pack.
 * Digits and small codes compress better when several are packed into each byte.
 */
function findAlphabet(part: Uint8Array): Uint8Array {
  const seen = new Uint8Array(256);
  const alphabet: number[] = [];
  for (let index = 0; index < part.length; index++) {
    const byte = part[index]!;
    if (seen[byte] === 1) continue;
    seen[byte] = 1;
    if (alphabet.push(byte) > MAX_ALPHABET) return NO_ALPHABET;
  }
  return Uint8Array.from(alphabet);
}

/**
 * Returns the bits per packed byte for an alphabet. An empty alphabet means no packing, and a part
 * with only one distinct value needs no bits at all.
 */
function symbolBits({ length }: Uint8Array): number {
  if (length === 0) return 8;
  if (length === 1) return 0;
  return length <= 4 ? 2 : 4;
}

function pack(part: Uint8Array, alphabet: Uint8Array): Uint8Array {
  const bits = symbolBits(alphabet);
  const packed = new Uint8Array(Math.ceil((part.length * bits) / 8));
  if (bits === 0) return packed;
  const symbols = new Uint8Array(256);
  for (let symbol = 0; symbol < alphabet.length; symbol++) symbols[alphabet[symbol]!] = symbol;
  for (let index = 0, bit = 0; index < part.length; index++, bit += bits) {
    packed[bit >> 3]! |= symbols[part[index]!]! << (bit & 7);
  }
  return packed;
}

function unpack(packed: Uint8Array, alphabet: Uint8Array, size: number): Uint8Array {
  const bits = symbolBits(alphabet);
  if (bits === 0) return new Uint8Array(size).fill(alphabet[0]!);
  const symbols = new Uint8Array(MAX_ALPHABET);
  symbols.set(alphabet);
  const words = bits === 2 ? unpack2Bit(packed, symbols) : unpack4Bit(packed, symbols);
  return new Uint8Array(words.buffer, 0, size);
}

/** Expands each packed byte to four bytes at once, through a table of little-endian words. */
function unpack2Bit(packed: Uint8Array, symbols: Uint8Array): Int32Array {
  const table = new Int32Array(256);
  for (let byte = 0; byte < 256; byte++) {
    table[byte] =
      symbols[byte & 3]! |
      (symbols[(byte >> 2) & 3]! << 8) |
      (symbols[(byte >> 4) & 3]! << 16) |
      (symbols[byte >> 6]! << 24);
  }
  const words = new Int32Array(packed.length);
  for (let index = 0; index < packed.length; index++) words[index] = table[packed[index]!]!;
  return words;
}

function unpack4Bit(packed: Uint8Array, symbols: Uint8Array): Uint16Array {
  const table = new Uint16Array(256);
  for (let byte = 0; byte < 256; byte++)
    table[byte] = symbols[byte & 15]! | (symbols[byte >> 4]! << 8);
  const words = new Uint16Array(packed.length);
  for (let index = 0; index < packed.length; index++) words[index] = table[packed[index]!]!;
  return words;
}
