/**
 * Computes and encodes chunk digests, which let replicas be compared without reading their lines.
 * Time is divided into "cells" of a power of two milliseconds, and a digest holds the sum of the
 * entry hashes in each cell. The hash and the encoding are stored and sent between processes, so
 * they must not change.
 */

import { getViews } from "../../lib/bytes/block-views.ts";
import { toDataView } from "../../lib/bytes/copy.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { TextBuffer } from "../../lib/bytes/text-buffer.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";
import type { Digests } from "../../model/digests.ts";
import { Corrupt } from "../../model/errors.ts";
import { blockTimestamps } from "./timestamps.ts";

/**
 * The target number of rows per cell. If replicas differ in a cell, all of its lines must be read.
 */
const TARGET_ROWS_PER_CELL = 64;
/** A cell is 2^shift ms wide. A larger shift than this indicates corruption. */
const MAX_CELL_SHIFT = 40;

/**
 * Computes the digests of deduplicated blocks. In the result, `sums[2i]` and `sums[2i + 1]` are the
 * two halves of the running total over the first i cells. Returns undefined if the blocks are
 * empty, overlap or cover more than 2^32 ms.
 */
export function computeDigests(
  blocks: readonly Block[],
  timestamps = blockTimestamps(blocks),
): Digests | undefined {
  if (timestamps === undefined) return undefined;
  const { baseMs: startMs, offsets: times } = timestamps;
  let shift = 0;
  // Choose the narrowest cells that hold at least the target number of rows on average.
  while (times.at(-1)! / 2 ** shift > Math.max(1, times.length / TARGET_ROWS_PER_CELL)) shift++;
  const widthMs = 2 ** shift;
  const firstCell = Math.floor(startMs / widthMs);
  const offsetMs = startMs - firstCell * widthMs;
  const sums = new Int32Array(2 * (Math.floor((offsetMs + times.at(-1)!) / widthMs) + 2));
  const pairs = new PairHashes();
  let position = 0;
  for (const { rows, times: blockTimes, text, starts, ends, metadata } of blocks) {
    const timeWords = new Int32Array(blockTimes.buffer, blockTimes.byteOffset, 2 * rows);
    const view = toDataView(text);
    for (let row = 0; row < rows; row++) {
      hash[0] = timeWords[2 * row]!;
      hash[1] = timeWords[2 * row + 1]!;
      if (metadata !== undefined) pairs.add(metadata, row);
      mixIn(view, starts[row]!, ends[row]!);
      const cell = Math.floor((offsetMs + times[position++]!) / widthMs);
      sums[2 * cell + 2] = (sums[2 * cell + 2]! + hash[0]!) | 0;
      sums[2 * cell + 3] = (sums[2 * cell + 3]! + hash[1]!) | 0;
    }
  }
  for (let position = 2; position < sums.length; position++) sums[position]! += sums[position - 2]!;
  return { widthMs, firstCell, sums };
}

/** Returns the hashes that digests sum. Those of row `first + r` are at 2r and 2r + 1. */
export function hashRows(block: Block, first = 0, end = block.rows): Int32Array {
  const { starts, ends, metadata } = block;
  const hashes = new Int32Array(2 * (end - first));
  const { lanes, text } = getViews(block);
  for (let row = first, position = 0; row < end; row++) {
    hash[0] = lanes[2 * row]!;
    hash[1] = lanes[2 * row + 1]!;
    if (metadata !== undefined) sharedPairs.add(metadata, row);
    mixIn(text, starts[row]!, ends[row]!);
    hashes[position++] = hash[0];
    hashes[position++] = hash[1];
  }
  sharedPairs.forget();
  return hashes;
}

export function encodeDigests({ widthMs, firstCell, sums }: Digests): Uint8Array {
  const out = new ByteWriter(16 + 4 * sums.length);
  out.u8(Math.round(Math.log2(widthMs)));
  out.varint64(BigInt(firstCell));
  for (let position = 2; position < sums.length; position++)
    out.u32((sums[position]! - sums[position - 2]!) >>> 0);
  return out.view();
}

/** Throws Corrupt. */
export function decodeDigests(encoded: Uint8Array): Digests {
  const cursor = new ByteCursor(encoded);
  const shift = cursor.u8();
  const firstCell = Number(cursor.varint64());
  if (shift > MAX_CELL_SHIFT || cursor.remaining % 8 !== 0)
    throw new Corrupt(`digests of ${cursor.remaining} bytes claim cells of 2^${shift} ms`);
  const sums = new Int32Array(cursor.remaining / 4 + 2);
  for (let position = 2; position < sums.length; position++)
    sums[position] = sums[position - 2]! + cursor.u32();
  return { widthMs: 2 ** shift, firstCell, sums };
}

/** Scratch space for the two 32-bit halves of the hash being computed. */
const hash = new Int32Array(2);

/**
 * Mixes bytes into `hash`. Every step is invertible, so entries that differ in a single word never
 * collide.
 */
function mixIn(text: DataView, start: number, end: number): void {
  let firstHalf = Math.imul(hash[0]!, 0x85ebca77);
  let secondHalf = hash[1]!;
  let position = start;
  // The length is mixed in first, and then each four-byte word. `wordsLeft` counts the words still to
  // load.
  for (let word = end - start, wordsLeft = (word + 3) >> 2; ; wordsLeft--) {
    firstHalf = Math.imul(firstHalf ^ word, 0x9e3779b1);
    firstHalf ^= firstHalf >>> 15;
    secondHalf = Math.imul(secondHalf ^ firstHalf, 0x85ebca77);
    secondHalf ^= secondHalf >>> 13;
    if (wordsLeft === 0) break;
    word = position + 4 <= end ? text.getInt32(position, true) : lastWord(text, position, end);
    position += 4;
  }
  for (let round = 0; round < 2; round++) {
    firstHalf = Math.imul(firstHalf ^ secondHalf, 0xc2b2ae3d);
    firstHalf ^= firstHalf >>> 16;
    secondHalf = Math.imul(secondHalf ^ firstHalf, 0x27d4eb2f);
    secondHalf ^= secondHalf >>> 15;
  }
  hash[0] = firstHalf;
  hash[1] = secondHalf;
}

function lastWord(text: DataView, start: number, end: number): number {
  let word = 0;
  for (let position = start; position < end; position++)
    word |= text.getUint8(position) << (8 * (position - start));
  return word;
}

/** Adds the hashes of a row's metadata pairs, so that their order does not matter. */
class PairHashes {
  readonly #buffer = new TextBuffer();
  #symbols: readonly string[] | undefined;
  /**
   * Caches the hash of the last pair in which each value occurred. Value symbol v has three slots
   * from `3 * v`: the name's symbol plus one (0 if empty), and the two halves of the hash.
   */
  #cache = new Int32Array(0);
  /** Clearing the whole cache would be slow for a few rows of a large batch. */
  readonly #cachedValues: number[] = [];

  add({ symbols, pairStarts, pairs }: MetadataColumn, row: number): void {
    if (symbols !== this.#symbols) {
      this.forget();
      this.#symbols = symbols;
      const size = 3 * (symbols.length + 1);
      if (size > this.#cache.length) this.#cache = new Int32Array(size);
    }
    const cache = this.#cache;
    let firstHalf = hash[0]!;
    let secondHalf = hash[1]!;
    for (let pair = pairStarts[row]!; pair < pairStarts[row + 1]!; pair++) {
      // Out-of-range symbols share one extra slot and hash as empty strings.
      const name = Math.min(pairs[2 * pair]!, symbols.length);
      const value = Math.min(pairs[2 * pair + 1]!, symbols.length);
      if (cache[3 * value] !== name + 1) {
        hash[0] = 1;
        hash[1] = 1;
        this.#mixText(symbols[name] ?? "");
        this.#mixText(symbols[value] ?? "");
        if (cache[3 * value] === 0) this.#cachedValues.push(value);
        cache[3 * value] = name + 1;
        cache[3 * value + 1] = hash[0];
        cache[3 * value + 2] = hash[1];
      }
      firstHalf = (firstHalf + cache[3 * value + 1]!) | 0;
      secondHalf = (secondHalf + cache[3 * value + 2]!) | 0;
    }
    hash[0] = firstHalf;
    hash[1] = secondHalf;
  }

  /** Drops the reference to the last symbols, which may be a chunk's and may still grow. */
  forget(): void {
    this.#symbols = undefined;
    while (this.#cachedValues.length > 0) this.#cache[3 * this.#cachedValues.pop()!] = 0;
  }

  #mixText(text: string): void {
    const size = this.#buffer.encode(text);
    mixIn(this.#buffer.view, 0, size);
  }
}

const sharedPairs = new PairHashes();
