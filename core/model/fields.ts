/** What the lines of a chunk say in their fields, where they are JSON or logfmt: the lines themselves need not be read. */
import type { ValueColumn } from "./value-column.ts";

export interface Fields {
  /** The stage that finds them. */
  readonly parser: FieldParser;
  /** By the names of their labels. */
  readonly columns: readonly ValueColumn[];
  /** Names that lines have and no column. */
  readonly missing: ReadonlySet<string>;
  /** Lines that are not what the others are, with their rows, which have nothing in the columns. */
  readonly odd: OddLines;
}

export type FieldParser = "json" | "logfmt";

/** As columns: a server holds many thousands, and each object makes the pauses of its collector longer. */
export interface OddLines {
  readonly rows: Uint32Array;
  readonly text: Uint8Array;
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
}

const NONE = new Uint32Array(0);

export const NO_ODD_LINES: OddLines = {
  rows: NONE,
  text: new Uint8Array(0),
  starts: NONE,
  ends: NONE,
};
