/** Requests for exact counts over all lines of a log query, and their results. */

/** Counts the lines with `start <= time < end`, in Unix nanoseconds. */
export type CountRequest = CountKind & {
  readonly query: string;
  readonly start: bigint;
  readonly end: bigint;
};

/** Each kind is named after its route. */
export type CountKind =
  | { readonly kind: "top_values"; readonly field: string; readonly limit: number }
  | { readonly kind: "field_counts" }
  /** By step, by level, and by the value of a label unless `by` is "". */
  | { readonly kind: "line_counts"; readonly by: string; readonly stepMs: number };

export type Counts = TopValues | FieldCounts | LineCounts;

export interface TopValues {
  /** Lines that have the field. */
  readonly lines: number;
  readonly distinct: number;
  readonly values: readonly { readonly value: string; readonly lines: number }[];
}

export interface FieldCounts {
  readonly lines: number;
  readonly truncated: boolean;
  /** The most frequent first. */
  readonly fields: readonly FieldCount[];
}

export interface FieldCount {
  readonly name: string;
  readonly sources: readonly FieldSource[];
  readonly lines: number;
}

export type FieldSource = "stream" | "metadata" | "parsed";

export interface LineCounts {
  /** False if the level of any line had to be detected. */
  readonly storedLevels: boolean;
  readonly series: readonly CountSeries[];
}

export interface CountSeries {
  readonly value: string;
  readonly level: string;
  /** The start of a step in Unix milliseconds, and its lines. */
  readonly counts: readonly (readonly [number, number])[];
}
