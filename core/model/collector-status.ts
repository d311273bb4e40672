/** The response of the `sources` route: what `serve --collect` reads. Times are in RFC 3339. */

export interface CollectorStatus {
  readonly sources: readonly SourceStatus[];
  /** The last failure to queue or store collected lines. */
  readonly last_error?: PastError | undefined;
}

export interface SourceStatus {
  readonly name: string;
  readonly state: "collecting" | "importing" | "failing";
  /** The lines read since the server started. */
  readonly lines: number;
  readonly last_line_time?: string | undefined;
  readonly last_error?: PastError | undefined;
  /** The containers or files, failing ones first. The list may be shorter than `target_count`. */
  readonly targets: readonly CollectedTarget[];
  readonly target_count: number;
}

export interface CollectedTarget {
  readonly name: string;
  /** How far it has been read, or why it cannot be. */
  readonly detail: string;
  readonly failing: boolean;
}

export interface PastError {
  readonly time: string;
  readonly message: string;
}
