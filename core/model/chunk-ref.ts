/** The index entry of a stored chunk. */
export interface ChunkRef {
  /** First entry, Unix milliseconds, rounded down. */
  readonly fromMs: number;
  /** Last entry, Unix milliseconds, rounded up; inclusive. */
  readonly throughMs: number;
  /** CRC-32C of the whole stored object; part of its key. */
  readonly checksum: number;
  /** Uncompressed size in KiB, rounded half away from zero. */
  readonly kb: number;
  /** 0 if unknown, as is `kb`. The BoltDB index stores neither. */
  readonly entries: number;
}
