/**
 * Decodes zstd where a native codec is missing or would stop after the first of several frames. The
 * small fzstd library does the decompression, but it allocates whatever a header declares and
 * ignores checksums. This file therefore checks each frame's sizes and checksum (RFC 8878):
 *
 *   magic u32 le | descriptor u8 | (window u8) | (dictionary id) | (content size)
 *     | blocks | (checksum)
 *   a block: header u24 le: bit 0 the last one, bits 1-2 the type, then the size | data
 */
import { Decompress } from "fzstd";
import { Corrupt, TooLarge } from "../../model/errors.ts";
import { ByteCursor } from "../bytes/cursor.ts";
import { xxhash64 } from "../bytes/xxhash64.ts";
import { concatBytes } from "./concat.ts";

const MAGIC = 0xfd2fb528;
const MAGIC_SIZE = 4;
const CHECKSUM_SIZE = 4;
/** The upper 28 bits of the sixteen magic numbers of skippable frames. */
const SKIPPABLE = 0x184d2a5;

/**
 * A window up to this size is accepted even if it exceeds the caller's size limit. 8 MiB is zstd's
 * usual decoder limit.
 */
const MAX_WINDOW_SIZE = 8 * 1024 * 1024;

// The bits of the frame descriptor.
const SINGLE_SEGMENT_FLAG = 0x20;
const RESERVED_FLAG = 0x08;
const CHECKSUM_FLAG = 0x04;
/** Indexed by the lowest two bits of the descriptor. */
const DICTIONARY_ID_BYTES = [0, 1, 2, 4];

const RLE_BLOCK = 1;
const RESERVED_BLOCK = 3;

/**
 * Decodes all frames. Throws Corrupt on damage, and as soon as the output exceeds the size limit.
 */
export function zstdDecode(bytes: Uint8Array, maxSize: number): Uint8Array {
  const outputs: Uint8Array[] = [];
  let total = 0;
  for (const { start, end, declaredSize, checksum } of readZstdFrames(bytes, maxSize)) {
    const output = decodeFrame(bytes.subarray(start, end), maxSize - total);
    if (declaredSize !== undefined && declaredSize !== output.length) {
      throw new Corrupt(`zstd frame holds ${output.length} bytes, not ${declaredSize}`);
    }
    const sum = checksum === undefined ? undefined : Number(xxhash64(output) & 0xffffffffn);
    if (sum !== checksum) throw new Corrupt(`zstd checksum is ${sum}, not ${checksum}`);
    outputs.push(output);
    total += output.length;
  }
  return concatBytes(outputs, total);
}

export interface ZstdFrame {
  readonly start: number;
  readonly end: number;
  /** The decoded size, if the header declares it. */
  readonly declaredSize: number | undefined;
  readonly checksum: number | undefined;
}

/**
 * Lists the frames by walking their block headers. It checks that each is complete, has an
 * acceptable window, and declares a size within the limit.
 */
export function readZstdFrames(bytes: Uint8Array, maxSize: number): ZstdFrame[] {
  const cursor = new ByteCursor(bytes);
  const frames: ZstdFrame[] = [];
  while (cursor.remaining > 0) {
    const magic = cursor.u32le();
    if (magic >>> 4 === SKIPPABLE) cursor.skip(cursor.u32le());
    else if (magic === MAGIC) frames.push(readFrame(cursor, maxSize));
    else throw new Corrupt(`zstd frame magic is ${magic.toString(16)}`);
  }
  return frames;
}

function decodeFrame(frame: Uint8Array, maxSize: number): Uint8Array {
  const parts: Uint8Array[] = [];
  let size = 0;
  const decoder = new Decompress((part) => {
    size += part.length;
    if (size > maxSize) throw new TooLarge(`zstd frame holds over ${maxSize} bytes`);
    parts.push(part);
  });
  try {
    decoder.push(frame, true);
  } catch (error) {
    if (error instanceof Corrupt) throw error;
    throw new Corrupt(`zstd frame of ${frame.length} bytes is damaged`, { cause: error });
  }
  return concatBytes(parts, size);
}

/** Follows the frames of a zstd stream, which `readZstdFrames` would need in one buffer. */
export class ZstdFrameSplitter {
  #frame: Generator<number, void, number> | undefined;
  #bytesToPass = 0;

  get isInsideFrame(): boolean {
    return this.#frame !== undefined;
  }

  /** Yields the next piece of the stream, cut at the end of each frame. */
  *split(piece: Uint8Array): Generator<Uint8Array> {
    let start = 0;
    for (let offset = 0; offset < piece.length;) {
      const frame = (this.#frame ??= walkFrame());
      const count = Math.min(this.#bytesToPass, piece.length - offset);
      offset += count;
      this.#bytesToPass -= count;
      while (this.#bytesToPass === 0 && this.#frame !== undefined) {
        const step = frame.next(piece[offset - 1]!);
        if (step.done) this.#frame = undefined;
        else this.#bytesToPass = step.value;
      }
      if (this.#frame === undefined) yield piece.subarray(start, (start = offset));
    }
    if (start < piece.length) yield piece.subarray(start);
  }
}

/** Yields how many bytes of a frame to pass, and receives the last of them. */
function* walkFrame(): Generator<number, void, number> {
  function* read(count: number): Generator<number, number, number> {
    let value = 0;
    for (let index = 0; index < count; index++) value += (yield 1) * 256 ** index;
    return value;
  }
  const magic = yield* read(MAGIC_SIZE);
  if (magic !== MAGIC) {
    // Anything but a skippable frame is damage, and never ends.
    yield magic >>> 4 === SKIPPABLE ? yield* read(4) : Infinity;
    return;
  }
  const descriptor = yield 1;
  const windowBytes = descriptor & SINGLE_SEGMENT_FLAG ? 0 : 1;
  yield windowBytes + DICTIONARY_ID_BYTES[descriptor & 3]! + countSizeBytes(descriptor);
  for (let header = 0; (header & 1) === 0;) {
    header = yield* read(3);
    yield ((header >>> 1) & 3) === RLE_BLOCK ? 1 : header >>> 3;
  }
  if (descriptor & CHECKSUM_FLAG) yield CHECKSUM_SIZE;
}

/** The top two bits of a descriptor select the width of the content size. */
function countSizeBytes(descriptor: number): number {
  return [descriptor & SINGLE_SEGMENT_FLAG ? 1 : 0, 2, 4, 8][descriptor >>> 6]!;
}

/** Reads a frame from after its magic number to its end. */
function readFrame(cursor: ByteCursor, maxSize: number): ZstdFrame {
  const start = cursor.offset - MAGIC_SIZE;
  const { window, declaredSize, hasChecksum } = readHeader(cursor);
  if (declaredSize !== undefined && declaredSize > maxSize) {
    throw new TooLarge(`zstd frame holds ${declaredSize} bytes, limit ${maxSize}`);
  }
  if (window > Math.max(maxSize, MAX_WINDOW_SIZE)) {
    throw new Corrupt(`zstd window is ${window} bytes`);
  }
  for (let last = false; !last;) {
    const header = cursor.u8() | (cursor.u8() << 8) | (cursor.u8() << 16);
    const type = (header >>> 1) & 3;
    if (type === RESERVED_BLOCK) throw new Corrupt(`zstd block type is ${type}`);
    // A run-length (RLE) block stores one byte, and its size field is the repeat count.
    cursor.skip(type === RLE_BLOCK ? 1 : header >>> 3);
    last = (header & 1) === 1;
  }
  const checksum = hasChecksum ? cursor.u32le() : undefined;
  return { start, end: cursor.offset, declaredSize, checksum };
}

function readHeader(cursor: ByteCursor): {
  window: number;
  declaredSize: number | undefined;
  hasChecksum: boolean;
} {
  const descriptor = cursor.u8();
  const isSingleSegment = (descriptor & SINGLE_SEGMENT_FLAG) !== 0;
  if (descriptor & RESERVED_FLAG) throw new Corrupt(`zstd frame descriptor is ${descriptor}`);
  const windowByte = isSingleSegment ? 0 : cursor.u8();
  const dictionary = readLittleEndian(cursor, DICTIONARY_ID_BYTES[descriptor & 3]!);
  if (dictionary !== 0) throw new Corrupt(`zstd frame requires dictionary ${dictionary}`);
  const sizeBytes = countSizeBytes(descriptor);
  // A two-byte size counts from 256.
  const size = readLittleEndian(cursor, sizeBytes) + (sizeBytes === 2 ? 256 : 0);
  // The window byte has a five-bit exponent and a three-bit mantissa, which counts eighths.
  const base = 2 ** (10 + (windowByte >>> 3));
  return {
    window: isSingleSegment ? size : base + (base / 8) * (windowByte & 7),
    declaredSize: sizeBytes === 0 ? undefined : size,
    hasChecksum: (descriptor & CHECKSUM_FLAG) !== 0,
  };
}

function readLittleEndian(cursor: ByteCursor, count: number): number {
  let value = 0;
  for (let index = 0, scale = 1; index < count; index++, scale *= 256) value += cursor.u8() * scale;
  return value;
}
