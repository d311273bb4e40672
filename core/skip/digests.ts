/** The bytes of a chunk's digests, which are drawn in FORMAT.md beside this file. The hash is a part of that format. */
import { viewOf } from "../bytes/copy.ts";
import { ByteCursor } from "../bytes/cursor.ts";
import { lanesOf } from "../bytes/lanes.ts";
import { utf8 } from "../bytes/text.ts";
import { ByteWriter } from "../bytes/writer.ts";
import type { Block, MetadataColumn } from "../model/block.ts";
import type { Digests } from "../model/digests.ts";
import { Corrupt } from "../model/errors.ts";
import type { RowTimes } from "./outline.ts";

/** Rows of a cell at least, on average: 8 bytes for so many. Where replicas differ, the text of a cell is read. */
const CELL_ROWS = 64;
const SHIFT_MAX = 40;

/** `all` are the rows in time order, each entry once; there is one at least. */
export function digestsOf(all: readonly Block[], { startMs, times }: RowTimes): Digests {
  let shift = 0;
  while (times.at(-1)! / 2 ** shift > Math.max(1, times.length / CELL_ROWS)) shift++;
  const widthMs = 2 ** shift;
  const firstCell = Math.floor(startMs / widthMs);
  const offsetMs = startMs - firstCell * widthMs;
  const sums = new Int32Array(2 * (Math.floor((offsetMs + times.at(-1)!) / widthMs) + 2));
  const pairs = new PairHashes();
  let at = 0;
  for (const { rows, times: own, text, starts, ends, metadata } of all) {
    const lanes = lanesOf(own);
    const view = viewOf(text);
    for (let row = 0; row < rows; row++) {
      hash[0] = lanes[2 * row]!;
      hash[1] = lanes[2 * row + 1]!;
      if (metadata !== undefined) pairs.add(metadata, row);
      mixIn(view, starts[row]!, ends[row]!);
      const cell = Math.floor((offsetMs + times[at++]!) / widthMs);
      sums[2 * cell + 2]! += hash[0]!;
      sums[2 * cell + 3]! += hash[1]!;
    }
  }
  for (let at = 2; at < sums.length; at++) sums[at]! += sums[at - 2]!;
  return { widthMs, firstCell, sums };
}

export function encodeDigests({ widthMs, firstCell, sums }: Digests): Uint8Array {
  const out = new ByteWriter(16 + 4 * sums.length);
  out.u8(Math.round(Math.log2(widthMs)));
  out.varint64(BigInt(firstCell));
  for (let at = 2; at < sums.length; at++) out.u32((sums[at]! - sums[at - 2]!) >>> 0);
  return out.view();
}

/** Throws Corrupt. */
export function decodeDigests(encoded: Uint8Array): Digests {
  const cursor = new ByteCursor(encoded);
  const shift = cursor.u8();
  const firstCell = Number(cursor.varint64());
  if (shift > SHIFT_MAX || cursor.left % 8 !== 0)
    throw new Corrupt(`digests of ${cursor.left} bytes claim cells of 2^${shift} ms`);
  const sums = new Int32Array(cursor.left / 4 + 2);
  for (let at = 2; at < sums.length; at++) sums[at] = sums[at - 2]! + cursor.u32();
  return { widthMs: 2 ** shift, firstCell, sums };
}

/** Scratch: the two lanes of the hash that is being made. */
const hash = new Int32Array(2);

/** Each step can be undone, so that entries which differ in one word alone never have one hash. */
function mixIn(text: DataView, start: number, end: number): void {
  let a = Math.imul(hash[0]!, 0x85ebca77);
  let b = hash[1]!;
  let at = start;
  for (let word = end - start, left = (word + 3) >> 2; ; left--) {
    a = Math.imul(a ^ word, 0x9e3779b1);
    a ^= a >>> 15;
    b = Math.imul(b ^ a, 0x85ebca77);
    b ^= b >>> 13;
    if (left === 0) break;
    word = at + 4 <= end ? text.getInt32(at, true) : lastWord(text, at, end);
    at += 4;
  }
  for (let round = 0; round < 2; round++) {
    a = Math.imul(a ^ b, 0xc2b2ae3d);
    a ^= a >>> 16;
    b = Math.imul(b ^ a, 0x27d4eb2f);
    b ^= b >>> 15;
  }
  hash[0] = a;
  hash[1] = b;
}

function lastWord(text: DataView, start: number, end: number): number {
  let word = 0;
  for (let at = start; at < end; at++) word |= text.getUint8(at) << (8 * (at - start));
  return word;
}

/** Hashes of structured metadata, which the order of pairs does not change. */
class PairHashes {
  readonly #bySymbols = new Map<readonly string[], Map<number, readonly [number, number]>>();

  add({ symbols, firsts, pairs }: MetadataColumn, row: number): void {
    let a = hash[0]!;
    let b = hash[1]!;
    let known = this.#bySymbols.get(symbols);
    if (known === undefined) this.#bySymbols.set(symbols, (known = new Map()));
    for (let pair = firsts[row]!; pair < firsts[row + 1]!; pair++) {
      const name = Math.min(pairs[2 * pair]!, symbols.length);
      const value = Math.min(pairs[2 * pair + 1]!, symbols.length);
      const key = name * (symbols.length + 1) + value;
      let own = known.get(key);
      if (own === undefined) known.set(key, (own = hashOfPair(symbols[name], symbols[value])));
      a = (a + own[0]) | 0;
      b = (b + own[1]) | 0;
    }
    hash[0] = a;
    hash[1] = b;
  }
}

/** An index past the table reads as "". */
function hashOfPair(name = "", value = ""): [number, number] {
  hash.fill(1);
  for (const bytes of [utf8(name), utf8(value)]) mixIn(viewOf(bytes), 0, bytes.length);
  return [hash[0]!, hash[1]!];
}
