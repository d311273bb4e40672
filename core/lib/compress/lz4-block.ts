/**
 * Encodes and decodes LZ4 blocks (see LZ4's lz4_Block_format.md). A block is a series of sequences,
 * each with literal bytes followed by a match, which copies earlier output:
 *
 *     token u8 | (extra literal length) | literals | offset u16 le | (extra match length)
 *
 * The token's high four bits are the literal length, and its low four bits are the match length
 * minus 4. A value of 15 is extended by adding further bytes, until one is below 255. The last
 * sequence has only literals: no match starts in the last 12 bytes or covers the last 5.
 */
import { Corrupt } from "../../model/errors.ts";

/**
 * Computes the decoded size of bytes[start, end) from its tokens, so it can be checked before
 * allocating.
 */
export function lz4DecodedSize(bytes: Uint8Array, start: number, end: number): number {
  let size = 0;
  for (let cursor = start; cursor < end;) {
    const token = bytes[cursor++]!;
    let literalLength = token >>> 4;
    if (literalLength === MAX_NIBBLE) {
      let byte: number;
      do {
        byte = cursor < end ? bytes[cursor++]! : throwTruncated(cursor);
        literalLength += byte;
      } while (byte === 255);
    }
    cursor += literalLength;
    size += literalLength;
    if (cursor === end) return size;
    if (cursor + 2 > end) throwTruncated(cursor);
    // Skip the match's two-byte offset.
    cursor += 2;
    let matchLength = (token & MAX_NIBBLE) + MIN_MATCH_SIZE;
    if (matchLength === MAX_NIBBLE + MIN_MATCH_SIZE) {
      let byte: number;
      do {
        byte = cursor < end ? bytes[cursor++]! : throwTruncated(cursor);
        matchLength += byte;
      } while (byte === 255);
    }
    size += matchLength;
  }
  return throwTruncated(end);
}

/**
 * Decodes bytes[start, end), which `lz4DecodedSize` has validated, to out[cursor…] and returns the end
 * offset. A match may reach back as far as out[windowStart].
 */
export function lz4DecodeBlock(
  bytes: Uint8Array,
  start: number,
  end: number,
  out: Uint8Array,
  cursor: number,
  windowStart: number,
): number {
  let inputOffset = start;
  for (;;) {
    const token = bytes[inputOffset++]!;
    let literalLength = token >>> 4;
    if (literalLength === MAX_NIBBLE) {
      let byte: number;
      do {
        byte = bytes[inputOffset++]!;
        literalLength += byte;
      } while (byte === 255);
    }
    if (literalLength > MAX_LOOP_SIZE) {
      out.set(bytes.subarray(inputOffset, inputOffset + literalLength), cursor);
      cursor += literalLength;
      inputOffset += literalLength;
    } else {
      for (const last = inputOffset + literalLength; inputOffset < last;)
        out[cursor++] = bytes[inputOffset++]!;
    }
    if (inputOffset >= end) return cursor;

    const offset = bytes[inputOffset]! | (bytes[inputOffset + 1]! << 8);
    inputOffset += 2;
    if (offset === 0 || offset > cursor - windowStart) {
      throw new Corrupt(`lz4 match reaches back ${offset} of ${cursor - windowStart} bytes`);
    }
    let matchLength = (token & MAX_NIBBLE) + MIN_MATCH_SIZE;
    if (matchLength === MAX_NIBBLE + MIN_MATCH_SIZE) {
      let byte: number;
      do {
        byte = bytes[inputOffset++]!;
        matchLength += byte;
      } while (byte === 255);
    }
    // A match that overlaps its own output repeats a pattern, and must be copied byte by byte.
    if (matchLength > MAX_LOOP_SIZE && offset >= matchLength) {
      out.copyWithin(cursor, cursor - offset, cursor - offset + matchLength);
      cursor += matchLength;
    } else {
      for (const last = cursor + matchLength; cursor < last; cursor++)
        out[cursor] = out[cursor - offset]!;
    }
  }
}

/** Up to this many bytes, copying in a loop is faster than creating a view. */
const MAX_LOOP_SIZE = 32;

/** A length of this value in the token continues in extra bytes. */
const MAX_NIBBLE = 15;
const HASH_MULTIPLIER = 0x9e3779b1;
const HASH_BITS = 14;
const MAX_OFFSET = 65_535;
const MIN_MATCH_SIZE = 4;
/** No match starts within this many bytes of the end of a block. */
const LAST_MATCH_START = 12;
/** This many bytes at the end of a block are always literals. */
const LAST_LITERALS = 5;

const hashTable = new Int32Array(1 << HASH_BITS);

/** Returns the worst-case encoded size. */
export function lz4MaxEncodedSize(size: number): number {
  return size + Math.ceil(size / 255) + 16;
}

/**
 * Encodes bytes[start, end) as one block at out[cursor], and returns the end offset. Matches are found
 * greedily, through a hash table of four-byte sequences.
 */
export function lz4EncodeBlock(
  bytes: Uint8Array,
  start: number,
  end: number,
  out: Uint8Array,
  cursor: number,
): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const limit = end - LAST_MATCH_START;
  hashTable.fill(-1);
  let literalStart = start;
  let misses = 0;
  for (let position = start; position < limit;) {
    const word = view.getInt32(position, true);
    const slot = Math.imul(word, HASH_MULTIPLIER) >>> (32 - HASH_BITS);
    const candidate = hashTable[slot]!;
    hashTable[slot] = position;
    if (
      candidate < 0 ||
      position - candidate > MAX_OFFSET ||
      view.getInt32(candidate, true) !== word
    ) {
      position += 1 + (misses++ >>> 6); // Skip ahead faster through incompressible data.
      continue;
    }
    misses = 0;
    const size = matchSize(bytes, candidate, position, end - LAST_LITERALS);
    cursor = writeSequence(out, cursor, bytes, literalStart, position, position - candidate, size);
    position += size;
    literalStart = position;
    // Positions inside the match were not hashed. Adding one near its end helps to find later
    // matches.
    if (position < limit) {
      hashTable[
        Math.imul(view.getInt32(position - 2, true), HASH_MULTIPLIER) >>> (32 - HASH_BITS)
      ] = position - 2;
    }
  }
  return writeLiterals(out, cursor, bytes, literalStart, end, 0);
}

function matchSize(bytes: Uint8Array, candidate: number, position: number, end: number): number {
  let size = MIN_MATCH_SIZE;
  while (position + size < end && bytes[candidate + size] === bytes[position + size]) size++;
  return size;
}

function writeSequence(
  out: Uint8Array,
  cursor: number,
  bytes: Uint8Array,
  start: number,
  end: number,
  offset: number,
  matchLength: number,
): number {
  const rest = matchLength - MIN_MATCH_SIZE;
  cursor = writeLiterals(out, cursor, bytes, start, end, Math.min(rest, MAX_NIBBLE));
  out[cursor++] = offset;
  out[cursor++] = offset >>> 8;
  return rest >= MAX_NIBBLE ? writeExtendedLength(out, cursor, rest - MAX_NIBBLE) : cursor;
}

/** Writes the token and the literals bytes[start, end). */
function writeLiterals(
  out: Uint8Array,
  cursor: number,
  bytes: Uint8Array,
  start: number,
  end: number,
  matchNibble: number,
): number {
  const size = end - start;
  out[cursor++] = (Math.min(size, MAX_NIBBLE) << 4) | matchNibble;
  if (size >= MAX_NIBBLE) cursor = writeExtendedLength(out, cursor, size - MAX_NIBBLE);
  if (size > MAX_LOOP_SIZE) {
    out.set(bytes.subarray(start, end), cursor);
    return cursor + size;
  }
  while (start < end) out[cursor++] = bytes[start++]!;
  return cursor;
}

function writeExtendedLength(out: Uint8Array, cursor: number, rest: number): number {
  for (; rest >= 255; rest -= 255) out[cursor++] = 255;
  out[cursor++] = rest;
  return cursor;
}

function throwTruncated(cursor: number): never {
  throw new Corrupt(`lz4 block ends within a sequence at ${cursor}`);
}
