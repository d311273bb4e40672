/**
 * Recompresses a chunk with zstd at a high level, block by block. Rows, time bounds and block order
 * are preserved, and the output is verified against the input.
 */
import { bytesEqual } from "../../lib/bytes/equal.ts";
import { assert } from "../../model/errors.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import {
  type BlockMeta,
  blockBytes,
  type ChunkTable,
  maxDecodedSize,
  readBlock,
  readCompressedSymbols,
  readSymbols,
  readTable,
} from "./decode.ts";
import { type CompressedBlock, writeChunk } from "./encode.ts";
import { MAX_SYMBOL_BYTES } from "./layout.ts";

const HIGH_COMPRESSION = { hard: true } as const;

/**
 * Returns the recompressed chunk, or undefined for formats 1 and 2, which cannot be written. Throws
 * Corrupt if any part is unreadable.
 */
export async function recompressChunk(
  chunk: Uint8Array,
  codecs: Codecs,
): Promise<Uint8Array | undefined> {
  const table = readTable(chunk);
  if (table.format < 3) return undefined;
  // The encoding byte has no checksum, so it is verified by decoding the rows.
  const decodedSymbols = await readSymbols(chunk, table, codecs);
  const blocks = await Promise.all(
    table.blocks.map(async (meta) => {
      await readBlock(chunk, table, meta, decodedSymbols, codecs);
      return await recompressBlock(chunk, table, meta, codecs);
    }),
  );
  const symbols = await recompressSymbols(chunk, table, codecs);
  const format = table.format >= 4 ? 4 : 3;
  return writeChunk({ format, encoding: ENCODINGS.zstd, symbols, blocks });
}

async function recompressBlock(
  chunk: Uint8Array,
  table: ChunkTable,
  meta: BlockMeta,
  codecs: Codecs,
): Promise<CompressedBlock> {
  const sizeMax = maxDecodedSize(meta);
  const packed = await recompress(blockBytes(chunk, table, meta), { table, sizeMax, codecs });
  const { rows, minTime, maxTime, uncompressedSize } = meta;
  return { rows, minTime, maxTime, uncompressedSize, packed };
}

async function recompressSymbols(chunk: Uint8Array, table: ChunkTable, codecs: Codecs) {
  if (table.symbols === undefined) return { count: 0, packed: new Uint8Array(0) };
  const { count, packed } = readCompressedSymbols(chunk, table.symbols);
  const sizeMax = MAX_SYMBOL_BYTES;
  return { count, packed: await recompress(packed, { table, sizeMax, codecs }) };
}

async function recompress(
  bytes: Uint8Array,
  { table, sizeMax, codecs }: { table: ChunkTable; sizeMax: number; codecs: Codecs },
): Promise<Uint8Array> {
  const text = await codecs.decompress(table.encoding, bytes, { sizeMax });
  const packed = await codecs.compress(ENCODINGS.zstd, text, HIGH_COMPRESSION);
  const roundTripped = await codecs.decompress(ENCODINGS.zstd, packed, { sizeMax: text.length });
  assert(bytesEqual(text, roundTripped), "recompressed data differs from the original");
  return packed;
}
