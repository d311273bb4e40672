/**
 * The object storage port: S3, a local folder, or memory. Keys are `/`-separated paths without a
 * leading slash, such as `fake/c3a8d9abf646ef12/18bcfe56800:18bcfe56be8:bfe03d54`.
 */
export interface ObjectStore {
  /**
   * Reads an object or a range of it; undefined if it does not exist. A range is truncated at the
   * end of the object. The caller owns the bytes. Throws Unavailable if the store does not respond.
   */
  get(key: string, options?: GetOptions): Promise<Uint8Array | undefined>;

  /**
   * Writes an object atomically and durably: once this resolves a crash does not lose it, and a
   * failure never leaves a partial object. With `ifAbsent`, an existing object is kept and the
   * result is false. The store neither modifies nor retains `bytes`.
   */
  put(key: string, bytes: ObjectBytes, options?: PutOptions): Promise<boolean>;

  /**
   * The objects whose key starts with `prefix`, in key order.
   * `list("index/")` -> { key: "index/index_19658/a.tsdb.gz", size: 1067 }, …
   */
  list(prefix: string, options?: ListOptions): AsyncIterable<ObjectInfo>;

  /**
   * The names directly below a prefix that ends in "/" (or is ""), folders apart from objects.
   * `folders("index/")` -> { folders: ["index_19658"], objects: [] }
   */
  folders(prefix: string, options?: CallOptions): Promise<Folders>;

  /** Removes an object. A missing object is ignored. */
  delete(key: string, options?: CallOptions): Promise<void>;
}

/** The content of a new object: a Uint8Array, or for a large object, bytes on the local disk. */
export interface ObjectBytes {
  readonly length: number;
  /** The range is truncated at the end of the bytes. */
  subarray(start: number, end: number): Uint8Array;
}

const PIECE_BYTES = 1 << 20;

export function readWhole(bytes: ObjectBytes): Uint8Array {
  return bytes instanceof Uint8Array ? bytes : bytes.subarray(0, bytes.length);
}

export function* readPieces(bytes: ObjectBytes): Generator<Uint8Array> {
  for (let start = 0; start < bytes.length; start += PIECE_BYTES)
    yield bytes.subarray(start, start + PIECE_BYTES);
}

export interface Folders {
  readonly folders: string[];
  readonly objects: ObjectInfo[];
}

/**
 * Every operation rejects with the signal's reason as soon as it aborts, even if the store hangs.
 * The outcome of an aborted write is unknown.
 */
export interface CallOptions {
  readonly signal?: AbortSignal;
  /** Fail fast: reject with StoreUnreachable as soon as the store is known to be down. */
  readonly failFast?: boolean;
}

export interface ObjectInfo {
  readonly key: string;
  /** The object's size in bytes. */
  readonly size: number;
  /** Unix milliseconds of the last write, where the store knows it. */
  readonly modifiedMs?: number;
}

export interface GetOptions extends CallOptions {
  readonly range?: { readonly offset: number; readonly size: number };
  /**
   * Set if something else, such as an index, names this object, so that it should exist. A miss is
   * then retried, in case the store is eventually consistent.
   */
  readonly named?: boolean;
  /** Requests the bytes in shared memory, for a worker thread, if that needs no extra copy. */
  readonly shared?: boolean;
}

export interface PutOptions extends CallOptions {
  readonly ifAbsent?: boolean;
}

export interface ListOptions extends CallOptions {
  /** Only keys after this one. */
  readonly startAfter?: string;
}

/** Measures the disk that holds a store, in bytes. Returns undefined if its size is unknown. */
export type MeasureDisk = () => Promise<{ total: number; free: number } | undefined>;
