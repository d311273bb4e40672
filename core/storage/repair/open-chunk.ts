/**
 * Parses and verifies a stored chunk for the repair tools, and computes its size as the ingester
 * does.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { utf8Size } from "../../lib/bytes/text.ts";
import type { Block } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import {
  type BlockMeta,
  type ChunkTable,
  readBlock,
  readSymbols,
  readTable,
} from "../chunk/decode.ts";
import { PAIR_SIZE, roundToKb } from "../chunk/layout.ts";
import { type ChunkObject, openObject } from "../chunk/object.ts";

export interface OpenChunk extends ChunkObject {
  /** CRC-32C of the whole object. */
  readonly checksum: number;
  /** The chunk's format, encoding and list of blocks. */
  readonly table: ChunkTable;
  /** The names and values of the chunk's structured metadata. */
  readonly symbols: readonly string[];
  /** UTF-8 bytes of the symbols. */
  readonly symbolBytes: number;
}

/** Parses everything except the blocks. Throws Corrupt. */
export async function openChunk(bytes: Uint8Array, codecs: Codecs): Promise<OpenChunk> {
  const object = openObject(bytes);
  const table = readTable(object.chunk);
  const symbols = readSymbols(object.chunk, table, codecs);
  const symbolBytes = symbols.reduce((sum, symbol) => sum + utf8Size(symbol), 0);
  return { ...object, checksum: crc32c(bytes), table, symbols, symbolBytes };
}

/** Decodes a block. Throws Corrupt if it disagrees with its metadata. */
export async function openBlock(
  { chunk, table, symbols }: OpenChunk,
  meta: BlockMeta,
  codecs: Codecs,
): Promise<Block> {
  const block = readBlock(chunk, table, meta, symbols, codecs);
  // Rows before 1970 are counted but not stored, so the size is comparable only if all rows are
  // present.
  const size = measureBlock(block);
  if (table.format >= 3 && block.rows === meta.rows && size !== meta.uncompressedSize) {
    throw new Corrupt(
      `block at ${meta.offset} has ${size} bytes, its meta ${meta.uncompressedSize}`,
    );
  }
  return block;
}

/**
 * Computes a chunk's index entry. Formats 1 and 2 store no sizes, so their blocks must be decoded.
 */
export async function computeChunkRef(chunk: OpenChunk, codecs: Codecs): Promise<ChunkRef> {
  const { fromMs, throughMs, checksum, table } = chunk;
  let entries = 0;
  let bytes = chunk.symbolBytes;
  for (const meta of table.blocks) {
    entries += meta.rows;
    bytes +=
      table.format >= 3
        ? meta.uncompressedSize
        : measureBlock(await openBlock(chunk, meta, codecs));
  }
  return { fromMs, throughMs, checksum, kb: roundToKb(bytes), entries };
}

/** Counts the line bytes plus eight bytes per metadata pair. */
function measureBlock({ rows, starts, ends, metadata }: Block): number {
  let bytes = 0;
  for (let row = 0; row < rows; row++) bytes += ends[row]! - starts[row]!;
  return bytes + (metadata === undefined ? 0 : (PAIR_SIZE * metadata.pairs.length) / 2);
}
