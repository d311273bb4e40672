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
  | { readonly kind: "outliers"; readonly baseline: AnalyzedRange | undefined }
  | { readonly kind: "cost"; readonly baseline?: undefined };

export type Analysis = Outliers | CostReport;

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
  /** Set if the value explains a spike of errors or warnings: the fraction of them that have it, in the sample. */
  readonly errorShares?: SideCounts;
}

export interface PatternOutlier extends SideCounts {
  /** `<_>` stands for what varies. Colour codes are left out. */
  readonly pattern: string;
  /** Selects the pattern's lines with `|~`. With `|>`, a wildcard would match any text. */
  readonly regex: string;
  /**
   * Set for a stack trace, which counts as one line: its innermost frame in the program's own code.
   * The pattern is then that of its exception.
   */
  readonly frame?: string;
  /** Set for a rare message that first appears around the selection's start. `lines` is exact. */
  readonly onset?: {
    readonly timeMs: number;
    readonly lines: number;
    readonly stream: Readonly<Record<string, string>>;
  };
}

/** Bytes are those of the lines' text, before compression. Each list begins with its largest item. */
export interface CostReport {
  readonly bytes: number;
  readonly lines: number;
  /** The part of the range in which the streams existed. */
  readonly coveredMs: number;
  readonly streamCount: number;
  readonly streams: readonly CostItem[];
  /** Their `bytes` are estimated from a uniform sample. */
  readonly patterns: readonly (CostItem & { readonly pattern: string })[];
  /** The estimated bytes of all other patterns. */
  readonly otherPatternBytes: number;
  readonly labels: readonly LabelCost[];
}

export interface CostItem {
  readonly selector: string;
  readonly bytes: number;
  readonly drop: DropStage;
}

export interface DropStage {
  /** The LogQL for the lines that the stage drops. */
  readonly query: string;
  /** An item of `pipeline_stages`, in YAML. */
  readonly stage: string;
  /** The exact size of those lines. */
  readonly bytes: number;
  /** The part of that with a stored level of error or worse. */
  readonly errorBytes: number;
}

/** Labels that divide the streams in the same way, such as a pod's name and its ID. */
export interface LabelCost {
  readonly names: readonly string[];
  readonly values: number;
  /** The number of streams that would remain without them. */
  readonly streamsWithout: number;
}

/** The totals of all recent runs of one query text by one user. */
export interface QueryCost {
  readonly query: string;
  readonly actor?: string | undefined;
  readonly runs: number;
  readonly totalMs: number;
  /** The text that was read. It is 0 for answers from the index, and for counts and analyses. */
  readonly bytes: number;
}
