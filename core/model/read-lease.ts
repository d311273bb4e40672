/**
 * A lease keeps pooled buffers from being reused while a reader, such as a query, needs them. The
 * reader must not touch the buffers after the lease ends.
 */
export interface ReadLease {
  /**
   * Pins the buffer until the lease ends. Returns false if it cannot be pinned, in which case its
   * owner must never reuse it.
   */
  add(bytes: Uint8Array): boolean;
}
