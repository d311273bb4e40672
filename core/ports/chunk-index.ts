/**
 * The query engine's interface to index segments: optional files that describe the lines of stored
 * chunks in columns, so that queries can avoid reading the chunks. The rows of many chunks form a
 * row group, and lines with the same field layout share a "shape". An ingester has row groups of
 * its recent lines too, and offers them through `MemorySpan.indexed`.
 *
 * Results never depend on the index for correctness. The engine reads the text of any chunk, row
 * group or row that the index cannot describe.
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

/** A "run": one or more consecutive rows of a row group, from one chunk and in time order. */
export interface IndexedRows {
  readonly group: RowGroup;
  readonly firstRow: number;
  readonly rows: number;
  /** The first and last timestamp, in Unix nanoseconds. Those of an ingester's run may be wider. */
  readonly minTime: bigint;
  readonly maxTime: bigint;
  /** Set if a scan needs all of these rows, and no other span has any of them. */
  readonly isWhole?: boolean;
}

/**
 * The position of a chunk's rows in a row group. They are consecutive and in stored order. A chunk
 * is not indexed if it is empty or its timestamps do not ascend in that order.
 */
export interface IndexedChunk extends IndexedRows {
  readonly blocks: number;
  /** The number of rows in each of the chunk's blocks. */
  readonly blockRows: ArrayLike<number>;
  digests(access: IndexAccess): Promise<Digests>;
}

/**
 * Columns over the rows of many chunks and streams. Results are shared and must not be modified.
 * Reads that start in the same tick are coalesced, across the groups of a segment. Methods reject
 * with Corrupt when a section is damaged or gone, and with the store's error when that fails.
 */
export interface RowGroup {
  readonly rows: number;
  /** A stored group's position among those of its segment, which all processes number alike. */
  readonly place?:
    | { readonly segment: number; readonly index: number; readonly count: number }
    | undefined;
  timestamps(access: IndexAccess): Promise<Timestamps>;
  /** Returns the length of each line in bytes. */
  lengths(access: IndexAccess): Promise<Codes>;
  /** Every structured metadata name in the group, normalized; undefined if there are too many to list. */
  metadataNames(access: IndexAccess): Promise<readonly string[] | undefined>;
  /**
   * Returns the column of a metadata name, or undefined if no row has it. A row that has it twice
   * gets the code UNKNOWN.
   */
  metadata(name: string, access: IndexAccess): Promise<Column | undefined>;
  jsonShapes(access: IndexAccess): Promise<Shapes<JsonShape>>;
  logfmtShapes(access: IndexAccess): Promise<Shapes<LogfmtShape>>;
  /** The column that a shape refers to. Defined only for rows whose shape has the field. */
  field(column: number, access: IndexAccess): Promise<Column>;
  /**
   * Finds the rows whose line contains a non-empty literal. With `ignoreCase`, the literal must be
   * lower-case ASCII; `certain` then folds only ASCII letters, while `possible` also accepts U+212A
   * for `k` and U+017F for `s`.
   */
  searchLines(literal: Uint8Array, ignoreCase: boolean, access: IndexAccess): Promise<RowMatch>;
  /** A superset of the rows that have this metadata pair. */
  searchMetadata(name: string, value: string, access: IndexAccess): Promise<RowSet>;
  /**
   * Returns a superset of the rows whose line has a `\uXXXX` escape for one of `A-Z a-z 0-9 _ . :
   * -`. A text search can miss parsed values in those rows: `"\u0061bc"` parses to `abc`, which is
   * not in the line.
   */
  escapedRows(access: IndexAccess): Promise<RowSet>;
}

/** The part of a row group that a predicate is evaluated on. */
export type RowSearch = Pick<
  RowGroup,
  "rows" | "searchLines" | "searchMetadata" | "metadataNames" | "metadata" | "escapedRows"
>;

/** Row r is at `baseMs + offsets[r]` Unix milliseconds, rounded up. */
export interface Timestamps {
  readonly baseMs: number;
  readonly offsets: Uint32Array;
}

/** One unsigned integer per row. */
export type Codes = Uint8Array | Uint16Array | Uint32Array;

/** The column code for a row that has no value. */
export const ABSENT = 0;
/** The column code for a row whose value, if it has one, is not in the index. */
export const UNKNOWN = 1;
/** The lowest column code that stands for a value. Codes 0 and 1 are reserved above. */
export const FIRST_VALUE = 2;

/** The codes of a range of rows. Every other row has the code ABSENT. */
export interface RowCodes {
  readonly codes: Codes;
  /** The row of `codes[0]`; 0 by default. Only the columns of parsed fields omit rows. */
  readonly firstRow?: number;
}

export function readCode({ codes, firstRow = 0 }: RowCodes, row: number): number {
  return codeAt(codes, row - firstRow);
}

/** Like `readCode`, for loops that subtract `firstRow` themselves. */
export function codeAt(codes: Codes, index: number): number {
  return index >= 0 && index < codes.length ? codes[index]! : ABSENT;
}

/**
 * A dictionary column. Code c >= FIRST_VALUE stands for `text[offsets[c], offsets[c + 1])`: the
 * label value as a query sees it, unescaped and cleaned, in valid UTF-8. Values may repeat.
 */
export interface Column extends RowCodes {
  readonly text: Uint8Array;
  readonly offsets: Uint32Array;
  /** True if every row with the code UNKNOWN has exactly one value, and that value is not empty. */
  readonly hasExactPresence?: boolean;
}

/** Row r has the shape `shapes[codes[r]]`; undefined for a line that no shape describes exactly. */
export interface Shapes<Shape> {
  readonly codes: Codes;
  readonly shapes: readonly (Shape | undefined)[];
  /** The field columns in which some value is empty. Older segments do not record this. */
  readonly columnsWithEmptyValues?: readonly number[] | undefined;
}

/**
 * The field layout of a line as the `json` stage parses it, without the values. A line has no shape
 * if it has whitespace before its opening brace, a repeated path, an error inside a nested object,
 * or a number with characters other than `0-9 + - . e E`.
 */
export interface JsonShape<Key = string> {
  /** The kind of line, judged by its first byte. Only an object has fields or an error. */
  readonly start: "object" | "array" | "string" | "empty" | "other";
  /**
   * The fields in line order, with each object before its members. Array elements are not listed.
   */
  readonly fields: readonly JsonField<Key>[];
  /** The error details with which the stage fails after these fields, as on a truncated line. */
  readonly error: string | undefined;
  /** Set if the lines have these fields in any order. */
  readonly isUnordered?: boolean;
}

export interface JsonField<Key = string> {
  /** Unescaped keys, outermost first. */
  readonly path: readonly Key[];
  readonly type: "scalar" | "null" | "object" | "array";
  /**
   * The column to pass to `RowGroup.field`, or -1. A scalar has one. An array may have one,
   * whose values are its bytes as they stand in the line.
   */
  readonly column: number;
}

/**
 * The field layout of a line as the `logfmt` stage parses it, without the values. A line that
 * contains `=` has no shape if it also has an invalid key or escape, a repeated name, or a bare
 * word that repeats a field's name.
 */
export interface LogfmtShape {
  /** Every `key=value` in line order, under its sanitized name. Values may be empty. */
  readonly fields: readonly { readonly name: string; readonly column: number }[];
  /** True if the line may also have bare words or syntax errors. */
  readonly isLoose: boolean;
  /** Set if the lines have these fields in any order. */
  readonly isUnordered?: boolean;
}

/**
 * A set of rows. In a bitmap, row r is bit `r & 31` of word `r >> 5`, and bits past the last row
 * are unspecified.
 */
export type RowSet = Int32Array | "all" | "none";

/**
 * The result of an inexact search: every `certain` row matches, and every matching row is
 * `possible`. If the two sets are equal, they are the same object.
 */
export interface RowMatch {
  readonly possible: RowSet;
  readonly certain: RowSet;
}
