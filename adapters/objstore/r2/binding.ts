/** The subset of Cloudflare's R2 binding API that the store uses. */
export interface R2Bucket {
  head(key: string): Promise<R2Object | null>;
  get(
    key: string,
    options?: { range?: { offset: number; length: number } },
  ): Promise<(R2Object & { arrayBuffer(): Promise<ArrayBuffer> }) | null>;
  /** Null when `onlyIf` does not hold. */
  put(key: string, value: Uint8Array, options?: { onlyIf?: Headers }): Promise<R2Object | null>;
  list(options: {
    prefix?: string;
    delimiter?: string;
    startAfter?: string;
    cursor?: string;
  }): Promise<R2Page>;
  delete(key: string): Promise<void>;
}

export interface R2Object {
  readonly key: string;
  readonly size: number;
  readonly uploaded: Date;
}

export interface R2Page {
  readonly objects: readonly R2Object[];
  readonly delimitedPrefixes: readonly string[];
  readonly truncated: boolean;
  readonly cursor?: string;
}
