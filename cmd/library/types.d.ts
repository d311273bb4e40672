/**
 * The public API of the `lokits` package. It is stable across all 0.x and 1.x releases; more may be
 * added.
 */

/**
 * Opens a bucket written by Loki or lokits. `address` is a path or a URL:
 * `s3://logs?region=eu-central-1`, `gs://…`, `azure://…` or `file:///srv/loki`.
 */
export declare function openBucket(address: string, options?: BucketOptions): Promise<Logs>;

/**
 * Opens log files, folders and globs, including compressed and rotated files. Each query resolves
 * them again.
 */
export declare function openFiles(
  patterns: string | readonly string[],
  options?: FileOptions,
): Logs;

/** Creates a client for a lokits or Loki server. No request is sent before the first query. */
export declare function openServer(url: string, options?: ServerOptions): Logs;

export interface Logs {
  /**
   * Streams the lines of a log query; leaving the loop cancels it. For files, the query may be
   * plain text. Throws the errors of `lokits query` if the query or an option is invalid, or
   * nothing can be read.
   */
  lines(query: string, options?: LinesOptions): AsyncIterableIterator<Line>;
  /**
   * Runs a metric query, such as `sum by (app) (rate({env="prod"}[5m]))`, and returns its series.
   */
  series(query: string, options?: SeriesOptions): Promise<Series[]>;
}

export interface Line {
  /** The line's timestamp, truncated to milliseconds. */
  readonly time: Date;
  /** The exact timestamp in Unix nanoseconds. */
  readonly timeNs: bigint;
  /** Stream labels, structured metadata and parsed labels. */
  readonly labels: Readonly<Record<string, string>>;
  readonly line: string;
}

export interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly points: readonly { readonly time: Date; readonly value: number }[];
}

/** A Date, or what `lokits query --from` takes: `2h ago`, `yesterday`, `14:00`, RFC 3339, a Unix timestamp. */
export type Time = Date | string;

export interface WindowOptions {
  readonly from?: Time;
  /** The end of the time range, exclusive. */
  readonly to?: Time;
  /**
   * An alternative to `from`: how far to look back from `to`, such as `1h30m`. The default for a
   * server is one hour.
   */
  readonly since?: string;
}

export interface LinesOptions extends WindowOptions {
  /** The maximum number of lines. There is no limit by default. */
  readonly limit?: number;
  /** `forward` by default: oldest first. */
  readonly direction?: "forward" | "backward";
}

export interface SeriesOptions extends WindowOptions {
  /** The interval between points, such as `5m`; by default 1/250 of the time range. */
  readonly step?: string;
  /** Evaluates an instant query at this time. */
  readonly at?: Time;
}

export interface CommonOptions {
  /**
   * An incomplete result is an error, for example if an object is damaged. With `false`, the
   * readable part is returned, and the cause goes to `onWarning`.
   */
  readonly strict?: boolean;
  /** Receives the warnings of a result. By default they go to stderr. */
  readonly onWarning?: (text: string) => void;
}

export interface BucketOptions extends CommonOptions {
  /** Required if the bucket has several tenants. */
  readonly tenant?: string;
  /**
   * Loki's configuration file, for the schema. Without it the schema is detected from the bucket.
   */
  readonly configFile?: string;
}

export interface FileOptions extends CommonOptions {
  /** Labels to attach to every line, in addition to `filename`. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Timestamp format, if it is not detected: `2006-01-02 15:04:05`, `%d.%m.%y %H:%M`, `UnixMs`. */
  readonly timeFormat?: string;
  /** Joins stack traces to the preceding line. */
  readonly multiline?: boolean;
  /** Reads exports, such as JSON arrays and CSV, as plain lines. */
  readonly plain?: boolean;
  /** The encoding of files without a byte order mark, such as `windows-1252`. The default is UTF-8. */
  readonly encoding?: string;
}

export interface ServerOptions extends CommonOptions {
  /** The tenant ID, sent in the `X-Scope-OrgID` header. */
  readonly tenant?: string;
  readonly username?: string;
  readonly password?: string;
  readonly bearerToken?: string;
  readonly headers?: Readonly<Record<string, string>>;
}
