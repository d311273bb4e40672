/**
 * Encodes a label's values as a HyperLogLog sketch, a summary that can be merged with others. A
 * Loki 3 frontend needs one from each querier to count the distinct values. The sketch is written
 * in its sparse form, which lists one shortened hash for each value.
 *
 * The layout is four bytes (version 2, precision 14, 0, and 1 for sparse), a 32-bit entry count,
 * the 32-bit entries, and 12 zero bytes for an empty compressed list.
 */

import { utf8 } from "../../lib/bytes/text.ts";

const VERSION = 2;
const PRECISION = 14;
const SPARSE = 1;
const COUNT_OFFSET = 4;
const HEADER_BYTES = 8;
const ENTRY_BYTES = 4;
const EMPTY_LIST_BYTES = 12;
/** The number of leading hash bits in an entry. */
const INDEX_BITS = 25n;
/** This constant and the following ones are parameters of MetroHash64. */
const SEED = 1337n;
const K0 = 0xd6d018f5n;
const K1 = 0xa2aa033bn;
const K2 = 0x62992fc1n;
const K3 = 0x30bc5b29n;
const TAIL_STEPS = [
  { size: 8, rotation: 55n },
  { size: 4, rotation: 26n },
  { size: 2, rotation: 48n },
  { size: 1, rotation: 37n },
];

/** Returns the sketch of the values in base64. */
export function encodeSketch(values: readonly string[]): string {
  const entries = [...new Set(values.map((value) => encodeEntry(metroHash(utf8(value)))))];
  const bytes = new Uint8Array(HEADER_BYTES + ENTRY_BYTES * entries.length + EMPTY_LIST_BYTES);
  const view = new DataView(bytes.buffer);
  bytes.set([VERSION, PRECISION, 0, SPARSE]);
  view.setUint32(COUNT_OFFSET, entries.length);
  for (const [index, entry] of entries.entries())
    view.setUint32(HEADER_BYTES + ENTRY_BYTES * index, entry);
  return bytes.toBase64();
}

/**
 * Encodes the leading INDEX_BITS of a hash as a sparse entry. If the bits between PRECISION and
 * INDEX_BITS are all 0, the entry also records the position of the next set bit.
 */
function encodeEntry(hash: bigint): number {
  const index = hash >> (64n - INDEX_BITS);
  const bitsAfterPrecision = BigInt.asUintN(Number(INDEX_BITS) - PRECISION, index);
  if (bitsAfterPrecision !== 0n) return Number(index << 1n);
  // Shift the index out, and fill the vacated bits with ones so that there is always a set bit.
  const rest = u64(hash << INDEX_BITS) | ((1n << INDEX_BITS) - 1n);
  const nextSetBit = 64 - rest.toString(2).length + 1;
  // The entry is the index, six bits for the position, and a set bit that marks this form.
  return Number((index << 7n) | BigInt(nextSetBit << 1) | 1n);
}

/** Computes MetroHash64 with the seed that Loki's sketches use. */
function metroHash(bytes: Uint8Array): bigint {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const word = (offset: number) => view.getBigUint64(offset, true);
  let offset = 0;
  let hash = u64((SEED + K2) * K0);
  if (bytes.length >= 32) {
    let v0 = hash;
    let v1 = hash;
    let v2 = hash;
    let v3 = hash;
    for (; offset + 32 <= bytes.length; offset += 32) {
      v0 = u64(rotateRight(u64(v0 + word(offset) * K0), 29n) + v2);
      v1 = u64(rotateRight(u64(v1 + word(offset + 8) * K1), 29n) + v3);
      v2 = u64(rotateRight(u64(v2 + word(offset + 16) * K2), 29n) + v0);
      v3 = u64(rotateRight(u64(v3 + word(offset + 24) * K3), 29n) + v1);
    }
    v2 ^= u64(rotateRight(u64((v0 + v3) * K0 + v1), 37n) * K1);
    v3 ^= u64(rotateRight(u64((v1 + v2) * K1 + v0), 37n) * K0);
    v0 ^= u64(rotateRight(u64((v0 + v2) * K0 + v3), 37n) * K1);
    v1 ^= u64(rotateRight(u64((v1 + v3) * K1 + v2), 37n) * K0);
    hash = u64(hash + (v0 ^ v1));
  }
  if (offset + 16 <= bytes.length) {
    let v0 = u64(rotateRight(u64(hash + word(offset) * K2), 29n) * K3);
    let v1 = u64(rotateRight(u64(hash + word(offset + 8) * K2), 29n) * K3);
    v0 ^= u64(rotateRight(u64(v0 * K0), 21n) + v1);
    v1 ^= u64(rotateRight(u64(v1 * K3), 21n) + v0);
    hash = u64(hash + v1);
    offset += 16;
  }
  for (const { size, rotation } of TAIL_STEPS) {
    if (offset + size > bytes.length) continue;
    const tail = bytes.subarray(offset, offset + size);
    offset += size;
    // `reduceRight` reads the bytes as a little-endian integer.
    hash = u64(hash + tail.reduceRight((value, byte) => (value << 8n) | BigInt(byte), 0n) * K3);
    hash ^= u64(rotateRight(hash, rotation) * K1);
  }
  hash ^= rotateRight(hash, 28n);
  hash = u64(hash * K0);
  return hash ^ rotateRight(hash, 29n);
}

function u64(value: bigint): bigint {
  return BigInt.asUintN(64, value);
}

function rotateRight(value: bigint, bits: bigint): bigint {
  return (value >> bits) | u64(value << (64n - bits));
}
