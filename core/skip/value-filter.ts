/**
 * Which values a chunk may have under the names of metadata that have no column, such as trace ids: a Bloom filter, whose hash is
 * part of the format (FORMAT.md). Of the chunks that lack a value one in a hundred is read all the same.
 */
import { hashText } from "../logql/stages/text.ts";
import type { Block, MetadataColumn } from "../model/block.ts";

const BITS_A_VALUE = 10;
const PROBES = 6;
/** Few values would make a filter that tells nothing. */
const BYTES_MIN = 8;

/** No bytes where there are no such names. */
export function valueFilterOf(blocks: readonly Block[], names: readonly string[]): Uint8Array {
  if (names.length === 0) return new Uint8Array(0);
  const wanted = new Set(names);
  const hashes: number[] = [];
  const met = new Map<readonly string[], Uint8Array>();
  for (const { rows, metadata } of blocks) {
    if (metadata === undefined) continue;
    const marks = met.get(metadata.symbols) ?? new Uint8Array(metadata.symbols.length);
    met.set(metadata.symbols, marks);
    addHashes(hashes, metadata, { rows, wanted, marks });
  }
  const filter = new Uint8Array(Math.max(BYTES_MIN, Math.ceil((BITS_A_VALUE * hashes.length) / 8)));
  for (const hash of hashes) {
    for (let probe = 0; probe < PROBES; probe++) {
      const bit = bitOf(hash, probe, filter.length);
      filter[bit >>> 3]! |= 1 << (bit & 7);
    }
  }
  return filter;
}

/** Of a filter that has bytes. */
export function mayHaveValue(filter: Uint8Array, value: string): boolean {
  const hash = hashText(value);
  for (let probe = 0; probe < PROBES; probe++) {
    const bit = bitOf(hash, probe, filter.length);
    if ((filter[bit >>> 3]! & (1 << (bit & 7))) === 0) return false;
  }
  return true;
}

/** What is known of a symbol. */
const [IS_LOOKED_UP, IS_WANTED, IS_HASHED] = [1, 2, 4];

function addHashes(
  hashes: number[],
  { symbols, firsts, pairs }: MetadataColumn,
  { rows, wanted, marks }: { rows: number; wanted: ReadonlySet<string>; marks: Uint8Array },
): void {
  for (let pair = firsts[0]!; pair < firsts[rows]!; pair++) {
    const name = pairs[2 * pair]!;
    const value = pairs[2 * pair + 1]!;
    // What lies past the table reads as "", which no query looks for.
    if (name >= marks.length || value >= marks.length) continue;
    if ((marks[name]! & IS_LOOKED_UP) === 0)
      marks[name]! |= IS_LOOKED_UP | (wanted.has(symbols[name]!) ? IS_WANTED : 0);
    if ((marks[name]! & IS_WANTED) === 0 || (marks[value]! & IS_HASHED) !== 0) continue;
    marks[value]! |= IS_HASHED;
    hashes.push(hashText(symbols[value]!));
  }
}

function bitOf(hash: number, probe: number, bytes: number): number {
  let mixed = (hash + Math.imul(probe, 0x9e3779b9)) | 0;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return ((mixed ^ (mixed >>> 16)) >>> 0) % (8 * bytes);
}
