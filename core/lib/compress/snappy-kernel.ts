/**
 * Loads the WebAssembly Snappy codec (the kernel), which is two to three times as fast as
 * JavaScript. snappy.ts and snappy-frame.ts copy their input into its memory at `INPUT_OFFSET`,
 * call it with offsets into that memory, and copy the output back.
 *
 * A block is a sequence of elements. The low two bits of the first byte give the kind:
 *
 *   00  literal   length - 1 in the upper six bits; 60 to 63: in the next 1 to 4 bytes
 *   01  copy      length - 4 in three bits, offset in 3 + 8 bits
 *   10  copy      length - 1 in six bits, offset in two bytes
 *   11  copy      length - 1 in six bits, offset in four bytes
 *
 * Both loops move 16 bytes at a time, so they may read and write up to 15 bytes past the end (the
 * next element overwrites them). `PADDING_BYTES` reserves space for that.
 *
 *   memory:  crc tables 16 KiB | tags 2 KiB | hash table 32 KiB | padding, input, padding, output, padding
 */
import { toDataView } from "../bytes/copy.ts";
import {
  CRC32C_TABLES_SIZE,
  FOLD_REACH,
  installCrc32cTables,
  MIN_FOLD_SIZE,
} from "../bytes/crc32c.ts";
import { SNAPPY_WASM } from "../bytes/kernels.gen.ts";
import { startKernel } from "../bytes/wasm-kernel.ts";

export interface SnappyKernel {
  /** Decodes the elements in [start, end) to exactly [out, outEnd). False when the input is damaged. */
  decode(start: number, end: number, out: number, outEnd: number): boolean;
  /** Encodes up to 64 KiB from [start, end) to the offset `out`, and returns the end of the output. */
  encode(start: number, end: number, out: number): number;
  /** Returns the CRC-32C of memory[start, end), and overwrites that and the padding before it. */
  consumeCrc32c(start: number, end: number): number;
  /**
   * Grows the memory to hold `size` bytes at `INPUT_OFFSET` and returns it. Earlier views become
   * invalid.
   */
  reserve(size: number): Uint8Array;
}

/**
 * The offset of a lookup table indexed by tag, the first byte of an element. Each entry has four
 * u16 fields: the element's output size, its input size, a mask for the two bytes after the tag,
 * and the value added to those bytes to get the copy offset.
 */
const TAGS = CRC32C_TABLES_SIZE;
const TAGS_END = TAGS + 8 * 256;

/**
 * Fills the tag table. A literal gets its size as a dummy offset, so that it passes the decoder's
 * offset check. Rare tags (long literals and four-byte offsets) get the offset 0, which fails that
 * check.
 */
function installTags(memory: Uint8Array): void {
  const view = toDataView(memory);
  for (let tag = 0; tag < 256; tag++) {
    const size = (tag >> 2) + 1;
    const literal = { outputSize: size, inputSize: size + 1, mask: 0, base: size > 60 ? 0 : size };
    const shortCopy = {
      outputSize: ((tag >> 2) & 7) + 4,
      inputSize: 2,
      mask: 0xff,
      base: (tag >> 5) << 8,
    };
    const copy = { outputSize: size, inputSize: 3, mask: 0xffff, base: 0 };
    const farCopy = { outputSize: size, inputSize: 5, mask: 0, base: 0 };
    const { outputSize, inputSize, mask, base } = [literal, shortCopy, copy, farCopy][tag & 3]!;
    for (const [field, value] of [outputSize, inputSize, mask, base].entries())
      view.setUint16(TAGS + 8 * tag + 2 * field, value, true);
  }
}

const HASH_TABLE_OFFSET = TAGS_END;
const MAX_HASH_BITS = 14;
const MIN_HASH_BITS = 8;
const PAGE_SIZE = 65_536;

/** Bytes to leave free around input and output. The checksum needs the most. */
export const PADDING_BYTES = 64 * Math.ceil(FOLD_REACH / 64);
/** The offset in the kernel's memory to which input is copied. */
export const INPUT_OFFSET = HASH_TABLE_OFFSET + 2 * (1 << MAX_HASH_BITS) + PADDING_BYTES;

/**
 * Shorter inputs are encoded as one literal, because the search for matches could read past their
 * end.
 */
const MIN_ENCODE_SIZE = 16;

/** The limit on the kernel's memory, which never shrinks. */
const MAX_MEMORY_SIZE = 32 * 1024 * 1024;

// Undefined before the first use, and null if WebAssembly is unavailable.
let instance: SnappyKernel | null | undefined;

/**
 * Returns the shared kernel, or undefined if WebAssembly is unavailable or `size` exceeds its
 * memory limit.
 */
export function getSnappyKernel(size: number): SnappyKernel | undefined {
  if (size > MAX_MEMORY_SIZE) return undefined;
  if (instance === undefined) instance = instantiate() ?? null;
  return instance ?? undefined;
}

interface Exports {
  readonly memory: WebAssembly.Memory;
  decode(start: number, end: number, out: number, outEnd: number): number;
  encode(start: number, end: number, out: number, table: number, bits: number): number;
  crc32c(start: number, end: number, crc: number): number;
  fold(start: number, end: number, crc: number): number;
}

function instantiate(): SnappyKernel | undefined {
  const wasmExports = startKernel(SNAPPY_WASM) as Exports | undefined;
  if (wasmExports === undefined) return undefined;
  const { memory, decode, encode, crc32c, fold } = wasmExports;
  let bytes = new Uint8Array(memory.buffer);
  installCrc32cTables(bytes);
  installTags(bytes);
  return {
    decode: (start, end, out, outEnd) => decode(start, end, out, outEnd) === outEnd,
    encode: (start, end, out) => encode(start, end, out, HASH_TABLE_OFFSET, hashBits(end - start)),
    consumeCrc32c: (start, end) => {
      if (end - start < MIN_FOLD_SIZE) return crc32c(start, end, 0) >>> 0;
      bytes.fill(0, start - PADDING_BYTES, start);
      return fold(start, end, 0) >>> 0;
    },
    reserve: (size) => {
      const missing = INPUT_OFFSET + size - bytes.length;
      if (missing > 0) {
        memory.grow(Math.ceil(missing / PAGE_SIZE));
        bytes = new Uint8Array(memory.buffer);
      }
      return bytes;
    },
  };
}

/**
 * Sizes the hash table at about one entry per input byte: clearing a large table for a small input
 * costs more than it gains. Returns 0 for an input so short that it becomes one literal.
 */
function hashBits(size: number): number {
  if (size < MIN_ENCODE_SIZE) return 0;
  let bits = MIN_HASH_BITS;
  while (bits < MAX_HASH_BITS && 1 << bits < size) bits++;
  return bits;
}
