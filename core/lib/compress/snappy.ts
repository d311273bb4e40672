/**
 * Encodes and decodes raw Snappy blocks, which pushes and remote reads use. It prefers the
 * WebAssembly kernel and falls back to JavaScript. The framed format of chunks is in
 * snappy-frame.ts.
 */
import { Corrupt } from "../../model/errors.ts";
import { writeUvarint } from "../bytes/varint.ts";
import { getSnappyKernel, INPUT_OFFSET, PADDING_BYTES } from "./snappy-kernel.ts";
import { decodePortable, encodePortable } from "./snappy-portable.ts";
import { readBlockSize } from "./snappy-size.ts";

/** Blocks are encoded in fragments of this size, so that an offset fits in two bytes. */
export const FRAGMENT_SIZE = 65_536;

/**
 * Decodes a raw block. Throws Corrupt on damage, and before allocating if the declared size exceeds
 * the limit. `allocate` may be used for the output, and must return at least the requested size.
 */
export function snappyDecodeBlock(
  bytes: Uint8Array,
  maxSize: number,
  allocate?: (size: number) => Uint8Array,
): Uint8Array {
  const { size, dataOffset } = readBlockSize(bytes);
  if (size > maxSize) throw new Corrupt(`snappy block holds ${size} bytes, limit ${maxSize}`);
  const kernel = getSnappyKernel(bytes.length + size + 2 * PADDING_BYTES);
  if (kernel === undefined) return decodePortable(bytes);

  const output = INPUT_OFFSET + bytes.length + PADDING_BYTES;
  const memory = kernel.reserve(bytes.length + size + 2 * PADDING_BYTES);
  memory.set(bytes, INPUT_OFFSET);
  if (
    !kernel.decode(INPUT_OFFSET + dataOffset, INPUT_OFFSET + bytes.length, output, output + size)
  ) {
    throw new Corrupt(`snappy block of ${bytes.length} bytes is damaged`);
  }
  if (allocate === undefined) return memory.slice(output, output + size);
  const decoded = allocate(size).subarray(0, size);
  decoded.set(memory.subarray(output, output + size));
  return decoded;
}

/** A reused output buffer: allocating the worst-case size costs a third as much as encoding. */
let scratch: Uint8Array | undefined;
const SCRATCH_SIZE = 2 << 20;

/** Encodes a raw block. */
export function snappyEncodeBlock(bytes: Uint8Array): Uint8Array {
  return snappyEncodeToScratch(bytes).slice();
}

/** Like `snappyEncodeBlock`, but the result is valid only until the next call. */
export function snappyEncodeToScratch(bytes: Uint8Array): Uint8Array {
  const kernel = getSnappyKernel(FRAGMENT_MEMORY_BYTES);
  if (kernel === undefined) return encodePortable(bytes);

  const memory = kernel.reserve(FRAGMENT_MEMORY_BYTES);
  // The leading size varint takes at most five bytes.
  const maxSize = 5 + maxEncodedSize(bytes.length);
  const out =
    maxSize > SCRATCH_SIZE ? new Uint8Array(maxSize) : (scratch ??= new Uint8Array(SCRATCH_SIZE));
  let offset = writeUvarint(out, 0, bytes.length);
  for (let start = 0; start < bytes.length; start += FRAGMENT_SIZE) {
    const fragment = bytes.subarray(start, start + FRAGMENT_SIZE);
    memory.set(fragment, INPUT_OFFSET);
    const end = kernel.encode(INPUT_OFFSET, INPUT_OFFSET + fragment.length, FRAGMENT_OUTPUT_OFFSET);
    out.set(memory.subarray(FRAGMENT_OUTPUT_OFFSET, end), offset);
    offset += end - FRAGMENT_OUTPUT_OFFSET;
  }
  return out.subarray(0, offset);
}

/** Returns the worst-case encoded size: literals and their tags. */
export function maxEncodedSize(size: number): number {
  return 32 + size + Math.ceil(size / 6);
}

/** The offset of a fragment's output in the kernel's memory. */
export const FRAGMENT_OUTPUT_OFFSET = INPUT_OFFSET + FRAGMENT_SIZE + PADDING_BYTES;
/** The kernel memory that one fragment needs for its input and output. */
export const FRAGMENT_MEMORY_BYTES =
  FRAGMENT_SIZE + PADDING_BYTES + maxEncodedSize(FRAGMENT_SIZE) + PADDING_BYTES;
