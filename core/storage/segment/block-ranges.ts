/**
 * Records where the blocks of a large chunk lie in its stored object, so that a query can fetch
 * only those that it needs. See FORMAT.md.
 */
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import { type ChunkTable, parseEncoding } from "../chunk/decode.ts";
import { isWrittenFormat, type WrittenFormat } from "../chunk/layout.ts";

/** A smaller chunk is always fetched whole, because its transfer costs less than a request. */
const MIN_CHUNK_BYTES = 128 << 10;
const NO_RANGES = new Uint8Array(0);

/** A chunk's table, whose offsets count from the start of the stored object. */
export interface BlockRanges extends Required<ChunkTable> {
  readonly format: WrittenFormat;
  /** With no symbols, their range need not be fetched. */
  readonly symbolCount: number;
}

interface LocatedTable {
  readonly table: ChunkTable;
  readonly symbolCount: number;
  /** The position of the chunk in its object, if it is known. */
  readonly chunkOffset: number | undefined;
}

/** Returns no bytes for a chunk that is fetched whole. */
export function encodeBlockRanges({ table, symbolCount, chunkOffset }: LocatedTable): Uint8Array {
  const { format, encoding, blocks, symbols = { offset: 0, size: 0 } } = table;
  const bytes = blocks.reduce((sum, { size }) => sum + size, 0);
  if (chunkOffset === undefined || blocks.length < 2 || bytes < MIN_CHUNK_BYTES) return NO_RANGES;
  if (!isWrittenFormat(format)) return NO_RANGES;
  const out = new ByteWriter(32 * (blocks.length + 1));
  out.u8(format);
  out.u8(encoding);
  for (const value of [symbolCount, chunkOffset + symbols.offset, symbols.size]) out.uvarint(value);
  for (const { rows, minTime, maxTime, offset, size, uncompressedSize } of blocks) {
    out.varint64(minTime);
    out.varint64(maxTime);
    for (const value of [rows, chunkOffset + offset, size, uncompressedSize]) out.uvarint(value);
  }
  return out.view();
}

/** Throws Corrupt. */
export function decodeBlockRanges(encoded: Uint8Array): BlockRanges | undefined {
  if (encoded.length === 0) return undefined;
  const cursor = new ByteCursor(encoded);
  const format = cursor.u8();
  if (!isWrittenFormat(format)) throw new Corrupt(`block ranges claim chunk format ${format}`);
  const encoding = parseEncoding(cursor.u8());
  const symbolCount = cursor.uvarint();
  const symbols = { offset: cursor.uvarint(), size: cursor.uvarint() };
  const blocks = [];
  while (cursor.remaining > 0) {
    blocks.push({
      minTime: cursor.varint64(),
      maxTime: cursor.varint64(),
      rows: cursor.uvarint(),
      offset: cursor.uvarint(),
      size: cursor.uvarint(),
      uncompressedSize: cursor.uvarint(),
    });
  }
  return { format, encoding, symbolCount, symbols, blocks };
}
