/** Measures decoded rows in the way that `RunCursor.skipRow` measures encoded ones. */

import { utf8Size } from "../../lib/bytes/text.ts";
import type { MetadataColumn } from "../../model/block.ts";
import type { RowRange } from "../../model/row-range.ts";
import { decodeRows, MIN_DISTINCT_VALUE_BYTES, PAIR_BYTES } from "../../storage/wal/runs.ts";

/** Returns what the rows add to the size of their chunk. */
export function measureRows({ batch, first, end }: RowRange): number {
  const { encodedRows: encoded } = batch;
  if (encoded !== undefined) return encoded.chunkBytes[end]! - encoded.chunkBytes[first]!;
  let bytes = 0;
  for (let row = first; row < end; row++) bytes += batch.ends[row]! - batch.starts[row]!;
  const { metadata } = batch;
  if (metadata === undefined) return bytes;
  for (let pair = metadata.pairStarts[first]!; pair < metadata.pairStarts[end]!; pair++) {
    const size = measureSymbol(metadata, 2 * pair + 1);
    bytes += PAIR_BYTES + (size < MIN_DISTINCT_VALUE_BYTES ? 0 : size);
  }
  return bytes;
}

/** Returns the size of the first row's names and short values, which `measureRows` leaves out. */
export function measureSharedSymbols({ batch, first }: RowRange): number {
  const { text, encodedRows: encoded } = batch;
  if (encoded !== undefined) {
    const row = decodeRows(text.subarray(encoded.offsets[first]), 1);
    return measureSharedSymbols({ batch: row, first: 0, end: 1 });
  }
  const { metadata } = batch;
  if (metadata === undefined) return 0;
  let bytes = 0;
  for (let pair = metadata.pairStarts[first]!; pair < metadata.pairStarts[first + 1]!; pair++) {
    const size = measureSymbol(metadata, 2 * pair + 1);
    bytes += measureSymbol(metadata, 2 * pair) + (size < MIN_DISTINCT_VALUE_BYTES ? size : 0);
  }
  return bytes;
}

function measureSymbol({ symbols, symbolSizes, pairs }: MetadataColumn, position: number): number {
  const symbol = pairs[position]!;
  return symbolSizes?.[symbol] ?? utf8Size(symbols[symbol] ?? "");
}
