/**
 * The hash and encoding functions of Sprig (Go's template function library), and Promtail's salted
 * hashes, `Hash` and `Sha2Hash`.
 */
import { createHash } from "node:crypto";
// The edge worker's node:crypto has no SHA-3.
import { sha3_256 } from "@noble/hashes/sha3.js";
import { rawBytes, rawText } from "../../bytes/raw-text.ts";
import { decodeBase64 } from "../base64.ts";
import { byteSize } from "../byte-text.ts";
import { define, type FunctionTable } from "../functions.ts";

export const SPRIG_ENCODING: FunctionTable = {
  // Unlike that of LogQL, it requires the padding.
  b64dec: define(["string"], ([text]) => decodeBase64(text)),
  Hash: define(["string", "string"], ([salt, text]) => sha3_256(rawBytes(salt + text)).toHex()),
  Sha2Hash: define(["string", "string"], ([salt, text]) => hash("sha256", salt + text)),
  sha1sum: define(["string"], ([text]) => hash("sha1", text)),
  sha256sum: define(["string"], ([text]) => hash("sha256", text)),
  sha512sum: define(["string"], ([text]) => hash("sha512", text)),
  adler32sum: define(["string"], ([text]) => `${adler32(rawBytes(text))}`),
  b32enc: define(["string"], ([text]) => encodeBase32(rawBytes(text))),
  b32dec: define(["string"], ([text]) => decodeBase32(text)),
};

function hash(algorithm: string, text: string): string {
  return createHash(algorithm).update(rawBytes(text)).digest("hex");
}

/** Computes the Adler-32 checksum, whose modulus is the largest prime below 2^16. */
function adler32(bytes: Uint8Array): number {
  let byteSum = 1;
  let sumOfSums = 0;
  for (const byte of bytes) {
    byteSum = (byteSum + byte) % 65_521;
    sumOfSums = (sumOfSums + byteSum) % 65_521;
  }
  return sumOfSums * 65_536 + byteSum;
}

const BASE32_ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

function encodeBase32(bytes: Uint8Array): string {
  let out = "";
  let buffer = 0;
  let bits = 0;
  for (const byte of bytes) {
    // Each letter encodes 5 bits. At most 4 are left over, so the buffer needs only 12.
    buffer = ((buffer << 8) | byte) & 0xfff;
    for (bits += 8; bits >= 5; bits -= 5) out += BASE32_ALPHABET[(buffer >> (bits - 5)) & 31];
  }
  if (bits > 0) out += BASE32_ALPHABET[(buffer << (5 - bits)) & 31];
  return out.padEnd(Math.ceil(out.length / 8) * 8, "=");
}

/** For invalid input, returns the error message as the value, as sprig does. */
function decodeBase32(text: string): string {
  const letters = text.replace(/=+$/, "");
  const invalidAt = Array.from(letters).findIndex((letter) => !BASE32_ALPHABET.includes(letter));
  if (invalidAt >= 0 || text.length % 8 !== 0) {
    return `illegal base32 data at input byte ${invalidAt >= 0 ? invalidAt : byteSize(text)}`;
  }
  const out: number[] = [];
  let buffer = 0;
  let bits = 0;
  for (const letter of letters) {
    buffer = ((buffer << 5) | BASE32_ALPHABET.indexOf(letter)) & 0xfff;
    bits += 5;
    if (bits < 8) continue;
    bits -= 8;
    out.push((buffer >> bits) & 0xff);
  }
  return rawText(Uint8Array.from(out));
}
