/**
 * Defines the block: a batch of one stream's log entries (rows), held in columns. Storage produces
 * blocks, and query stages consume them. Lines stay bytes in one buffer; only those that a query
 * returns become strings.
 */
import type { Labels } from "./labels.ts";

export interface Block {
  /** Number of entries. They are in ascending time order; entries of equal time keep arrival order. */
  readonly rows: number;
  /**
   * The timestamp of each row in Unix nanoseconds. Hot paths read it as 32-bit halves, since BigInt
   * arithmetic is 40 times slower.
   */
  readonly times: BigInt64Array;
  /**
   * The buffer that contains the lines, possibly with other bytes of the storage format between
   * them.
   */
  readonly text: Uint8Array;
  /** Offset in `text` of the first byte of each line, ascending unless `scattered`. */
  readonly starts: Uint32Array;
  /** Offset in `text` just past the last byte of each line. */
  readonly ends: Uint32Array;
  /** True if the lines are not stored in row order in `text`, so that `starts` is not ascending. */
  readonly scattered?: boolean;
  readonly metadata?: MetadataColumn | undefined;
  /** Only the batch of a push has it (see row-range.ts). Reading its `metadata` decodes all rows. */
  readonly encodedRows?: EncodedRows;
}

/** Describes a block whose text is its rows in the encoding of the write-ahead log. */
export interface EncodedRows {
  /** These four are running totals, and have one element more than there are rows. */
  readonly offsets: Uint32Array;
  readonly pairStarts: Uint32Array;
  /** What the rows add to the size of their chunk. */
  readonly chunkBytes: Uint32Array;
  /** The size of the names and values that the client sent. */
  readonly sentMetadataBytes: Uint32Array;
  /** The two halves of each row's hash, which digests sum. */
  readonly hashes: Int32Array;
  /** Returns the same rows as an ordinary block. */
  decode(): Block;
}

export const EMPTY_BLOCK: Block = {
  rows: 0,
  times: new BigInt64Array(0),
  text: new Uint8Array(0),
  starts: new Uint32Array(0),
  ends: new Uint32Array(0),
};

/** Returns the total size of the lines, excluding the bytes between them. */
export function lineBytes({ rows, starts, ends }: Block): number {
  let bytes = 0;
  for (let row = 0; row < rows; row++) bytes += ends[row]! - starts[row]!;
  return bytes;
}

/**
 * The structured metadata of a block's rows. Names and values are stored as indexes into `symbols`,
 * a table of strings.
 */
export interface MetadataColumn {
  readonly symbols: readonly string[];
  /**
   * The UTF-8 size of each symbol, cached in a push because limits and metrics need it repeatedly.
   */
  readonly symbolSizes?: readonly number[];
  /** Row r has the pairs `pairStarts[r]` up to, not including, `pairStarts[r + 1]`; length is rows + 1. */
  readonly pairStarts: Uint32Array;
  /**
   * Pair p has the name `symbols[pairs[2p]]` and the value `symbols[pairs[2p + 1]]`. An index past
   * the table reads as "".
   */
  readonly pairs: Uint32Array;
}

/** A block and its stream. */
export interface StreamBlock {
  readonly stream: StreamId;
  readonly block: Block;
}

/**
 * A stream in a query. Each source has one object per stream, so its identity can be a cache key.
 */
export interface StreamId {
  readonly labels: Labels;
  /**
   * The XXH64 hash of the labels without `__name__`, or a substitute value if that hash collides
   * with another stream's.
   */
  readonly fingerprint: bigint;
  /**
   * A small integer ID that `StreamInterner` caches here. Equal streams get the same one; 0 means
   * unassigned.
   */
  cachedNumber?: number;
  /** The result of `hashLabels32`, if the source keeps it. */
  readonly hash32?: number;
  /** Set if the stream outlives queries, and its labels already count against the memory budget. */
  readonly ownsLabels?: boolean;
  /**
   * Set if `labels` is decoded on first use, and the stream belongs to one query. Returns at least the
   * labels with these names, which may be much cheaper.
   */
  pickLabels?(names: ReadonlySet<string>): Labels;
  /** Set if `labels` is parsed from this canonical text. */
  readonly deferredText?: string;
}

/** A single log entry, used where there are few: tail, ingest, tests, replay. */
export interface Entry {
  /** Unix nanoseconds. */
  readonly time: bigint;
  readonly line: string;
  readonly metadata: Labels;
}

/** Adds up the row counts of blocks, or of anything else that has one. */
export function sumRows(items: readonly { readonly rows: number }[]): number {
  return items.reduce((sum, { rows }) => sum + rows, 0);
}
