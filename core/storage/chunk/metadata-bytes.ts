/**
 * Measures the UTF-8 size of a log entry's structured metadata. Entries refer to their metadata
 * names and values by index into a shared list of strings (symbols). One symbol may be 64 kB long
 * and be used by many entries, so each is measured only once.
 */
import { utf8Size } from "../../lib/bytes/text.ts";
import type { MetadataColumn } from "../../model/block.ts";

/**
 * The cache covers only the most recently used symbol list. `cachedSizes[i]` is the size of symbol
 * i plus one, so that 0 can mean "not yet measured".
 */
let cachedSymbols: readonly string[] = [];
let cachedSizes = new Uint32Array(0);
let cachedCount = 0;

/** Bytes of the names and values of a row's metadata. */
export function metadataBytes(column: MetadataColumn, row: number): number {
  const { symbolSizes, pairStarts, pairs } = column;
  if (symbolSizes === undefined) return measureWithCache(column, row);
  let bytes = 0;
  for (
    let position = 2 * pairStarts[row]!, end = 2 * pairStarts[row + 1]!;
    position < end;
    position++
  )
    bytes += symbolSizes[pairs[position]!]!;
  return bytes;
}

function measureWithCache({ symbols, pairStarts, pairs }: MetadataColumn, row: number): number {
  if (symbols !== cachedSymbols || symbols.length > cachedCount) resetCache(symbols);
  let bytes = 0;
  for (
    let position = 2 * pairStarts[row]!, end = 2 * pairStarts[row + 1]!;
    position < end;
    position++
  ) {
    const symbol = pairs[position]!;
    // An out-of-range index stands for an empty string.
    if (symbol >= cachedCount) continue;
    if (cachedSizes[symbol] === 0) cachedSizes[symbol] = 1 + utf8Size(symbols[symbol]!);
    bytes += cachedSizes[symbol]! - 1;
  }
  return bytes;
}

function resetCache(symbols: readonly string[]): void {
  cachedSymbols = symbols;
  cachedCount = symbols.length;
  if (cachedSizes.length < cachedCount) cachedSizes = new Uint32Array(cachedCount);
  else cachedSizes.fill(0, 0, cachedCount);
}
