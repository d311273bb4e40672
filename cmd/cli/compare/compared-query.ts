/** A query that `lokits compare` found in a file. */
export interface ComparedQuery {
  /** The file and the panel, rule or line. */
  readonly source: string;
  /** It may still contain Grafana's time variables, which depend on the range. */
  readonly text: string;
  /** Why the query cannot be sent. */
  readonly skipReason?: string;
  readonly isInstant?: boolean;
  readonly stepMs?: number | undefined;
  readonly limit?: number | undefined;
  readonly tenant?: string | undefined;
  /** A rule's expression without its threshold, to compare if the rule fires on neither server. */
  readonly operand?: string | undefined;
}

/** In Unix milliseconds. */
export interface ComparedRange {
  readonly startMs: number;
  readonly endMs: number;
  /** One server has no earlier lines, so a metric query must not look back beyond the start. */
  readonly startsWithData?: boolean;
}
