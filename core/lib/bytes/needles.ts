/**
 * Prepares search patterns for the WebAssembly functions (kernels) that run line filters over many
 * log lines at once. core/lib/bytes/kernels/search.as reads the tables that are encoded here.
 *
 * A pattern (needle) lists the bytes that are accepted at each of its positions. For example,
 * `(?i)ok` is `[[o, O], [k, K]]`. That covers literals and simple regexes such as `took
 * [0-9]{4}ms`.
 *
 * A kernel works in two steps. It first tests only three positions of the needle, the probes, at 16
 * offsets of the text at once. For `error`, the probes are the `e`, the last `r` and one letter
 * between them. Where all three pass, it checks every position against the table of accepted bytes.
 */
import { FREQUENCY_RANK } from "./search.ts";

export type ByteSet = readonly number[];
export type Needle = readonly ByteSet[];

export const MAX_NEEDLES = 16;
export const MAX_NEEDLE_BYTES = 32;

// The offsets of the tables. The first byte is the number of needles.
/** The three positions (probes) that are tested first, for many places in the text at once. */
const PROBE_OFFSETS = 1;
/** The 16-byte vectors that the text is tested against at the probes. */
const PROBE_VECTORS = 16;
/** For each position, a 16-bit mask of the needles that end there. */
const FINAL_POSITIONS = 128;
/** For each position and byte, a 16-bit mask of the needles that accept the byte there. */
const ACCEPTED_BYTES = 256;

const PROBE_COUNT = 3;
const VECTOR_BYTES = 16;
const EVERY_BYTE = Array.from({ length: 256 }, (_, byte) => byte);

/** Encodes non-empty needles within the limits above as the argument of a search kernel. */
export function encodeNeedles(needles: readonly Needle[]): Uint8Array {
  const maxLength = Math.max(...needles.map(({ length }) => length));
  const encoded = new Uint8Array(ACCEPTED_BYTES + 2 * 256 * maxLength);
  const finalPositions = new Uint16Array(encoded.buffer, FINAL_POSITIONS);
  const acceptedBytes = new Uint16Array(encoded.buffer, ACCEPTED_BYTES);
  for (const [index, needle] of needles.entries()) {
    finalPositions[needle.length - 1]! |= 1 << index;
    for (const [position, bytes] of needle.entries())
      for (const byte of bytes) acceptedBytes[256 * position + byte]! |= 1 << index;
  }
  const isSingle = needles.length === 1;
  const probes = isSingle ? chooseProbes(needles[0]!) : chooseSharedProbes(needles);
  const vectors = isSingle
    ? buildBitTests(needles[0]!, probes)
    : buildNibbleTables(needles, probes);
  encoded[0] = needles.length;
  encoded.set(probes, PROBE_OFFSETS);
  for (const [index, vector] of vectors.entries())
    encoded.set(vector, PROBE_VECTORS + VECTOR_BYTES * index);
  return encoded;
}

/**
 * Returns both ends of the needle, because distant bytes seldom agree by chance, and the position
 * between them whose bytes are least frequent in logs.
 */
function chooseProbes(needle: Needle): number[] {
  const frequencies = needle.map((bytes) =>
    bytes.reduce((sum, byte) => sum + 1 / (1 + FREQUENCY_RANK[byte]!), 0),
  );
  const inner = frequencies.slice(1, -1);
  return [0, 1 + inner.indexOf(Math.min(...inner)), needle.length - 1];
}

/** Returns the first, middle and last position of the shortest needle that has all three. */
function chooseSharedProbes(needles: readonly Needle[]): number[] {
  const lengths = needles.map(({ length }) => length).filter((length) => length >= PROBE_COUNT);
  const length = lengths.length > 0 ? Math.min(...lengths) : PROBE_COUNT;
  return [0, length >> 1, length - 1];
}

/** Returns two vectors per probe: a mask of the bits on which its bytes agree, and those bits. */
function buildBitTests(needle: Needle, probes: readonly number[]): Uint8Array[] {
  return probes.flatMap((position) => {
    const [first = 0, ...others] = needle[position]!;
    const mask = others.reduce((common, byte) => common & ~(byte ^ first), 0xff);
    return [mask, first & mask].map((value) => new Uint8Array(VECTOR_BYTES).fill(value));
  });
}

/**
 * Returns tables for the lower four bits of each probe, and for the upper four of the first. Bit n of
 * an entry is set if needle n or n + 8 accepts a byte with those bits.
 */
function buildNibbleTables(needles: readonly Needle[], probes: readonly number[]): Uint8Array[] {
  const buildTable = (position: number, shift: number) => {
    const table = new Uint8Array(VECTOR_BYTES);
    // A needle that ends before this position accepts any byte there.
    for (const [index, needle] of needles.entries())
      for (const byte of needle[position] ?? EVERY_BYTE)
        table[(byte >> shift) & 0x0f]! |= 1 << (index % 8);
    return table;
  };
  return [...probes.map((position) => buildTable(position, 0)), buildTable(probes[0]!, 4)];
}
