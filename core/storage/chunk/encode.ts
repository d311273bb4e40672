/** Encodes a chunk from compressed blocks. See FORMAT.md. */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import type { Encoding } from "../../ports/codecs.ts";
import { CHECKSUM_SIZE, MAGIC, type WrittenFormat } from "./layout.ts";

/** A compressed block and its table entry. */
export interface CompressedBlock {
  readonly rows: number;
  readonly minTime: bigint;
  readonly maxTime: bigint;
  readonly uncompressedSize: number;
  readonly compressed: Uint8Array;
}

export interface ChunkContents {
  readonly format: WrittenFormat;
  readonly encoding: Encoding;
  /**
   * The symbol table: the names and values of structured metadata, compressed like the blocks.
   * Format 3 does not store the table.
   */
  readonly symbols: { readonly count: number; readonly compressed: Uint8Array };
  readonly blocks: readonly CompressedBlock[];
}

/** Bytes reserved for the header, the footer and the checksums of the symbol and block tables. */
const CHUNK_OVERHEAD_BYTES = 64;
/** Bytes reserved for each block's table entry and checksum. */
const BLOCK_OVERHEAD_BYTES = 64;

/** Encodes a chunk: header, symbol table, blocks, block table and footer. */
export function writeChunk({ format, encoding, symbols, blocks }: ChunkContents): Uint8Array {
  const size = blocks.reduce(
    (sum, { compressed }) => sum + compressed.length + BLOCK_OVERHEAD_BYTES,
    0,
  );
  const out = new ByteWriter(CHUNK_OVERHEAD_BYTES + symbols.compressed.length + size);
  out.u32(MAGIC);
  out.u8(format);
  out.u8(encoding);
  const symbolsOffset = out.size;
  if (format >= 4) {
    out.uvarint(symbols.count);
    out.raw(symbols.compressed);
    appendChecksum(out, symbolsOffset);
  }
  const symbolsEnd = out.size;

  const offsets = blocks.map(({ compressed }) => {
    const offset = out.size;
    out.raw(compressed);
    appendChecksum(out, offset);
    return offset;
  });

  const blockTableOffset = out.size;
  out.uvarint(blocks.length);
  blocks.forEach((block, index) => {
    out.uvarint(block.rows);
    out.varint64(block.minTime);
    out.varint64(block.maxTime);
    out.uvarint(offsets[index]!);
    out.uvarint(block.uncompressedSize);
    out.uvarint(block.compressed.length);
  });
  const blockTableSize = out.size - blockTableOffset;
  appendChecksum(out, blockTableOffset);

  if (format >= 4) {
    out.size64(symbolsEnd - symbolsOffset - CHECKSUM_SIZE);
    out.size64(symbolsOffset);
    out.size64(blockTableSize);
  }
  out.size64(blockTableOffset);
  return out.view();
}

function appendChecksum(out: ByteWriter, start: number): void {
  out.u32(crc32c(out.view(start)));
}
