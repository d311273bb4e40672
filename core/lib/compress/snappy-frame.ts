/**
 * Snappy's framed stream, used by chunks and stored objects (public format, framing_format.txt):
 *
 *   FF 06 00 00 "sNaPpY"                                     the stream identifier, first
 *   type u8 | size u24 le | masked crc32c u32 le | payload   00 compressed, 01 uncompressed
 *
 * A frame holds at most 64 KiB of decoded data, which the CRC covers. Types 80 to FE are skipped
 * and 02 to 7F rejected. Empty input encodes to no bytes, not even the identifier.
 */

import { Corrupt, TooLarge } from "../../model/errors.ts";
import { toDataView } from "../bytes/copy.ts";
import { crc32c } from "../bytes/crc32c.ts";
import { writeUvarint } from "../bytes/varint.ts";
import {
  FRAGMENT_MEMORY_BYTES,
  FRAGMENT_OUTPUT_OFFSET,
  FRAGMENT_SIZE,
  maxEncodedSize,
  snappyDecodeBlock,
} from "./snappy.ts";
import { getSnappyKernel, INPUT_OFFSET } from "./snappy-kernel.ts";
import { encodePortable } from "./snappy-portable.ts";
import { readBlockSize } from "./snappy-size.ts";

const IDENTIFIER = Uint8Array.of(0xff, 6, 0, 0, 0x73, 0x4e, 0x61, 0x50, 0x70, 0x59);
const HEADER_SIZE = 4;
const CRC_SIZE = 4;
/** The bytes of a frame's header, CRC and declared size, which is a varint of up to 5 bytes. */
const FRAME_OVERHEAD = HEADER_SIZE + CRC_SIZE + 5;
const COMPRESSED = 0x00;
const UNCOMPRESSED = 0x01;
const FIRST_SKIPPABLE = 0x80;
const STREAM_IDENTIFIER_TYPE = 0xff;

/** Encodes the bytes as a framed stream. */
export function snappyFrame(bytes: Uint8Array): Uint8Array {
  if (bytes.length === 0) return new Uint8Array(0);
  const out = getOutputBuffer(bytes.length);
  out.set(IDENTIFIER);
  let offset = IDENTIFIER.length;
  for (let start = 0; start < bytes.length; start += FRAGMENT_SIZE) {
    offset = writeFrame(out, offset, bytes.subarray(start, start + FRAGMENT_SIZE));
  }
  return out.slice(0, offset);
}

/**
 * A reused output buffer: the size is unknown in advance, and worst-case allocations are expensive.
 */
let scratch = new Uint8Array(0);
/** Larger buffers are not reused. */
const MAX_SCRATCH_SIZE = 1 << 20;

/** Returns a buffer for the worst-case encoding of `size` bytes. */
function getOutputBuffer(size: number): Uint8Array {
  const frames = Math.ceil(size / FRAGMENT_SIZE);
  const worstCaseSize =
    IDENTIFIER.length + frames * (FRAME_OVERHEAD + maxEncodedSize(FRAGMENT_SIZE));
  if (worstCaseSize <= scratch.length) return scratch;
  const buffer = new Uint8Array(worstCaseSize);
  if (worstCaseSize <= MAX_SCRATCH_SIZE) scratch = buffer;
  return buffer;
}

/**
 * Decodes a framed stream. Throws Corrupt on damage, and before allocating if the output exceeds
 * the size limit.
 */
export function snappyUnframe(bytes: Uint8Array, maxSize: number): Uint8Array {
  const frames = readFrames(bytes, maxSize);
  const out = new Uint8Array(frames.reduce((sum, frame) => sum + frame.size, 0));
  let offset = 0;
  for (const frame of frames) {
    const crc = decodeFrame(bytes, frame, out, offset);
    const expected = toDataView(bytes).getUint32(frame.start - CRC_SIZE, true);
    if (maskCrc(crc) !== expected) {
      throw new Corrupt(`snappy frame at ${frame.start} has crc ${maskCrc(crc)}, not ${expected}`);
    }
    offset += frame.size;
  }
  return out;
}

interface Frame {
  /** The payload is at [start, end) in the stream. */
  readonly start: number;
  readonly end: number;
  readonly isUncompressed: boolean;
  /** The decoded size in bytes. */
  readonly size: number;
}

/** Lists the data frames from their headers, so that the total size is known before decoding. */
function readFrames(bytes: Uint8Array, maxSize: number): Frame[] {
  const frames: Frame[] = [];
  let total = 0;
  let offset = 0;
  while (offset < bytes.length) {
    if (offset + HEADER_SIZE > bytes.length)
      throw new Corrupt(`snappy frame header cut at ${offset}`);
    const type = bytes[offset]!;
    const start = offset + HEADER_SIZE;
    // The size is in the three bytes after the type.
    const end = start + (toDataView(bytes).getUint32(offset, true) >>> 8);
    if (end > bytes.length)
      throw new Corrupt(`snappy frame at ${offset} ends at ${end} of ${bytes.length}`);
    if (offset === 0 && type !== STREAM_IDENTIFIER_TYPE)
      throw new Corrupt("snappy stream has no identifier");
    if (type === STREAM_IDENTIFIER_TYPE) checkIdentifier(bytes, offset, end);
    else if (type === COMPRESSED || type === UNCOMPRESSED) {
      const frame = readFrame(bytes, start + CRC_SIZE, end, type === UNCOMPRESSED);
      total += frame.size;
      if (total > maxSize) throw new TooLarge(`snappy stream holds over ${maxSize} bytes`);
      frames.push(frame);
    } else if (type < FIRST_SKIPPABLE) {
      throw new Corrupt(`snappy frame type is ${type} at ${offset}`);
    }
    offset = end;
  }
  return frames;
}

function readFrame(bytes: Uint8Array, start: number, end: number, isUncompressed: boolean): Frame {
  if (start > end) throw new Corrupt(`snappy frame at ${start} is too short for its crc`);
  const size = isUncompressed ? end - start : readBlockSize(bytes, start, end).size;
  if (size > FRAGMENT_SIZE)
    throw new Corrupt(`snappy frame holds ${size} bytes, limit ${FRAGMENT_SIZE}`);
  return { start, end, isUncompressed, size };
}

function checkIdentifier(bytes: Uint8Array, start: number, end: number): void {
  const same = IDENTIFIER.every((byte, index) => bytes[start + index] === byte);
  if (end - start !== IDENTIFIER.length || !same) {
    throw new Corrupt(`snappy stream identifier is damaged at ${start}`);
  }
}

/**
 * Decodes a frame to out[offset], with the WebAssembly decoder (the kernel) if possible. Returns the
 * CRC of the decoded bytes.
 */
function decodeFrame(bytes: Uint8Array, frame: Frame, out: Uint8Array, offset: number): number {
  const { start, end, isUncompressed, size } = frame;
  if (isUncompressed) {
    out.set(bytes.subarray(start, end), offset);
    return crc32c(bytes, start, end);
  }
  // An unusually large payload goes to the raw decoder, which reserves enough memory for it.
  const kernel = end - start <= FRAGMENT_SIZE ? getSnappyKernel(FRAGMENT_MEMORY_BYTES) : undefined;
  if (kernel === undefined) {
    out.set(snappyDecodeBlock(bytes.subarray(start, end), size), offset);
    return crc32c(out, offset, offset + size);
  }
  const memory = kernel.reserve(FRAGMENT_MEMORY_BYTES);
  memory.set(bytes.subarray(start, end), INPUT_OFFSET);
  // The kernel starts at the block's first element, after its size varint.
  const elementsOffset = INPUT_OFFSET + readBlockSize(bytes, start, end).dataOffset - start;
  const outputEnd = FRAGMENT_OUTPUT_OFFSET + size;
  if (
    !kernel.decode(elementsOffset, INPUT_OFFSET + end - start, FRAGMENT_OUTPUT_OFFSET, outputEnd)
  ) {
    throw new Corrupt(`snappy frame at ${start} is damaged`);
  }
  out.set(memory.subarray(FRAGMENT_OUTPUT_OFFSET, outputEnd), offset);
  return kernel.consumeCrc32c(FRAGMENT_OUTPUT_OFFSET, outputEnd);
}

/**
 * Writes one frame and returns its end. Data that does not shrink by an eighth is left
 * uncompressed.
 */
function writeFrame(out: Uint8Array, start: number, text: Uint8Array): number {
  const payload = start + HEADER_SIZE + CRC_SIZE;
  const { crc, end } = encodeInto(out, payload, text);
  const isUncompressed = end - payload >= text.length - Math.floor(text.length / 8);
  if (isUncompressed) out.set(text, payload);
  const frameEnd = isUncompressed ? payload + text.length : end;
  const view = toDataView(out);
  const header =
    ((frameEnd - start - HEADER_SIZE) << 8) | (isUncompressed ? UNCOMPRESSED : COMPRESSED);
  view.setUint32(start, header, true);
  view.setUint32(start + HEADER_SIZE, maskCrc(crc), true);
  return frameEnd;
}

/**
 * Encodes up to 64 KiB as a raw block at out[offset]. Returns the end offset and the CRC of the input.
 */
function encodeInto(
  out: Uint8Array,
  offset: number,
  text: Uint8Array,
): { crc: number; end: number } {
  const kernel = getSnappyKernel(FRAGMENT_MEMORY_BYTES);
  if (kernel === undefined) {
    const block = encodePortable(text);
    out.set(block, offset);
    return { crc: crc32c(text), end: offset + block.length };
  }
  const memory = kernel.reserve(FRAGMENT_MEMORY_BYTES);
  memory.set(text, INPUT_OFFSET);
  const elementsOffset = writeUvarint(out, offset, text.length);
  const end = kernel.encode(INPUT_OFFSET, INPUT_OFFSET + text.length, FRAGMENT_OUTPUT_OFFSET);
  out.set(memory.subarray(FRAGMENT_OUTPUT_OFFSET, end), elementsOffset);
  return {
    crc: kernel.consumeCrc32c(INPUT_OFFSET, INPUT_OFFSET + text.length),
    end: elementsOffset + end - FRAGMENT_OUTPUT_OFFSET,
  };
}

/** The format masks CRCs, because a CRC over data that embeds CRCs is weak. */
function maskCrc(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0;
}
