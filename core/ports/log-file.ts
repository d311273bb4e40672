/** A readable log file: on disk, inside an archive, or a pipe. */

export interface LogFile {
  /** The display name: `app.log`, `logs.tgz/app.log`, `standard input`. */
  readonly name: string;
  /** Unix milliseconds of the last change. */
  readonly modifiedMs: number;
  /** The stored size in bytes, if known. */
  readonly size: number | undefined;
  /** The encoding that the user named. A byte order mark overrides it, and the default is UTF-8. */
  readonly encoding?: string | undefined;
  /** Reads from the start; a pipe can be opened only once. Rejects if the file is unreadable. */
  open(): Promise<ByteStream>;
  /** Reads from a byte offset. Present only if the file is seekable. */
  readonly openAt?: ((offset: number) => Promise<ByteStream>) | undefined;
}

/** The sequential content of a file, decompressed if necessary. */
export interface ByteStream {
  /**
   * Fills the start of `into`, which is not empty, and returns the number of bytes; 0 at the end.
   */
  read(into: Uint8Array): number | Promise<number>;
  /** Set at the end if the stream ended through an error, such as `unexpected end of file`. */
  readonly fault?: string | undefined;
  close(): void;
}
