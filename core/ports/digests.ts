/**
 * The hash functions used to sign and checksum object store requests. They are synchronous, because
 * the overhead of a WebCrypto call exceeds the cost of the hash.
 */
export interface Digests {
  md5(bytes: Uint8Array): Uint8Array;
  sha256Hex(data: Uint8Array | string): string;
  hmacSha256(key: Uint8Array, text: string): Uint8Array;
}
