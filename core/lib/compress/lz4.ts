/**
 * Encodes and decodes LZ4 frames (see LZ4's lz4_Frame_format.md). Fields in parentheses are
 * optional:
 *
 *     header: magic u32 le | FLG u8 | BD u8 | (content size u64) | (dictionary u32) | checksum u8
 *     block:  size u32 le, with the top bit set if uncompressed | data | (checksum u32)
 *     footer: 0 u32 | (content checksum u32)
 *
 * Like Loki, the encoder writes independent blocks and no optional fields. The decoder accepts any
 * frame without a dictionary, including concatenated and skippable frames.
 */

import { Corrupt, TooLarge } from "../../model/errors.ts";
import { ByteCursor } from "../bytes/cursor.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { lz4DecodeBlock, lz4DecodedSize, lz4EncodeBlock, lz4MaxEncodedSize } from "./lz4-block.ts";
import { xxhash32 } from "./xxhash32.ts";

const MAGIC = 0x184d2204;
/** The upper 28 bits of the sixteen magic numbers of skippable frames. */
const SKIPPABLE = 0x184d2a5;
const UNCOMPRESSED_BIT = 0x80000000;
/** The FLG byte that the encoder writes: version 1 with independent blocks. */
const FLAGS_WRITTEN = 0x60;

/** The bits of the header's flag byte, FLG. */
const INDEPENDENT = 0x20;
const BLOCK_CHECKSUM = 0x10;
const CONTENT_SIZE = 0x08;
const CONTENT_CHECKSUM = 0x04;
const RESERVED = 0x02;
const DICTIONARY = 0x01;

/** The code for the maximum block size in the BD byte: 64 KiB, 256 KiB, 1 MiB or 4 MiB. */
export type Lz4BlockId = 4 | 5 | 6 | 7;

/** Encodes the bytes as one frame. */
export function lz4EncodeFrame(bytes: Uint8Array, blockId: Lz4BlockId): Uint8Array {
  const blockSize = maxBlockSize(blockId);
  const out = new ByteWriter(Math.ceil(bytes.length / 2) + 32);
  const descriptor = Uint8Array.of(FLAGS_WRITTEN, blockId << 4);
  out.u32le(MAGIC);
  out.raw(descriptor);
  out.u8(headerChecksum(descriptor, 0, 2));
  const compressed = new Uint8Array(lz4MaxEncodedSize(Math.min(blockSize, bytes.length)));
  for (let start = 0; start < bytes.length; start += blockSize) {
    const end = Math.min(start + blockSize, bytes.length);
    const size = lz4EncodeBlock(bytes, start, end, compressed, 0);
    // A block that does not shrink is stored uncompressed.
    const isUncompressed = size >= end - start;
    out.u32le(isUncompressed ? UNCOMPRESSED_BIT + (end - start) : size);
    out.raw(isUncompressed ? bytes.subarray(start, end) : compressed.subarray(0, size));
  }
  out.u32le(0);
  return out.take();
}

/**
 * Decodes all frames. Throws Corrupt on damage, and before allocating if the output exceeds the
 * size limit.
 */
export function lz4DecodeFrames(bytes: Uint8Array, maxSize: number): Uint8Array {
  const frames = readFrames(bytes, maxSize);
  const out = new Uint8Array(frames.reduce((sum, frame) => sum + frame.size, 0));
  let offset = 0;
  for (const frame of frames) {
    const frameStart = offset;
    for (const { start, end, isUncompressed } of frame.blocks) {
      if (isUncompressed) {
        out.set(bytes.subarray(start, end), offset);
        offset += end - start;
      } else {
        offset = lz4DecodeBlock(
          bytes,
          start,
          end,
          out,
          offset,
          frame.independent ? offset : frameStart,
        );
      }
    }
    if (frame.checksum !== undefined) verifyChecksum(out, frameStart, offset, frame.checksum);
  }
  return out;
}

interface Frame {
  readonly blocks: readonly Block[];
  /** The decoded size in bytes. */
  readonly size: number;
  /** Whether matches are confined to their own block. */
  readonly independent: boolean;
  readonly checksum: number | undefined;
}

interface Block {
  readonly start: number;
  readonly end: number;
  readonly isUncompressed: boolean;
}

/** Walks all headers, so that the whole size is known before anything is decoded. */
function readFrames(bytes: Uint8Array, maxSize: number): Frame[] {
  const frames: Frame[] = [];
  const cursor = new ByteCursor(bytes);
  let total = 0;
  while (cursor.remaining > 0) {
    const magic = cursor.u32le();
    if (magic >>> 4 === SKIPPABLE) {
      cursor.skip(cursor.u32le());
      continue;
    }
    if (magic !== MAGIC) throw new Corrupt(`lz4 frame magic is ${magic.toString(16)}`);
    const frame = readFrame(cursor, maxSize - total);
    total += frame.size;
    frames.push(frame);
  }
  return frames;
}

function readFrame(cursor: ByteCursor, maxSize: number): Frame {
  const { flags, blockSize, declaredSize } = readDescriptor(cursor);
  const blocks: Block[] = [];
  let size = 0;
  for (let word = cursor.u32le(); word !== 0; word = cursor.u32le()) {
    const isUncompressed = word >= UNCOMPRESSED_BIT;
    const start = cursor.offset;
    cursor.skip(isUncompressed ? word - UNCOMPRESSED_BIT : word);
    const end = cursor.offset;
    const decodedSize = isUncompressed ? end - start : lz4DecodedSize(cursor.bytes, start, end);
    if (decodedSize > blockSize)
      throw new Corrupt(`lz4 block holds ${decodedSize} bytes, limit ${blockSize}`);
    size += decodedSize;
    if (size > maxSize) throw new TooLarge(`lz4 frame holds over ${maxSize} bytes`);
    if (flags & BLOCK_CHECKSUM) verifyChecksum(cursor.bytes, start, end, cursor.u32le());
    blocks.push({ start, end, isUncompressed });
  }
  if (declaredSize !== undefined && declaredSize !== size) {
    throw new Corrupt(`lz4 frame holds ${size} bytes, not ${declaredSize}`);
  }
  const checksum = flags & CONTENT_CHECKSUM ? cursor.u32le() : undefined;
  return { blocks, size, independent: (flags & INDEPENDENT) !== 0, checksum };
}

function readDescriptor(cursor: ByteCursor): {
  flags: number;
  blockSize: number;
  // The decoded size that the header declares, if any.
  declaredSize: number | undefined;
} {
  const start = cursor.offset;
  const flags = cursor.u8();
  const blockId = (cursor.u8() >>> 4) & 7;
  // The top two bits are the format version.
  if (flags >>> 6 !== 1 || flags & RESERVED) throw new Corrupt(`lz4 frame flags are ${flags}`);
  if (blockId < 4) throw new Corrupt(`lz4 block size is number ${blockId}`);
  const declaredSize = flags & CONTENT_SIZE ? cursor.u32le() + 2 ** 32 * cursor.u32le() : undefined;
  if (flags & DICTIONARY) throw new Corrupt(`lz4 frame requires dictionary ${cursor.u32le()}`);
  const expected = headerChecksum(cursor.bytes, start, cursor.offset);
  const actual = cursor.u8();
  if (actual !== expected) throw new Corrupt(`lz4 header checksum is ${actual}, not ${expected}`);
  return { flags, blockSize: maxBlockSize(blockId), declaredSize };
}

function maxBlockSize(blockId: number): number {
  return 1 << (8 + 2 * blockId);
}

function headerChecksum(bytes: Uint8Array, start: number, end: number): number {
  return (xxhash32(bytes, start, end) >>> 8) & 0xff;
}

function verifyChecksum(bytes: Uint8Array, start: number, end: number, expected: number): void {
  const actual = xxhash32(bytes, start, end);
  if (actual !== expected) throw new Corrupt(`lz4 checksum is ${actual}, not ${expected}`);
}
