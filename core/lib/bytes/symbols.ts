/** Decodes symbols, the names and values of structured metadata, from length-prefixed strings. */

import { Corrupt } from "../../model/errors.ts";
import { ByteCursor } from "./cursor.ts";
import { fromUtf8 } from "./text.ts";

/**
 * Decodes `count` strings from a decompressed symbol section. Throws Corrupt if the count is wrong.
 */
export function decodeSymbols(bytes: Uint8Array, count: number): readonly string[] {
  if (count > bytes.length) throw new Corrupt(`${count} symbols claimed in ${bytes.length} bytes`);
  const cursor = new ByteCursor(bytes);
  const symbols: string[] = [];
  while (symbols.length < count) readBatch(cursor, count, symbols);
  if (cursor.remaining > 0)
    throw new Corrupt(`${cursor.remaining} bytes after the last of ${count} symbols`);
  return symbols;
}

/** Decodes symbols on demand, for readers of few rows. An out-of-range index reads as "". */
export function createSymbolLookup(bytes: Uint8Array, count: number): (index: number) => string {
  if (count > bytes.length) throw new Corrupt(`${count} symbols claimed in ${bytes.length} bytes`);
  const cursor = new ByteCursor(bytes);
  const offsets = new Uint32Array(count);
  for (let index = 0; index < count; index++) {
    offsets[index] = cursor.offset;
    cursor.skip(cursor.uvarint());
  }
  return (index) => {
    if (index >= count) return "";
    cursor.offset = offsets[index]!;
    return fromUtf8(cursor.take(cursor.uvarint()));
  };
}

/** Bytes decoded per batch. A retained symbol may keep its whole batch alive. */
const BATCH_BYTES = 2048;

/**
 * Decodes about `BATCH_BYTES` as one string, and appends its slices to `symbols`. Calling the UTF-8
 * decoder costs ten times as much as slicing a string, and a chunk with trace IDs can have 100,000
 * symbols.
 */
function readBatch(cursor: ByteCursor, count: number, symbols: string[]): void {
  const { bytes, offset: start } = cursor;
  let end = symbols.length;
  for (; end < count && cursor.offset - start < BATCH_BYTES; end++) cursor.skip(cursor.uvarint());
  const batch = fromUtf8(bytes, start, cursor.offset);
  // If every byte decoded to one character, byte offsets are also string offsets.
  const isSingleByte = batch.length === cursor.offset - start;
  cursor.offset = start;
  while (symbols.length < end) {
    const size = cursor.uvarint();
    const from = cursor.offset;
    cursor.offset += size;
    symbols.push(
      isSingleByte
        ? batch.slice(from - start, cursor.offset - start)
        : fromUtf8(bytes, from, cursor.offset),
    );
  }
}
