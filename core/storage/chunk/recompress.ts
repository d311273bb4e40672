/**
 * Recompresses a chunk with zstd at a high level, block by block. Rows, time bounds and block order
 * are preserved, and the output is verified against the input.
 */
import { bytesEqual } from "../../lib/bytes/equal.ts";
import { decodeSymbols } from "../../lib/bytes/symbols.ts";
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { assert } from "../../model/errors.ts";
import { type Codecs, ENCODINGS } from "../../ports/codecs.ts";
import {
  blockBytes,
  type ChunkTable,
  maxDecodedSize,
  readBlock,
  readEncodedSymbols,
  readTable,
} from "./decode.ts";
import { type CompressedBlock, writeChunk } from "./encode.ts";

const HIGH_COMPRESSION = { hard: true } as const;
/** A block counts as recompressed if it has at most this fraction of its size at the default level. */
const RECOMPRESSED_SIZE_RATIO = 0.92;

/**
 * Returns the recompressed chunk. Returns undefined if the chunk is strongly compressed already, or
 * has format 1 or 2, which cannot be written. Throws Corrupt if any part is unreadable.
 */
export async function recompressChunk(
  chunk: Uint8Array,
  codecs: Codecs,
  pacer: Pacer,
): Promise<Uint8Array | undefined> {
  const table = readTable(chunk);
  if (table.format < 3 || (await isRecompressed(chunk, table, codecs))) return undefined;
  const { bytes, count } = readEncodedSymbols(chunk, table, codecs);
  // The encoding byte has no checksum, so it is verified by decoding the rows.
  const decodedSymbols = decodeSymbols(bytes, count);
  const blocks: CompressedBlock[] = [];
  for (const meta of table.blocks) {
    await pacer.step();
    readBlock(chunk, table, meta, decodedSymbols, codecs);
    const stored = blockBytes(chunk, table, meta);
    const text = codecs.decompress(table.encoding, stored, { maxBytes: maxDecodedSize(meta) });
    blocks.push({ ...meta, compressed: await compressVerified(text, codecs) });
  }
  const symbols = { count, compressed: await compressVerified(bytes, codecs) };
  const format = table.format >= 4 ? 4 : 3;
  return writeChunk({ format, encoding: ENCODINGS.zstd, symbols, blocks });
}

/**
 * Chunks do not record their level, so this compares the first block with its size at the default
 * level. That is far cheaper than recompressing a whole day again whenever a late line arrives.
 */
async function isRecompressed(
  chunk: Uint8Array,
  table: ChunkTable,
  codecs: Codecs,
): Promise<boolean> {
  const [meta] = table.blocks;
  if (meta === undefined || table.encoding !== ENCODINGS.zstd) return false;
  const stored = blockBytes(chunk, table, meta);
  const text = codecs.decompress(table.encoding, stored, { maxBytes: maxDecodedSize(meta) });
  const atDefaultLevel = await codecs.compress(table.encoding, text);
  return stored.length <= RECOMPRESSED_SIZE_RATIO * atDefaultLevel.length;
}

async function compressVerified(text: Uint8Array, codecs: Codecs): Promise<Uint8Array> {
  const compressed = await codecs.compress(ENCODINGS.zstd, text, HIGH_COMPRESSION);
  const roundTripped = codecs.decompress(ENCODINGS.zstd, compressed, { maxBytes: text.length });
  assert(bytesEqual(text, roundTripped), "recompressed data differs from the original");
  return compressed;
}
