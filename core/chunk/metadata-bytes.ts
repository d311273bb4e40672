/** What the structured metadata of a row weighs. Rows share most of their symbols, and one may be 64 kB long: each is measured once. */
import { utf8Size } from "../bytes/text.ts";
import type { MetadataColumn } from "../model/block.ts";

/** The symbols that were seen last, and by index their bytes + 1; 0 is not measured. */
let measured: readonly string[] = [];
let sizes = new Uint32Array(0);
let known = 0;

/** Bytes of the names and values of a row's metadata. */
export function metadataBytes(column: MetadataColumn, row: number): number {
  const { symbolSizes, firsts, pairs } = column;
  if (symbolSizes === undefined) return measure(column, row);
  let bytes = 0;
  for (let at = 2 * firsts[row]!, end = 2 * firsts[row + 1]!; at < end; at++)
    bytes += symbolSizes[pairs[at]!]!;
  return bytes;
}

function measure({ symbols, firsts, pairs }: MetadataColumn, row: number): number {
  if (symbols !== measured || symbols.length > known) beginWith(symbols);
  let bytes = 0;
  for (let at = 2 * firsts[row]!, end = 2 * firsts[row + 1]!; at < end; at++) {
    const symbol = pairs[at]!;
    if (symbol >= known) continue;
    if (sizes[symbol] === 0) sizes[symbol] = 1 + utf8Size(symbols[symbol]!);
    bytes += sizes[symbol]! - 1;
  }
  return bytes;
}

function beginWith(symbols: readonly string[]): void {
  measured = symbols;
  known = symbols.length;
  if (sizes.length < known) sizes = new Uint32Array(known);
  else sizes.fill(0, 0, known);
}
