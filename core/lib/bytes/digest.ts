/** Cryptographic hashes. A string is hashed as UTF-8. */
import { createHash, createHmac, timingSafeEqual } from "node:crypto";

type Data = Uint8Array | string;

export function sha256(data: Data): Uint8Array<ArrayBuffer> {
  return new Uint8Array(createHash("sha256").update(data).digest());
}

export function sha256Hex(data: Data): string {
  return createHash("sha256").update(data).digest("hex");
}

export function md5(data: Data): Uint8Array<ArrayBuffer> {
  return new Uint8Array(createHash("md5").update(data).digest());
}

export function hmacSha256(key: Data, data: Data): Uint8Array<ArrayBuffer> {
  return new Uint8Array(createHmac("sha256", key).update(data).digest());
}

/** Compares in constant time. */
export function equalDigests(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && timingSafeEqual(left, right);
}
