/**
 * Encodes and decodes an in-memory chunk for WAL checkpoints. The finished ("cut") blocks are saved
 * in the chunk format. The open block ("head") is saved separately, as a format byte, a row count
 * and the uncompressed rows. See FORMAT.md.
 */

import { toDataView } from "../../lib/bytes/copy.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Block } from "../../model/block.ts";
import { assert, Corrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { type BlockFormat, CutBlock } from "./cut-block.ts";
import { blockBytes, readSymbols, readTable } from "./decode.ts";
import { splitRows } from "./decode-rows.ts";
import type { HeadBlock } from "./head.ts";
import {
  HEAD_UNORDERED,
  HEAD_WITH_METADATA,
  LAST_ORDERED_HEAD_FORMAT,
  type WrittenFormat,
} from "./layout.ts";
import type { SmallHead } from "./small-head.ts";

/** An in-memory chunk, serialized for a checkpoint. */
export interface ChunkCheckpoint {
  /** The cut blocks, encoded as a chunk with an uncompressed symbol table. */
  readonly data: Uint8Array;
  readonly head: Uint8Array;
}

/**
 * Decodes a checkpointed chunk into its format, symbols, cut blocks and the rows of its head block.
 */
export function readCheckpoint(
  { data, head }: ChunkCheckpoint,
  codecs: Codecs,
): {
  blockFormat: BlockFormat;
  symbols: readonly string[];
  blocks: CutBlock[];
  headRows: Block | undefined;
} {
  const table = readTable(data);
  const blockFormat: BlockFormat = {
    format: table.format >= 4 ? 4 : 3,
    encoding: table.encoding,
    codecs,
  };
  const symbols = readSymbols(data, table, codecs, { plain: true });
  assert(!(symbols instanceof Promise), "symbols of a checkpoint are not compressed");
  const blocks = table.blocks.map(
    (meta) => new CutBlock(meta, blockBytes(data, table, meta).slice(), blockFormat),
  );
  return { blockFormat, symbols, blocks, headRows: decodeHead(head, symbols) };
}

/** Encodes the rows of the head block, uncompressed. `format` is the chunk's format version. */
export function encodeHead(head: HeadBlock | SmallHead, format: WrittenFormat): Uint8Array {
  if (head.rows === 0) return encodeEmptyHead(format);
  const out = new ByteWriter(head.size + 16 * head.rows + 16);
  out.u8(format >= 4 ? HEAD_WITH_METADATA : HEAD_UNORDERED);
  out.uvarint(head.rows);
  // Format 3 has no metadata, so rows are encoded exactly as in a block.
  if (format < 4) out.raw(head.payload());
  else copyWithoutPairSizes(out, head.payload());
  return out.take();
}

export function encodeEmptyHead(format: WrittenFormat): Uint8Array {
  return Uint8Array.of(format >= 4 ? HEAD_WITH_METADATA : HEAD_UNORDERED, 0);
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

/** The rows of a checkpointed head are those of a block, without the size that precedes their pairs. */
function copyWithoutPairSizes(out: ByteWriter, payload: Uint8Array): void {
  const cursor = new ByteCursor(payload);
  const view = toDataView(payload);
  let start = 0;
  while (cursor.remaining > 0) {
    // This skips the timestamp.
    while (cursor.u8() >= 0x80);
    cursor.skip(cursor.uvarint());
    out.copy(view, start, cursor.offset);
    const pairBytes = cursor.uvarint();
    start = cursor.offset;
    cursor.skip(pairBytes);
  }
  out.copy(view, start, payload.length);
}
