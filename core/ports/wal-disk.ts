/**
 * The disk under a WAL: few files, appended to and synced. Paths are relative, `/`-separated:
 * "00000003", "checkpoint.000002/00000000".
 */
export interface WalDisk {
  /** Names directly inside a folder ("" is the root), any order; none when there is no such folder. */
  list(folder: string): Promise<string[]>;

  /** Bytes of a file, 0 when there is none. */
  size(path: string): Promise<number>;

  /** Reads a range, truncated at the end of the file. The caller owns the bytes. */
  read(path: string, offset: number, size: number): Promise<Uint8Array>;

  /** The total and available bytes of the disk, or undefined if unknown. */
  space(): Promise<{ readonly total: number; readonly free: number } | undefined>;

  /** Opens a file for appending, making it and its folders when absent. */
  append(path: string): Promise<WalFile>;

  /** Renames a file or folder, replacing an empty target. It is durable once this resolves. */
  rename(source: string, target: string): Promise<void>;

  /** Removes a file, or a folder recursively. A missing path is ignored. */
  remove(path: string): Promise<void>;
}

export interface WalFile {
  /** Appends bytes; they survive a crash only after `sync`. The bytes may be reused once this resolves. */
  write(bytes: Uint8Array): Promise<void>;
  /** When this resolves, everything written before the call was made survives a crash. */
  sync(): Promise<void>;
  close(): Promise<void>;
}
