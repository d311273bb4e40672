/** Constants of the chunk format. See FORMAT.md. */

export const MAGIC = 0x012ee56a;

/** The format versions that can be read, both inclusive. Only versions 3 and 4 are written. */
export const OLDEST_FORMAT = 1;
export const NEWEST_FORMAT = 4;
export type WrittenFormat = 3 | 4;

/** The header of format 1 has no encoding byte, because that format always uses gzip. */
export const HEADER_SIZE_V1 = 5;
export const HEADER_SIZE = 6;

export const CHECKSUM_SIZE = 4;
/** The footer size in formats 1 to 3, where the footer holds only the offset of the block table. */
export const OFFSET_SIZE = 8;
/**
 * The size of a (length, offset) pair. The format 4 footer has two: for the symbols and for the
 * block table.
 */
export const FOOTER_SECTION_SIZE = 16;

/** A line length at or above this indicates corruption. */
export const LINE_SIZE_LIMIT = 2 ** 30;

/** The smallest possible row: one byte for the timestamp and one for the line length. */
export const MIN_ROW_SIZE = 2;

/** A chunk without a target size is full at this many blocks. */
export const MAX_BLOCKS_WITHOUT_TARGET_SIZE = 10;

/** The bytes that each structured metadata pair adds to a block's accounted size. */
export const PAIR_SIZE = 8;

/**
 * A block is closed at this many rows, whatever its size. Empty lines add nothing to the size, so
 * without this limit a block of them would grow forever. Loki has no such limit.
 */
export const MAX_BLOCK_ROWS = 1 << 20;

/**
 * To guard against decompression bombs, a block may expand only to a limit derived from its
 * declared size. That limit is clamped to this range.
 */
export const MIN_BLOCK_BYTES_LIMIT = 64 * 1024 * 1024;
export const MAX_BLOCK_BYTES_LIMIT = 256 * 1024 * 1024;

/** The decompression limit for a chunk's symbols. */
export const MAX_SYMBOL_BYTES = 64 * 1024 * 1024;

/** Format bytes of a checkpointed head block. Values up to 3 denote Loki's legacy ordered head. */
export const LAST_ORDERED_HEAD_FORMAT = 3;
export const HEAD_WITH_METADATA = 5;

export function isWrittenFormat(format: number): format is WrittenFormat {
  return format === 3 || format === 4;
}

/** Rounds a byte count to the nearest KiB, as the index stores it. */
export function roundToKb(bytes: number): number {
  return Math.round(bytes / 1024);
}
