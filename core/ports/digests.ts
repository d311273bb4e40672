/** The hashes of a request to an object store. They are synchronous: a WebCrypto call costs more than the hash. */
export interface Digests {
  md5(bytes: Uint8Array): Uint8Array;
  sha256Hex(data: Uint8Array | string): string;
  hmacSha256(key: Uint8Array, text: string): Uint8Array;
}
