/** The index entry of a stored chunk. */
export interface ChunkRef {
  /** The time of the first entry in Unix milliseconds, rounded down. */
  readonly fromMs: number;
  /** The time of the last entry in Unix milliseconds, rounded up. The bound is inclusive. */
  readonly throughMs: number;
  /** CRC-32C of the whole stored object; part of its key. */
  readonly checksum: number;
  /** Uncompressed size in KiB, rounded half away from zero. */
  readonly kb: number;
  /**
   * The number of entries. This and `kb` are 0 if unknown, since the BoltDB index stores neither.
   */
  readonly entries: number;
}
