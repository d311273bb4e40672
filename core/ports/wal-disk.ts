/**
 * The file system operations that the write-ahead log (WAL) needs. Paths are relative and
 * `/`-separated, such as "00000003" or "checkpoint.000002/00000000".
 */
export interface WalDisk {
  /**
   * Lists the names directly inside a folder ("" for the root), in any order. A missing folder is
   * empty.
   */
  list(folder: string): Promise<string[]>;

  /** Returns the size of a file in bytes, or 0 if it does not exist. */
  size(path: string): Promise<number>;

  /** Reads a range, truncated at the end of the file. The caller owns the bytes. */
  read(path: string, offset: number, size: number): Promise<Uint8Array>;

  /** The total and available bytes of the disk, or undefined if unknown. */
  space(): Promise<{ readonly total: number; readonly free: number } | undefined>;

  /** Opens a file for appending, creating it and its parent folders if necessary. */
  append(path: string, options?: AppendOptions): Promise<WalFile>;

  /** Renames a file or folder, replacing an empty target. It is durable once this resolves. */
  rename(source: string, target: string): Promise<void>;

  /** Removes a file, or a folder recursively. A missing path is ignored. */
  remove(path: string): Promise<void>;
}

export interface AppendOptions {
  /** A hint that `sync` will follow every `write`, so that the disk may do both in one operation. */
  readonly syncsEveryWrite?: boolean;
  /** A hint that the file need not survive a crash, so that creating it waits for no sync. */
  readonly isScratch?: boolean;
  /** A hint that each write has a few bytes, and so costs less than a trip to another thread. */
  readonly hasTinyWrites?: boolean;
}

export interface WalFile {
  /** Appends bytes; they survive a crash only after `sync`. The bytes may be reused once this resolves. */
  write(bytes: Uint8Array): Promise<void>;
  /** When this resolves, everything written before the call was made survives a crash. */
  sync(): Promise<void>;
  close(): Promise<void>;
}
