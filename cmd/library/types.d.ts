/** What `import … from "lokits"` offers. It holds for every 0.x and 1.x release; more may be added. */

/** Opens a bucket of Loki's or lokits's: `s3://logs?region=eu-central-1`, `gs://…`, `azure://…`, `file:///srv/loki` or a path. */
export declare function openBucket(address: string, options?: BucketOptions): Promise<Logs>;

/** Log files, folders and globs, packed and rotated ones too; each query looks for them anew. */
export declare function openFiles(
  patterns: string | readonly string[],
  options?: FileOptions,
): Logs;

/** A server that speaks Loki's API. Nothing is sent before the first query. */
export declare function openServer(url: string, options?: ServerOptions): Logs;

export interface Logs {
  /**
   * The lines of a query, one after the other as they are found; who leaves the loop ends the search. Of files a few words are a query
   * as well. Throws an Error in the words of `lokits query` when the query or an option makes no sense, or nothing can be read.
   */
  lines(query: string, options?: LinesOptions): AsyncIterableIterator<Line>;
  /** The series of a metric query, such as `sum by (app) (rate({env="prod"}[5m]))`. */
  series(query: string, options?: SeriesOptions): Promise<Series[]>;
}

export interface Line {
  /** To the millisecond. */
  readonly time: Date;
  /** The same in Unix nanoseconds. */
  readonly timeNs: bigint;
  /** Of the stream, of structured metadata and of what the query parsed. */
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
  /** Exclusive. */
  readonly to?: Time;
  /** Instead of `from`: how far to look back from `to`, such as `1h30m`. A server is asked for the last hour unless this says otherwise. */
  readonly since?: string;
}

export interface LinesOptions extends WindowOptions {
  /** All by default. */
  readonly limit?: number;
  /** `forward` by default: oldest first. */
  readonly direction?: "forward" | "backward";
}

export interface SeriesOptions extends WindowOptions {
  /** Distance of points, such as `5m`; by default a 250th of the time. */
  readonly step?: string;
  /** Asks for one point of each series at this time. */
  readonly at?: Time;
}

export interface CommonOptions {
  /** Told of what an answer had to do without, such as a damaged object. Otherwise it goes to stderr. */
  readonly onWarning?: (text: string) => void;
}

export interface BucketOptions extends CommonOptions {
  /** Needed where the bucket has several. */
  readonly tenant?: string;
  /** Loki's configuration file, for the schema; without it the bucket is looked at. */
  readonly configFile?: string;
}

export interface FileOptions extends CommonOptions {
  /** Labels beside `filename`. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Timestamp format, if it is not detected: `2006-01-02 15:04:05`, `%d.%m.%y %H:%M`, `UnixMs`. */
  readonly timeFormat?: string;
  /** A stack trace is one line with the line that it belongs to. */
  readonly multiline?: boolean;
}

export interface ServerOptions extends CommonOptions {
  /** `X-Scope-OrgID`. */
  readonly tenant?: string;
  readonly username?: string;
  readonly password?: string;
  readonly bearerToken?: string;
  readonly headers?: Readonly<Record<string, string>>;
}
