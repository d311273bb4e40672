/**
 * The same chunk, compressed harder: block by block, so that rows, times and the order of blocks stay, and with them all that
 * is known of the chunk. What is written is held against what was read.
 */
import { sameBytes } from "../bytes/same.ts";
import { assert } from "../model/errors.ts";
import { type Codecs, ENCODINGS } from "../ports/codecs.ts";
import {
  type BlockMeta,
  blockBytes,
  type ChunkTable,
  decodedSizeMax,
  packedSymbols,
  readBlock,
  readSymbols,
  readTable,
} from "./decode.ts";
import { type PackedBlock, writeChunk } from "./encode.ts";
import { SYMBOL_BYTES_MAX } from "./layout.ts";

const HARD = { hard: true } as const;

/** Undefined for formats that nobody writes any more. Throws Corrupt when a part of the chunk cannot be read. */
export async function recompressChunk(
  chunk: Uint8Array,
  codecs: Codecs,
): Promise<Uint8Array | undefined> {
  const table = readTable(chunk);
  if (table.format < 3) return undefined;
  // No checksum covers the encoding that a chunk claims: that its rows can be read proves it.
  const names = await readSymbols(chunk, table, codecs);
  const blocks = await Promise.all(
    table.blocks.map(async (meta) => {
      await readBlock(chunk, table, meta, names, codecs);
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
): Promise<PackedBlock> {
  const sizeMax = decodedSizeMax(meta);
  const packed = await recompress(blockBytes(chunk, table, meta), { table, sizeMax, codecs });
  const { rows, minTime, maxTime, uncompressedSize } = meta;
  return { rows, minTime, maxTime, uncompressedSize, packed };
}

async function recompressSymbols(chunk: Uint8Array, table: ChunkTable, codecs: Codecs) {
  if (table.symbols === undefined) return { count: 0, packed: new Uint8Array(0) };
  const { count, packed } = packedSymbols(chunk, table.symbols);
  const sizeMax = SYMBOL_BYTES_MAX;
  return { count, packed: await recompress(packed, { table, sizeMax, codecs }) };
}

async function recompress(
  bytes: Uint8Array,
  { table, sizeMax, codecs }: { table: ChunkTable; sizeMax: number; codecs: Codecs },
): Promise<Uint8Array> {
  const text = await codecs.decompress(table.encoding, bytes, { sizeMax });
  const packed = await codecs.compress(ENCODINGS.zstd, text, HARD);
  const back = await codecs.decompress(ENCODINGS.zstd, packed, { sizeMax: text.length });
  assert(sameBytes(text, back), "what was compressed is not what comes out");
  return packed;
}
