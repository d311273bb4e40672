/** The requests and results of the routes that analyze all lines of a log query. */

/** Covers `start <= time < end`, in Unix nanoseconds. */
export interface AnalyzedRange {
  readonly start: bigint;
  readonly end: bigint;
}

export type AnalysisRequest = AnalysisKind & AnalyzedRange & { readonly query: string };

/** Each kind is named after its HTTP endpoint. */
export type AnalysisKind =
  /**
   * Compares the range with the part of `baseline` outside it. Without a baseline, it compares the
   * lines that pass the query's filters with those that do not.
   */
  { readonly kind: "outliers"; readonly baseline: AnalyzedRange | undefined };

export type Analysis = Outliers;

/** Numbers of lines on the two sides of a comparison. */
export interface SideCounts {
  readonly lines: number;
  readonly baselineLines: number;
}

export interface Outliers extends SideCounts {
  /** The values that explain most come first. Their counts are exact. */
  readonly fields: readonly FieldOutlier[];
  /** The size of the uniform sample. */
  readonly sample: SideCounts;
  /** Their counts are those in the sample. */
  readonly patterns: readonly PatternOutlier[];
}

export interface FieldValue {
  readonly name: string;
  readonly value: string;
  readonly isStreamLabel: boolean;
}

export interface FieldOutlier extends FieldValue, SideCounts {
  /** Other values that occur in nearly the same lines. */
  readonly correlated: readonly FieldValue[];
}

export interface PatternOutlier extends SideCounts {
  /** In the syntax of the `|>` filter. */
  readonly pattern: string;
}
