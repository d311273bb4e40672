/**
 * A key-value store shared by a cluster: etcd or Consul. Both methods throw Unavailable if it is
 * unreachable.
 */
export interface KeyValueStore {
  /** A missing key has empty bytes and version 0. */
  get(key: string): Promise<VersionedValue>;
  /**
   * Compare-and-swap: writes the bytes if the key still has this version, and returns false
   * otherwise.
   */
  swap(key: string, value: VersionedValue): Promise<boolean>;
}

export interface VersionedValue {
  readonly bytes: Uint8Array;
  readonly version: bigint;
}
