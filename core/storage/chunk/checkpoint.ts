/**
 * Decodes a chunk in a checkpoint of Loki or of formats 1 to 4. The finished ("cut") blocks are saved
 * in the chunk format. The open block ("head") is saved separately, as a format byte, a row count
 * and the uncompressed rows. See FORMAT.md.
 */

import { ByteCursor } from "../../lib/bytes/cursor.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import { readBlock, readSymbols, readTable } from "./decode.ts";
import { splitRows } from "./decode-rows.ts";
import { HEAD_WITH_METADATA, LAST_ORDERED_HEAD_FORMAT } from "./layout.ts";

/** An in-memory chunk, serialized for a checkpoint. */
export interface ChunkCheckpoint {
  /** The cut blocks, encoded as a chunk with an uncompressed symbol table. */
  readonly data: Uint8Array;
  readonly head: Uint8Array;
}

/** Returns the rows of the cut blocks, and then those of the head. */
export function readCheckpoint({ data, head }: ChunkCheckpoint, codecs: Codecs): Block[] {
  const table = readTable(data);
  const symbols = readSymbols(data, { ...table, encoding: ENCODINGS.none }, codecs);
  const blocks = table.blocks.map((meta) => readBlock(data, table, meta, symbols, codecs));
  return blocks.concat(decodeHead(head, symbols) ?? []);
}

/** Decodes a head's rows in time order. Empty input encodes an empty head and returns undefined. */
export function decodeHead(bytes: Uint8Array, symbols: readonly string[]): Block | undefined {
  if (bytes.length === 0) return undefined;
  const cursor = new ByteCursor(bytes);
  const format = cursor.u8();
  if (format === 0 || format > HEAD_WITH_METADATA) throw new Corrupt(`head format is ${format}`);
  const rowCount = cursor.uvarint();
  if (format <= LAST_ORDERED_HEAD_FORMAT) {
    cursor.uvarint(); // Skip the size and time bounds, which can be recomputed.
    cursor.varint64();
    cursor.varint64();
  }
  const tail = format === HEAD_WITH_METADATA ? "pairs" : "none";
  const block = splitRows(bytes.subarray(cursor.offset), { maxRows: rowCount, tail, symbols });
  if (block.rows !== rowCount) throw new Corrupt(`head has ${block.rows} rows, not ${rowCount}`);
  return block;
}
