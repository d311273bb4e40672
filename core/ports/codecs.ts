/**
 * The compression port. Each runtime has its own fast codecs, and core/lib/compress has portable
 * fallbacks. Only compression may be asynchronous.
 */

/** The byte that identifies each compression format in a chunk's header. */
export const ENCODINGS = {
  none: 0,
  gzip: 1,
  "lz4-64k": 3,
  snappy: 4,
  "lz4-256k": 5,
  "lz4-1M": 6,
  lz4: 7,
  flate: 8,
  zstd: 9,
} as const;

export type EncodingName = keyof typeof ENCODINGS;
export type Encoding = (typeof ENCODINGS)[EncodingName];

export interface Codecs {
  /**
   * Compresses a buffer as one stream. As in Loki, empty input gives no bytes for none, snappy and
   * zstd, and an empty frame for gzip, flate and lz4. For `none` the result may share memory with
   * the input. `hard` is a hint to use a high level: the result may be an eighth smaller and take
   * ten times as long.
   */
  compress(
    encoding: Encoding,
    bytes: Uint8Array,
    options?: { readonly hard?: boolean },
  ): Uint8Array | Promise<Uint8Array>;

  /** Throws Corrupt on damaged input, and before allocating output beyond `maxBytes` bytes. */
  decompress(
    encoding: Encoding,
    bytes: Uint8Array,
    options: { maxBytes: number; sizeHint?: number },
  ): Uint8Array;

  /**
   * Builds one gzip member incrementally, holding only the current input and the output in memory.
   */
  gzip(): StreamingCompressor;
}

export interface StreamingCompressor {
  /** The caller may reuse the bytes once this resolves. */
  write(bytes: Uint8Array): Promise<void>;
  /** Returns output that is ready, so that it need not be held until the end. */
  drain?(): Uint8Array;
  /** Returns the compressed output that has not been drained. No write may follow. */
  finish(): Promise<Uint8Array>;
}
