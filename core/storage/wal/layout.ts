/**
 * File names and constants of the write-ahead log. The log is a sequence of numbered files
 * ("segments") made of fixed-size pages. Each record is stored as one or more fragments, none of
 * which crosses a page. See FORMAT.md.
 */

/**
 * Segments are divided into pages, so that a corrupt length loses one page instead of the segment.
 */
export const PAGE_SIZE = 32_768;

/** Type, length and checksum before the data of each fragment. */
export const FRAGMENT_HEADER_SIZE = 7;

/** The maximum data size of a fragment. */
export const MAX_FRAGMENT_DATA = PAGE_SIZE - FRAGMENT_HEADER_SIZE;

/** The size at which a new segment is started: 512 MiB. */
export const SEGMENT_SIZE = 4 * 128 * 1024 * 1024;

/**
 * The maximum size of a record that is written or reassembled. Loki has no limit, but its records
 * hold at most one 100 MB push or the chunks of one stream.
 */
export const MAX_RECORD_SIZE = 256 * 1024 * 1024;

/** Fragment types, stored in the low three bits of a fragment's first byte. */
export const FRAGMENT = { padding: 0, full: 1, first: 2, middle: 3, last: 4 } as const;

export const FRAGMENT_TYPE_MASK = 0x07;
/** The record was Snappy-compressed before fragmentation. This is read but never written. */
export const SNAPPY_FLAG = 0x08;
/** Zstandard compression is recognized and rejected. */
export const ZSTD_FLAG = 0x10;
export const FRAGMENT_FLAGS = SNAPPY_FLAG | ZSTD_FLAG;

/**
 * Record types, stored in the first byte of a record. The "counter" is the stream's total entry
 * count.
 */
export const RECORD = {
  series: 1,
  /** Entries without a counter. */
  entries1: 2,
  checkpoint: 3,
  /** Entries with a counter. */
  entries2: 4,
  /** Entries with a counter and structured metadata. */
  entries3: 5,
  /** The two types that lokits writes. Their numbers leave room for further ones of Loki. */
  rows: 64,
  manifest: 65,
} as const;

/**
 * A file that exists while the WAL has records which only this format has. Loki and the readers of
 * earlier formats take it for the latest checkpoint, and fail to start because it is no folder.
 */
export const FORMAT_GUARD = "checkpoint.999999999";

export const PARTS_FOLDER = "parts";

/** Formats a segment's file name, such as "00000003". */
export function segmentName(index: number): string {
  return String(index).padStart(8, "0");
}

/** Parses a segment's file name. Returns undefined for other files. */
function segmentIndex(name: string): number | undefined {
  return /^\d{1,15}$/.test(name) ? Number(name) : undefined;
}

/**
 * Formats the folder name of the checkpoint that covers the segments up to and including `index`,
 * such as `checkpoint.000003`.
 */
export function checkpointName(index: number): string {
  return `checkpoint.${String(index).padStart(6, "0")}`;
}

/**
 * Parses a checkpoint's folder name, or returns undefined for other names. A `.tmp` suffix makes it
 * `partial`: it was not written to the end.
 */
export function parseCheckpoint(name: string): { index: number; partial: boolean } | undefined {
  const match = /^checkpoint\.(\d{1,15})(\.tmp)?$/.exec(name);
  if (match === null || name === FORMAT_GUARD) return undefined;
  return { index: Number(match[1]), partial: match[2] !== undefined };
}

/** Selects the segments from a folder listing, in index order. */
export function parseSegmentNames(names: readonly string[]): { name: string; index: number }[] {
  const segments: { name: string; index: number }[] = [];
  for (const name of names) {
    const index = segmentIndex(name);
    if (index !== undefined) segments.push({ name, index });
  }
  return segments.sort((a, b) => a.index - b.index);
}
