/**
 * Fetches only some blocks of a large chunk, and assembles a chunk that has just those. The index
 * segment says where they are. Each piece has a checksum of its own, which replaces the check of the
 * whole object.
 */
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { readCompressedSymbols, tryReadVerified } from "../../chunk/decode.ts";
import { type CompressedBlock, writeChunk } from "../../chunk/encode.ts";
import { CHECKSUM_SIZE } from "../../chunk/layout.ts";
import type { BlockRanges } from "../../segment/block-ranges.ts";

/** A range of a chunk's object. */
export interface ByteRange {
  readonly offset: number;
  size: number;
}

/** Pieces at most this far apart are fetched together. A request is cheaper on a local disk. */
const MAX_GAP_BYTES = { local: 32 << 10, remote: 256 << 10 };
const MAX_REMOTE_REQUESTS = 2;

/**
 * Returns the ranges that hold the symbols and the wanted blocks, or undefined if the whole chunk
 * should be fetched instead.
 */
export function planBlockReads(
  table: BlockRanges,
  wanted: readonly number[],
  isLocal: boolean,
): ByteRange[] | undefined {
  const pieces: ByteRange[] = wanted.map((block) => ({ ...table.blocks[block]! }));
  if (table.symbolCount > 0) pieces.unshift({ ...table.symbols });
  const ranges: ByteRange[] = [];
  for (const { offset, size } of pieces) {
    const last = ranges.at(-1);
    const gap = last === undefined ? Infinity : offset - (last.offset + last.size);
    if (gap < 0) return undefined;
    if (gap > MAX_GAP_BYTES[isLocal ? "local" : "remote"])
      ranges.push({ offset, size: size + CHECKSUM_SIZE });
    else last!.size += gap + size + CHECKSUM_SIZE;
  }
  if (!isLocal && ranges.length > MAX_REMOTE_REQUESTS) return undefined;
  const lastBlock = table.blocks.at(-1)!;
  const savedBytes = ranges.reduce(
    (rest, { size }) => rest - size,
    lastBlock.offset + lastBlock.size,
  );
  return savedBytes >= FAST_PATHS.blockReads.thresholds.minSavedBytes ? ranges : undefined;
}

/** `fetched[i]` has the bytes of `ranges[i]`. Returns undefined if a block is damaged. */
export function assembleChunk(
  { format, encoding, symbolCount, symbols, blocks }: BlockRanges,
  wanted: readonly number[],
  ranges: readonly ByteRange[],
  fetched: readonly Uint8Array[],
): Uint8Array | undefined {
  const locate = ({ offset, size }: ByteRange) => {
    const index = ranges.findLastIndex((range) => range.offset <= offset);
    return { bytes: fetched[index]!, offset: offset - ranges[index]!.offset, size };
  };
  const compressedBlocks: CompressedBlock[] = [];
  for (const block of wanted) {
    const { bytes, offset, size } = locate(blocks[block]!);
    const compressed = tryReadVerified(bytes, offset, size);
    if (compressed === undefined) return undefined;
    compressedBlocks.push({ ...blocks[block]!, compressed });
  }
  let symbolTable = { count: 0, compressed: new Uint8Array(0) as Uint8Array };
  if (symbolCount > 0) {
    const { bytes, ...section } = locate(symbols);
    if (tryReadVerified(bytes, section.offset, section.size) === undefined) return undefined;
    symbolTable = readCompressedSymbols(bytes, section);
  }
  return writeChunk({ format, encoding, symbols: symbolTable, blocks: compressedBlocks });
}
