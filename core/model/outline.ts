import type { FieldParser, Fields, PatternParser } from "./fields.ts";
import type { ValueColumn } from "./value-column.ts";

/** When the rows of a chunk are. */
export interface OutlineTimes {
  readonly rows: number;
  /** Of each moment, ascending: milliseconds since `startMs`. A time within a millisecond counts as its end. */
  readonly times: Uint32Array;
  /** Moment m has the rows from `firsts[m]` up to `firsts[m + 1]`. Undefined where few rows share one: each has its own then. */
  readonly firsts: Uint32Array | undefined;
  /** Unix milliseconds. */
  readonly startMs: number;
  /** The first and the last time exactly, Unix nanoseconds. */
  readonly minTime: bigint;
  readonly maxTime: bigint;
}

/** The lines of a chunk without their text: what is needed to count them, or their bytes. */
export interface Outline extends OutlineTimes {
  /** Where that was asked for: row r and all before it have `bytes[r + 1]` bytes of lines; `bytes[0]` is 0. */
  readonly bytes: Uint32Array | undefined;
  /** The structured metadata that was asked for. */
  readonly metadata: readonly ValueColumn[];
  /** To be told by whoever keeps so many bytes more, or fewer, for as long as the outline lives. */
  readonly grown: (bytes: number) => void;
  /** What the lines say, where that was asked for. */
  readonly fields?: Fields;
  /** Which lines have a word of words.ts, where that was asked for: those that have it have the column's value. */
  readonly words?: readonly ValueColumn[];
}

/** What somebody must know of lines besides their times. */
export interface OutlineNeed {
  /** Whether their sizes matter. */
  readonly bytes?: boolean;
  /** Names of structured metadata. */
  readonly metadata: ReadonlySet<string> | "all";
  readonly fields?: FieldsNeed;
  /** Of those of words.ts. */
  readonly words: ReadonlySet<string>;
}

/** The labels that somebody wants of a stage. */
export interface FieldsNeed {
  readonly parser: FieldParser | PatternParser;
  readonly names: ReadonlySet<string> | "all";
}
