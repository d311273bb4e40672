/**
 * Sorts, selects and copies the rows of a decoded block.
 *
 * A block is columnar: row i has the timestamp `times[i]`, the line `text[starts[i], ends[i])` and
 * the metadata pairs from `pairStarts[i]` up to `pairStarts[i + 1]`. Each pair is two indexes into
 * `symbols`. A block is `scattered` if its lines are not in row order within the text.
 */

import { timeOrder, toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { Block, MetadataColumn } from "../../model/block.ts";

/** Stably sorts the rows by time. The text is shared. */
export function sortedByTime(block: Block): Block {
  const order = timeOrder(toLanes(block.times), block.rows);
  return order === undefined ? block : pickRows(block, order);
}

/** Returns a block of the rows listed in `order`. It shares the text of the original block. */
export function pickRows(block: Block, order: Uint32Array): Block {
  const rows = order.length;
  const times = new BigInt64Array(rows);
  const sourceTimeWords = toLanes(block.times);
  const timeWords = toLanes(times);
  const starts = new Uint32Array(rows);
  const ends = new Uint32Array(rows);
  let scattered = false;
  for (let row = 0; row < rows; row++) {
    const sourceRow = order[row]!;
    timeWords[2 * row] = sourceTimeWords[2 * sourceRow]!;
    timeWords[2 * row + 1] = sourceTimeWords[2 * sourceRow + 1]!;
    starts[row] = block.starts[sourceRow]!;
    ends[row] = block.ends[sourceRow]!;
    if (row > 0 && starts[row]! < ends[row - 1]!) scattered = true;
  }
  const metadata = block.metadata && pickMetadata(block.metadata, order);
  return {
    rows,
    times,
    text: block.text,
    starts,
    ends,
    ...(scattered && { scattered }),
    ...(metadata && { metadata }),
  };
}

/** Returns the row numbers 0, 1, ..., rows - 1. */
export function identityOrder(rows: number): Uint32Array {
  return new Uint32Array(rows).map((_, row) => row);
}

/**
 * Copies rows with their text and symbols, so that the source can be freed. `rows` must ascend and
 * defaults to all.
 */
export function copyRows(block: Block, rows = identityOrder(block.rows)): Block {
  const picked = pickRows(block, rows);
  let size = 0;
  for (let row = 0; row < picked.rows; row++) size += picked.ends[row]! - picked.starts[row]!;
  const text = new Uint8Array(size);
  const starts = new Uint32Array(picked.rows);
  const ends = new Uint32Array(picked.rows);
  let position = 0;
  for (let row = 0; row < picked.rows; row++) {
    text.set(block.text.subarray(picked.starts[row]!, picked.ends[row]!), position);
    starts[row] = position;
    position += picked.ends[row]! - picked.starts[row]!;
    ends[row] = position;
  }
  const { times, metadata } = picked;
  return compactSymbols({
    rows: picked.rows,
    times,
    text,
    starts,
    ends,
    ...(metadata && { metadata }),
  });
}

/**
 * Reduces the symbol list to the symbols that the rows use. If `lookup` is given, it supplies the
 * strings instead of the block's own list.
 */
export function compactSymbols(picked: Block, lookup?: (index: number) => string): Block {
  if (picked.metadata === undefined) return picked;
  const { symbols, pairStarts, pairs } = picked.metadata;
  const newIndexes = new Map<number, number>();
  const usedSymbols: string[] = [];
  const renumbered = pairs.map((symbol) => {
    let number = newIndexes.get(symbol);
    if (number === undefined) {
      // An index past the table reads as "".
      number = usedSymbols.push(lookup?.(symbol) ?? symbols[symbol] ?? "") - 1;
      newIndexes.set(symbol, number);
    }
    return number;
  });
  return { ...picked, metadata: { symbols: usedSymbols, pairStarts, pairs: renumbered } };
}

function pickMetadata(
  { symbols, pairStarts, pairs }: MetadataColumn,
  order: Uint32Array,
): MetadataColumn {
  const pickedFirsts = new Uint32Array(order.length + 1);
  for (let row = 0; row < order.length; row++)
    pickedFirsts[row + 1] =
      pickedFirsts[row]! + pairStarts[order[row]! + 1]! - pairStarts[order[row]!]!;
  const pickedPairs = new Uint32Array(2 * pickedFirsts[order.length]!);
  for (let row = 0, size = 0; row < order.length; row++) {
    const sourceRow = order[row]!;
    for (
      let position = 2 * pairStarts[sourceRow]!;
      position < 2 * pairStarts[sourceRow + 1]!;
      position++
    )
      pickedPairs[size++] = pairs[position]!;
  }
  return { symbols, pairStarts: pickedFirsts, pairs: pickedPairs };
}
