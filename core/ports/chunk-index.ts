/**
 * What index segments tell the query engine about stored chunks. A correct result never depends on
 * them: the engine reads the text of every chunk, row group or row that they cannot describe.
 */
import type { ChunkRef } from "../model/chunk-ref.ts";
import type { Digests } from "../model/digests.ts";
import type { ScanStats } from "../model/stats.ts";

export interface ChunkKey {
  readonly tenant: string;
  readonly fingerprint: bigint;
  readonly ref: ChunkRef;
}

/** The query on whose behalf the index is read. */
export interface IndexAccess {
  readonly stats: ScanStats;
  readonly signal?: AbortSignal | undefined;
}

export interface ChunkIndex {
  /**
   * One result per key, undefined for a chunk that no readable segment covers. Chunks of the same
   * row group share one `RowGroup` object. Rejects only when the query is cancelled.
   */
  locate(keys: readonly ChunkKey[], access: IndexAccess): Promise<(IndexedChunk | undefined)[]>;
}

/**
 * A chunk as consecutive rows of a row group: block after block, each in its stored order.
 * A chunk that is empty, or whose timestamps do not ascend in that order, is not indexed.
 */
export interface IndexedChunk {
  readonly group: RowGroup;
  readonly firstRow: number;
  readonly rows: number;
  readonly blocks: number;
  /** Decoded rows of each block in the chunk's block table. */
  readonly blockRows: ArrayLike<number>;
  /** Exact first and last timestamp, Unix nanoseconds. */
  readonly minTime: bigint;
  readonly maxTime: bigint;
  digests(access: IndexAccess): Promise<Digests>;
}

/**
 * Columns over the rows of many chunks and streams. Results are shared and must not be modified.
 * Reads that start in the same tick are coalesced, across the groups of a segment. Methods reject
 * with Corrupt when a section is damaged or gone, and with the store's error when that fails.
 */
export interface RowGroup {
  readonly rows: number;
  timestamps(access: IndexAccess): Promise<Timestamps>;
  /** Bytes of each line. */
  lengths(access: IndexAccess): Promise<Codes>;
  /** Every structured metadata name in the group, normalized; undefined if there are too many to list. */
  metadataNames(access: IndexAccess): Promise<readonly string[] | undefined>;
  /** Undefined if no row has the name. A row that has it twice is UNKNOWN. */
  metadata(name: string, access: IndexAccess): Promise<Column | undefined>;
  jsonShapes(access: IndexAccess): Promise<Shapes<JsonShape>>;
  logfmtShapes(access: IndexAccess): Promise<Shapes<LogfmtShape>>;
  /** The column that a shape refers to. Defined only for rows whose shape has the field. */
  field(column: number, access: IndexAccess): Promise<Column>;
  /**
   * Rows whose line contains these bytes, at least one. With `ignoreCase` they are lower-case ASCII,
   * and `certain` folds ASCII letters only, while `possible` also allows for U+212A as `k` and
   * U+017F as `s`.
   */
  searchLines(literal: Uint8Array, ignoreCase: boolean, access: IndexAccess): Promise<RowMatch>;
  /** A superset of the rows that have this metadata pair. */
  searchMetadata(name: string, value: string, access: IndexAccess): Promise<RowSet>;
  /**
   * A superset of the rows whose line has a `\uXXXX` escape of one of `A-Z a-z 0-9 _ . : -`. Only
   * there can a parsed value contain a run of those characters that the line does not.
   */
  escapedRows(access: IndexAccess): Promise<RowSet>;
}

/** Row r is at `baseMs + offsets[r]` Unix milliseconds, rounded up. */
export interface Timestamps {
  readonly baseMs: number;
  readonly offsets: Uint32Array;
}

/** One unsigned integer per row. */
export type Codes = Uint8Array | Uint16Array | Uint32Array;

/** The row has no value. */
export const ABSENT = 0;
/** The index does not know the row's value, or whether it has one. */
export const UNKNOWN = 1;
export const FIRST_VALUE = 2;

/**
 * A dictionary column. Code c >= FIRST_VALUE stands for `text[offsets[c], offsets[c + 1])`: the
 * label value as a query sees it, unescaped and cleaned, in valid UTF-8. Values may repeat.
 */
export interface Column {
  readonly codes: Codes;
  readonly text: Uint8Array;
  readonly offsets: Uint32Array;
}

/** Row r has the shape `shapes[codes[r]]`; undefined for a line that no shape describes exactly. */
export interface Shapes<Shape> {
  readonly codes: Codes;
  readonly shapes: readonly (Shape | undefined)[];
}

/**
 * What the `json` stage meets in a line, without the values. No shape describes a line with white
 * space before its brace, a repeated path, an error inside a nested object, or a number with other
 * characters than `0-9 + - . e E`.
 */
export interface JsonShape {
  /** By the first byte: `{`, `[`, `"`, none, or any other. Only an object has fields or an error. */
  readonly start: "object" | "array" | "string" | "empty" | "other";
  /** In line order, an object before its members. Arrays are not entered. */
  readonly fields: readonly JsonField[];
  /** The error details with which the stage fails after these fields, as on a truncated line. */
  readonly error: string | undefined;
}

export interface JsonField {
  /** Unescaped keys, outermost first. */
  readonly path: readonly string[];
  readonly type: "scalar" | "null" | "object" | "array";
  /** For `RowGroup.field`; -1 unless it is a scalar. */
  readonly column: number;
}

/**
 * What the `logfmt` stage meets in a line, without the values. No shape describes a line that has
 * `=` and also an invalid key or escape, a name twice, or a bare word that repeats a field's name.
 */
export interface LogfmtShape {
  /** Every `key=value` in line order, under its sanitized name. Values may be empty. */
  readonly fields: readonly { readonly name: string; readonly column: number }[];
  /** True if the line may also have bare words or syntax errors. */
  readonly isLoose: boolean;
}

/** A bitmap has row r in bit `r & 31` of word `r >> 5`. Bits past the last row mean nothing. */
export type RowSet = Int32Array | "all" | "none";

/** Every `certain` row matches, and every matching row is `possible`. One object if they are equal. */
export interface RowMatch {
  readonly possible: RowSet;
  readonly certain: RowSet;
}
