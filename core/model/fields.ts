/** What the lines of a chunk say in their fields, where they are JSON or logfmt or have a layout: the lines themselves need not be read. */
import type { Layout } from "./layout.ts";
import type { ValueColumn } from "./value-column.ts";

export interface Fields {
  /** How lines have them. */
  readonly form: FieldParser | Layout;
  /** Those that were asked for, by the names of their labels or of their slots. */
  readonly columns: readonly ValueColumn[];
  /** Lines that are not what the others are, with their rows, which have nothing in the columns. */
  readonly odd: OddLines;
}

/** A stage that finds fields by their names. */
export type FieldParser = "json" | "logfmt";

/** A stage that finds them by what stands between them. */
export interface PatternParser {
  readonly pattern: string;
}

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
