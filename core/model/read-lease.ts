/**
 * A reader's lease on pooled buffers. It must not use them after the lease ends, when they may be
 * reused.
 */
export interface ReadLease {
  /**
   * Pins the buffer until the lease ends. If this returns false, the owner must not reuse the
   * buffer.
   */
  add(bytes: Uint8Array): boolean;
}
