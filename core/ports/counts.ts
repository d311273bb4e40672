/**
 * The requests and results of the counting routes, which summarize all lines of a log query: the
 * most frequent values of a field, the fields that occur, and the lines per time step.
 */

/** Counts the lines with `start <= time < end`, in Unix nanoseconds. */
export type CountRequest = CountKind & {
  readonly query: string;
  readonly start: bigint;
  readonly end: bigint;
};

/** What to count. Each kind is named after its HTTP endpoint. */
export type CountKind =
  | { readonly kind: "top_values"; readonly field: string; readonly limit: number }
  | { readonly kind: "field_counts" }
  /** Counts lines per time step and level, and per value of the label `by` unless that is "". */
  | { readonly kind: "line_counts"; readonly by: string; readonly stepMs: number };

export type Counts = TopValues | FieldCounts | LineCounts;

export interface TopValues {
  /** The number of lines that have the field. */
  readonly lines: number;
  /** The number of distinct values of the field. */
  readonly distinct: number;
  /**
   * Set if the values did not fit in memory. `distinct` is then an estimate, and a value may have up
   * to `maxError` more lines than were counted.
   */
  readonly approximate?: true;
  readonly maxError?: number;
  readonly values: readonly ValueCount[];
}

export interface ValueCount {
  readonly value: string;
  readonly lines: number;
}

export interface FieldCounts {
  readonly lines: number;
  /** Whether some fields were left out because there are too many. */
  readonly truncated: boolean;
  /** The fields, most frequent first. */
  readonly fields: readonly FieldCount[];
}

export interface FieldCount {
  readonly name: string;
  readonly sources: readonly FieldSource[];
  readonly lines: number;
}

export const FIELD_SOURCES = ["stream", "metadata", "parsed"] as const;
export type FieldSource = (typeof FIELD_SOURCES)[number];

export interface LineCounts {
  /** True if every line had a stored level, so that none had to be detected from the text. */
  readonly storedLevels: boolean;
  readonly series: readonly CountSeries[];
}

export interface CountSeries {
  /** The value of the request's `by` label. */
  readonly value: string;
  readonly level: string;
  /** Pairs of a step's start in Unix milliseconds and its number of lines. */
  readonly counts: readonly (readonly [number, number])[];
}
