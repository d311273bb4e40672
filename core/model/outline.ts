import type { FieldParser, Fields, PatternParser } from "./fields.ts";
import type { ValueColumn } from "./value-column.ts";

/** The lines of a chunk without their text: what is needed to count them, or their bytes. */
export interface Outline {
  /** Of each row, ascending: milliseconds since `startMs`. A moment within a millisecond counts as its end. */
  readonly times: Uint32Array;
  /** Unix milliseconds. */
  readonly startMs: number;
  /** The first and the last time exactly, Unix nanoseconds. */
  readonly minTime: bigint;
  readonly maxTime: bigint;
  /** Row r and all before it have `bytes[r + 1]` bytes of lines; `bytes[0]` is 0. */
  readonly bytes: Uint32Array;
  /** Structured metadata. */
  readonly metadata: readonly ValueColumn[];
  /** What the lines say, where that was asked for. */
  readonly fields?: Fields;
  /** Which lines have a word of words.ts, where that was asked for: those that have it have the column's value. */
  readonly words?: readonly ValueColumn[];
}

/** What somebody must know of lines besides their times and sizes. */
export interface OutlineNeed {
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
