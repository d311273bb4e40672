/**
 * Constants of Loki's TSDB index file, which maps the labels of each series (log stream) to its
 * chunks. The reader and the writer share them. FORMAT.md in this folder describes the format.
 */

export const MAGIC = 0xbaaad700;
/** Magic and version. The version byte is the only one that no checksum covers. */
export const HEADER_BYTES = 5;
/** The size of the table of contents at the end of the file. */
export const TOC_BYTES = 76;
export const CHECKSUM_BYTES = 4;

/**
 * Version 1 uses byte offsets as references and is never written. Version 2 stores a series' chunks
 * as a flat list, and version 3 groups them into pages.
 */
export type IndexVersion = 1 | 2 | 3;

/** Series start at multiples of this, so that a reference of 32 bits reaches 64 GiB. */
export const SERIES_ALIGN = 16;
/** Label indices and postings lists start at multiples of this. */
export const LIST_ALIGN = 4;

/**
 * The number of chunks per page that the version 3 writer uses. Readers take the count from each
 * page's marker.
 */
export const CHUNKS_PER_PAGE = 16;
/** A reader uses page markers to skip pages only if a series has at least this many chunks. */
export const MIN_CHUNKS_FOR_MARKERS = 64;
/** A chunk takes at least four varints and a checksum. */
export const MIN_CHUNK_REF_BYTES = 8;

/** The fingerprint table has one entry for every this many series. */
export const FINGERPRINT_STEP = 1024;

/**
 * The number of strings that identify an entry in each offset table: a name in the label index
 * table, and a name and a value in the postings table.
 */
export const LABEL_INDEX_KEYS = 1;
export const POSTINGS_KEYS = 2;

/** Largest index file that we read or write, decompressed. */
export const MAX_INDEX_SIZE = 2 ** 31 - 1;
