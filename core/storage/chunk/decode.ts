/**
 * Decodes stored chunks. A chunk holds independently compressed blocks of log entries ("rows"), a
 * table that locates them and, from format 4 on, a table of metadata strings ("symbols"). Call
 * `readTable` and `readSymbols` first, then `readBlock` for each block needed. See FORMAT.md.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ByteCursor } from "../../lib/bytes/cursor.ts";
import { decodeSymbols } from "../../lib/bytes/symbols.ts";
import type { Block } from "../../model/block.ts";
import { Corrupt } from "../../model/errors.ts";
import { type Codecs, ENCODINGS, type Encoding } from "../../ports/codecs.ts";
import { type RowTail, splitRows } from "./decode-rows.ts";
import {
  CHECKSUM_SIZE,
  FOOTER_SECTION_SIZE,
  HEADER_SIZE,
  HEADER_SIZE_V1,
  MAGIC,
  MAX_BLOCK_BYTES_LIMIT,
  MAX_SYMBOL_BYTES,
  MIN_BLOCK_BYTES_LIMIT,
  NEWEST_FORMAT,
  OFFSET_SIZE,
  OLDEST_FORMAT,
} from "./layout.ts";
import type { RowBytes } from "./prefilter.ts";

/** A block's entry in the chunk's block table. The entries are called "metas", as in Loki. */
export interface BlockMeta {
  /** An upper bound on the number of rows; see FORMAT.md. */
  readonly rows: number;
  /** First and last entry, Unix nanoseconds, both inclusive. */
  readonly minTime: bigint;
  readonly maxTime: bigint;
  /** The position of the compressed block in the chunk, excluding its checksum. */
  readonly offset: number;
  readonly size: number;
  /** Bytes of lines plus eight per metadata pair; 0 in formats 1 and 2. */
  readonly uncompressedSize: number;
}

export interface ChunkTable {
  readonly format: number;
  readonly encoding: Encoding;
  readonly blocks: readonly BlockMeta[];
  /** The position of the symbol table. Formats 1 to 3 have no symbol table. */
  readonly symbols?: { readonly offset: number; readonly size: number };
}

/** Codecs with an optional row prefilter. */
export interface BlockCodecs extends Codecs {
  /** Drops unneeded rows before they are split into columns. */
  prefilter?(all: RowBytes, tail: RowTail): RowBytes;
}

/**
 * Reads the header and the block table, which lets a query skip blocks by time without
 * decompressing them.
 */
export function readTable(chunk: Uint8Array): ChunkTable {
  const header = new ByteCursor(chunk);
  const magic = header.u32();
  if (magic !== MAGIC) throw new Corrupt(`chunk magic is ${magic.toString(16)}`);
  const format = header.u8();
  if (format < OLDEST_FORMAT || format > NEWEST_FORMAT) {
    throw new Corrupt(`chunk format is ${format}`);
  }
  // Format 1 has no encoding byte and always uses gzip.
  const encoding = format === 1 ? ENCODINGS.gzip : parseEncoding(header.u8());

  const { metas, symbols } = readFooter(chunk, format);
  const cursor = new ByteCursor(readVerified(chunk, metas, "metas"));
  const count = cursor.uvarint();
  // A meta takes five bytes at least.
  if (count > cursor.remaining / 5) throw new Corrupt(`chunk claims ${count} blocks`);
  const blocks = Array.from({ length: count }, () => readMeta(cursor, format));
  if (cursor.remaining > 0)
    throw new Corrupt(`${cursor.remaining} bytes after the last of ${count} metas`);
  return { format, encoding, blocks, ...(symbols && { symbols }) };
}

/**
 * Reads the symbol table: the names and values of the chunk's structured metadata. It is empty in
 * formats 1 to 3.
 */
export function readSymbols(
  chunk: Uint8Array,
  table: ChunkTable,
  codecs: Codecs,
): readonly string[] {
  const { bytes, count } = readEncodedSymbols(chunk, table, codecs);
  return decodeSymbols(bytes, count);
}

/** Like `readSymbols`, but leaves the strings encoded. */
export function readEncodedSymbols(
  chunk: Uint8Array,
  table: ChunkTable,
  codecs: Codecs,
): { bytes: Uint8Array; count: number } {
  if (table.symbols === undefined) return { bytes: new Uint8Array(0), count: 0 };
  const { count, compressed } = readCompressedSymbols(chunk, table.symbols);
  const bytes = codecs.decompress(table.encoding, compressed, { maxBytes: MAX_SYMBOL_BYTES });
  return { bytes, count };
}

export function readCompressedSymbols(
  chunk: Uint8Array,
  section: Section,
): { readonly count: number; readonly compressed: Uint8Array } {
  const cursor = new ByteCursor(readVerified(chunk, section, "symbols"));
  const count = cursor.uvarint();
  return { count, compressed: cursor.take(cursor.remaining) };
}

/**
 * Decompresses one block and splits it into columns. Corruption affects only this block. Without
 * `symbols`, the rows get no metadata.
 */
export function readBlock(
  chunk: Uint8Array,
  table: ChunkTable,
  meta: BlockMeta,
  symbols: readonly string[] | undefined,
  codecs: BlockCodecs,
): Block {
  const text = codecs.decompress(table.encoding, blockBytes(chunk, table, meta), {
    maxBytes: maxDecodedSize(meta),
    sizeHint: meta.uncompressedSize + ROW_OVERHEAD * meta.rows,
  });
  const tail = table.format >= 4 ? "sized-pairs" : "none";
  const all = { text, rows: meta.rows };
  const filtered = codecs.prefilter?.(all, tail) ?? all;
  return checkTimeBounds(splitRows(filtered.text, { maxRows: filtered.rows, tail, symbols }), meta);
}

/**
 * Checks that the rows are within the block's time bounds. The chunk header has no checksum, so
 * bytes read with the wrong encoding may parse as rows, but with wrong timestamps.
 */
function checkTimeBounds(block: Block, { offset, minTime, maxTime }: BlockMeta): Block {
  const { rows, times } = block;
  if (rows === 0 || (times[0]! >= minTime && times[rows - 1]! <= maxTime)) return block;
  throw new Corrupt(
    `block at ${offset} has times ${times[0]} to ${times[rows - 1]}, its meta ${minTime} to ${maxTime}`,
  );
}

/**
 * Returns a view of a block's compressed bytes after verifying their checksum. If the recorded
 * offset is wrong, it tries the end of the previous block before throwing Corrupt.
 */
export function blockBytes(chunk: Uint8Array, table: ChunkTable, meta: BlockMeta): Uint8Array {
  const bytes = tryReadVerified(chunk, meta.offset, meta.size);
  if (bytes !== undefined) return bytes;
  const previous = table.blocks[table.blocks.indexOf(meta) - 1];
  const start = previous
    ? previous.offset + previous.size + CHECKSUM_SIZE
    : firstBlockOffset(table);
  const moved = start === meta.offset ? undefined : tryReadVerified(chunk, start, meta.size);
  if (moved !== undefined) return moved;
  throw new Corrupt(`block of ${meta.size} bytes at ${meta.offset} is damaged`);
}

/**
 * Typical bytes per row besides the line: nine for the timestamp, two for the length, one spare.
 */
const ROW_OVERHEAD = 12;

/**
 * Returns the number of bytes to which a block may decompress. It is a generous bound that allows
 * for the widest encoding of every timestamp, length and symbol index.
 */
export function maxDecodedSize({ rows, uncompressedSize }: BlockMeta): number {
  const worstCaseSize = 25 * rows + 3 * uncompressedSize;
  return Math.min(Math.max(worstCaseSize, MIN_BLOCK_BYTES_LIMIT), MAX_BLOCK_BYTES_LIMIT);
}

function firstBlockOffset({ format, symbols }: ChunkTable): number {
  if (symbols !== undefined) return symbols.offset + symbols.size + CHECKSUM_SIZE;
  return format === 1 ? HEADER_SIZE_V1 : HEADER_SIZE;
}

interface Section {
  readonly offset: number;
  readonly size: number;
}

/**
 * Locates the block table and the symbol table. In format 4, it checks that the block table ends at
 * the footer; otherwise a chunk missing its last 16 bytes would parse as a valid, empty chunk.
 */
function readFooter(chunk: Uint8Array, format: number): { metas: Section; symbols?: Section } {
  const footerSize = format >= 4 ? 2 * FOOTER_SECTION_SIZE : OFFSET_SIZE;
  const end = chunk.length - footerSize - CHECKSUM_SIZE;
  if (end < 0) throw new Corrupt(`chunk of ${chunk.length} bytes has no footer`);
  const footer = new ByteCursor(chunk, chunk.length - footerSize);
  if (format < 4) {
    const offset = footer.size64();
    return { metas: { offset, size: end - offset } };
  }
  const symbols = readSection(footer);
  const metas = readSection(footer);
  if (metas.offset + metas.size !== end) {
    throw new Corrupt(`chunk metas end at ${metas.offset + metas.size}, not ${end}`);
  }
  return { metas, symbols };
}

function readSection(footer: ByteCursor): Section {
  const size = footer.size64();
  return { size, offset: footer.size64() };
}

function readMeta(cursor: ByteCursor, format: number): BlockMeta {
  const rows = cursor.uvarint();
  const minTime = cursor.varint64();
  const maxTime = cursor.varint64();
  const offset = cursor.uvarint();
  const uncompressedSize = format >= 3 ? cursor.uvarint() : 0;
  return { rows, minTime, maxTime, offset, uncompressedSize, size: cursor.uvarint() };
}

const KNOWN_ENCODINGS = Object.values(ENCODINGS);

export function parseEncoding(byte: number): Encoding {
  const encoding = KNOWN_ENCODINGS.find((candidate) => candidate === byte);
  if (encoding === undefined) throw new Corrupt(`chunk encoding is ${byte}`);
  return encoding;
}

/** Throws Corrupt on a checksum mismatch. */
function readVerified(chunk: Uint8Array, { offset, size }: Section, name: string): Uint8Array {
  const bytes = tryReadVerified(chunk, offset, size);
  if (bytes === undefined) throw new Corrupt(`chunk ${name} at ${offset} are damaged`);
  return bytes;
}

/**
 * Returns the byte range, or undefined if it is out of bounds or does not match the checksum that
 * follows it.
 */
export function tryReadVerified(
  chunk: Uint8Array,
  offset: number,
  size: number,
): Uint8Array | undefined {
  const end = offset + size;
  if (offset < 0 || size < 0 || end + CHECKSUM_SIZE > chunk.length) return undefined;
  const stored = new ByteCursor(chunk, end).u32();
  return crc32c(chunk, offset, end) === stored ? chunk.subarray(offset, end) : undefined;
}
