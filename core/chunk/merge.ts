/** Blocks of one stream brought together, each entry once. */

import { firstRowAt, lanesOf, timeOrder } from "../bytes/lanes.ts";
import type { Block, MetadataColumn } from "../model/block.ts";
import { assert } from "../model/errors.ts";
import { hashEntry, RowIndex } from "./row-index.ts";
import { type Pairs, pairsOf, samePairs, sameTimeAndLine, type TimedLines } from "./same-entry.ts";
import { ascending, pickRows } from "./sort.ts";

/**
 * One block of all rows in time order, and how many entries were left out because the same one stays
 * (see same-entry.ts): replicas, and flushes that were repeated, bring them. Rows of equal
 * time keep the order of blocks, then of rows. The text is all texts one after the other.
 */
export function mergeBlocks(blocks: readonly Block[]): { block: Block; duplicates: number } {
  if (blocks.length === 1) return { block: blocks[0]!, duplicates: 0 };
  const all = concatenate(blocks);
  const order = timeOrder(lanesOf(all.times), all.rows);
  const kept = withoutDuplicates(all, order);
  if (kept === undefined) {
    return { block: order === undefined ? all : pickRows(all, order), duplicates: 0 };
  }
  return { block: pickRows(all, kept), duplicates: all.rows - kept.length };
}

/** The blocks in their order, in runs: each run ends before all later blocks begin, so it can be merged by itself. */
export function overlappingRuns<T extends Bounds>(blocks: readonly T[]): T[][] {
  const runs: { first: number; maxTime: bigint }[] = [];
  blocks.forEach(({ minTime, maxTime }, index) => {
    const run = { first: index, maxTime };
    while (runs.length > 0 && runs.at(-1)!.maxTime >= minTime) {
      const before = runs.pop()!;
      run.first = before.first;
      if (before.maxTime > run.maxTime) run.maxTime = before.maxTime;
    }
    runs.push(run);
  });
  return runs.map(({ first }, index) => blocks.slice(first, runs[index + 1]?.first));
}

type Bounds = { minTime: bigint; maxTime: bigint };

/** First and last time of blocks and a head, of which there is one at least. */
export function boundsOf(blocks: readonly Bounds[], head: Bounds | undefined): Bounds {
  const first = head ?? blocks[0];
  assert(first !== undefined, "a chunk without rows has no bounds");
  let { minTime, maxTime } = first;
  for (const block of blocks) {
    if (block.minTime < minTime) minTime = block.minTime;
    if (block.maxTime > maxTime) maxTime = block.maxTime;
  }
  return { minTime, maxTime };
}

/** The rows of a block from `from` on and before `through`: [first, end). */
export function rowsWithin(
  { times, rows }: Block,
  from: bigint,
  through: bigint,
): { first: number; end: number } {
  // Fast path: most blocks lie inside the time asked for.
  if (rows > 0 && times[0]! >= from && times[rows - 1]! < through) return { first: 0, end: rows };
  const lanes = lanesOf(times);
  const first = firstRowAt(lanes, rows, from);
  return { first, end: Math.max(first, firstRowAt(lanes, rows, through)) };
}

/** Rows of equal time that are compared each with each; more are looked up. */
const TIES_MAX = 16;

/** The order without rows that repeat an earlier one; undefined when there are none. */
function withoutDuplicates(block: Block, order: Uint32Array | undefined): Uint32Array | undefined {
  const entries = new Entries(block);
  const { lanes } = entries;
  let kept: Uint32Array | undefined;
  let count = 0;
  let index: RowIndex | undefined;
  /** Where in what is kept the rows of the current time start. */
  let tie = 0;
  let before = -1;
  for (let at = 0; at < block.rows; at++) {
    const row = order === undefined ? at : order[at]!;
    const tied =
      before >= 0 &&
      lanes[2 * row] === lanes[2 * before] &&
      lanes[2 * row + 1] === lanes[2 * before + 1];
    before = row;
    if (!tied) {
      tie = count;
      index = undefined;
    } else {
      if (index === undefined && count - tie > TIES_MAX) {
        index = new RowIndex();
        for (let other = tie; other < count; other++) {
          const known = rowAt(kept ?? order, other);
          index.add(entries.hash(known), known);
        }
      }
      const tied = { rows: kept ?? order, start: tie, end: count };
      if (index === undefined ? isAmong(entries, row, tied) : isIndexed(entries, row, index)) {
        kept ??= order?.slice() ?? ascending(block.rows);
        continue;
      }
      index?.add(entries.hash(row), row);
    }
    if (kept !== undefined) kept[count] = row;
    count++;
  }
  return kept?.subarray(0, count);
}

function isAmong(
  entries: Entries,
  row: number,
  tied: { rows: Uint32Array | undefined; start: number; end: number },
): boolean {
  for (let at = tied.start; at < tied.end; at++) {
    if (entries.same(row, rowAt(tied.rows, at))) return true;
  }
  return false;
}

function isIndexed(entries: Entries, row: number, index: RowIndex): boolean {
  return index.has(entries.hash(row), (other) => entries.same(row, other));
}

/** The rows of a block that are held against each other. */
class Entries {
  readonly lanes: Uint32Array;
  readonly #columns: TimedLines;
  readonly #metadata: MetadataColumn | undefined;
  /** The pairs with one number for each text; made when the first hash is wanted. */
  #numbered: Uint32Array | undefined;

  constructor(block: Block) {
    this.lanes = lanesOf(block.times);
    const { text, starts, ends, metadata } = block;
    this.#columns = { lanes: this.lanes, text, starts, ends };
    this.#metadata = metadata;
  }

  same(a: number, b: number): boolean {
    if (!sameTimeAndLine(this.#columns, a, b)) return false;
    return samePairs(pairsOf(this.#metadata, a), pairsOf(this.#metadata, b));
  }

  hash(row: number): number {
    const pairs = pairsOf(this.#metadata, row);
    if (pairs.start === pairs.end) return hashEntry(this.#columns, row, pairs);
    this.#numbered ??= numbered(pairs);
    return hashEntry(this.#columns, row, { ...pairs, pairs: this.#numbered });
  }
}

/** Tables of several blocks have the same text in several places. */
function numbered({ symbols, pairs }: Pairs): Uint32Array {
  const numbers = new Map([["", symbols.length]]);
  const ofSymbols = Uint32Array.from(symbols, (text, index) => {
    const number = numbers.get(text);
    if (number === undefined) numbers.set(text, index);
    return number ?? index;
  });
  return pairs.map((index) => ofSymbols[index] ?? symbols.length);
}

function rowAt(order: Uint32Array | undefined, at: number): number {
  return order === undefined ? at : order[at]!;
}

function concatenate(blocks: readonly Block[]): Block {
  const rows = blocks.reduce((sum, block) => sum + block.rows, 0);
  const text = new Uint8Array(blocks.reduce((sum, block) => sum + block.text.length, 0));
  const times = new BigInt64Array(rows);
  const starts = new Uint32Array(rows);
  const ends = new Uint32Array(rows);
  let row = 0;
  let at = 0;
  for (const block of blocks) {
    text.set(block.text, at);
    times.set(block.times.subarray(0, block.rows), row);
    for (let from = 0; from < block.rows; from++, row++) {
      starts[row] = at + block.starts[from]!;
      ends[row] = at + block.ends[from]!;
    }
    at += block.text.length;
  }
  const scattered = blocks.some((block) => block.scattered);
  const metadata = concatenateMetadata(blocks, rows);
  return {
    rows,
    times,
    text,
    starts,
    ends,
    ...(scattered && { scattered }),
    ...(metadata && { metadata }),
  };
}

/** One column over all symbol tables, laid end to end. A table that several blocks share is there once. */
function concatenateMetadata(blocks: readonly Block[], rows: number): MetadataColumn | undefined {
  const columns = blocks.flatMap(({ metadata }) => metadata ?? []);
  if (columns.length === 0) return undefined;
  const offsets = new Map<readonly string[], number>();
  let symbolCount = 0;
  for (const { symbols } of columns) {
    if (offsets.has(symbols)) continue;
    offsets.set(symbols, symbolCount);
    symbolCount += symbols.length;
  }
  const symbols = [...offsets.keys()].flat();
  const firsts = new Uint32Array(rows + 1);
  const pairs = new Uint32Array(columns.reduce((sum, column) => sum + column.pairs.length, 0));
  let row = 0;
  let count = 0;
  for (const { rows: own, metadata } of blocks) {
    const offset = metadata === undefined ? 0 : offsets.get(metadata.symbols)!;
    for (let from = 0; from < own; from++) {
      const end = metadata === undefined ? 0 : 2 * metadata.firsts[from + 1]!;
      for (let at = metadata === undefined ? 0 : 2 * metadata.firsts[from]!; at < end; at++) {
        const index = metadata!.pairs[at]!;
        // An index past its own table must not reach into the next one.
        pairs[count++] = index < metadata!.symbols.length ? offset + index : symbolCount;
      }
      firsts[++row] = count / 2;
    }
  }
  return { symbols, firsts, pairs: pairs.subarray(0, count) };
}
