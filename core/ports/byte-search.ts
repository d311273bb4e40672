/** Substring search in bytes, the inner loop of a line filter. */
export interface ByteSearch {
  /** Offset of the first `needle` at or after `from`, or -1. An empty needle is found at `from`. */
  indexOf(text: Uint8Array, needle: Uint8Array, from: number): number;
  /** Decodes each byte as the character with that code. */
  readonly latin1: (bytes: Uint8Array) => string;
}
