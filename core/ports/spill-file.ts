/** An immutable scratch file with data that has been moved ("spilled") out of memory. */
export interface SpillFile {
  /** Rejects with Unavailable unless the range is readable and has this CRC-32C, if one is given. */
  read(offset: number, size: number, checksum?: number): Promise<Uint8Array>;
  /** Describes damage that the caller has detected itself. */
  createDamageError(): Error;
}
