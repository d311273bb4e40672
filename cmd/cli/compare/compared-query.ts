/** A query that `lokits compare` found in a file or in Grafana. */
export interface ComparedQuery {
  /** The file and the panel, rule or line. */
  readonly source: string;
  /** It may still contain Grafana's variables, which depend on the range. */
  readonly text: string;
  /** Undefined for a file that gave no query. */
  readonly owner?: Owner;
  /** The variables in scope. A later one hides an earlier one of its name. */
  readonly variables?: readonly Variable[];
  /** Why the query cannot be sent. */
  readonly skipReason?: string;
  /** Why Grafana failed to return the source. */
  readonly failure?: string;
  /** It belongs to another kind of data source, so the summary's shares leave it out. */
  readonly isForeign?: boolean;
  readonly isInstant?: boolean;
  readonly stepMs?: number | undefined;
  readonly limit?: number | undefined;
  readonly tenant?: string | undefined;
}

/** The queries of one panel or rule share this object. Annotations count as panels. */
export interface Owner {
  readonly kind: "panel" | "rule" | "logged query";
  readonly file: string;
}

/** A dashboard variable, in Grafana's classic JSON model. */
export interface Variable {
  readonly name: string;
  readonly type?: string;
  /** A switch in schema v2 has a plain string. */
  readonly current?: { readonly value?: string | readonly string[] } | string | null;
  readonly options?: readonly { readonly value: string }[];
  readonly query?: string | VariableQuery | null;
  readonly regex?: string | null;
  readonly multi?: boolean;
  readonly includeAll?: boolean;
  readonly allValue?: string | null;
}

export interface VariableQuery {
  /** 0 asks for the names of labels, and 1 for the values of `label`. */
  readonly type?: number | string;
  readonly label?: string | undefined;
  readonly stream?: string | undefined;
  readonly query?: string;
  /** Schema v2 nests the query. */
  readonly spec?: VariableQuery;
  readonly __legacyStringValue?: string;
}

/** In Unix milliseconds. */
export interface ComparedRange {
  readonly startMs: number;
  readonly endMs: number;
  /** One server has no earlier lines, so a metric query must not look back beyond the start. */
  readonly startsWithData?: boolean;
}
