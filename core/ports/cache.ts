/**
 * A byte cache, in this process or in memcached. Entries may vanish at any time. It never throws:
 * an unavailable cache behaves as an empty one.
 */
export interface Cache {
  /** Returns the values in the order of the keys, undefined for a miss. Do not modify the bytes. */
  get(keys: readonly string[]): Promise<readonly (Uint8Array | undefined)[]>;
  /**
   * Resolves once the value has been sent, which does not guarantee that it was stored. The value
   * is copied before the first await.
   */
  put(key: string, value: Uint8Array): Promise<void>;
}
