/**
 * The hash and encoding functions of Sprig (Go's template function library), and Promtail's salted
 * hashes, `Hash` and `Sha2Hash`.
 */
// Web Crypto lacks some of these hashes and offers the others only asynchronously:
// https://github.com/paulmillr/noble-hashes.
import { sha1 } from "@noble/hashes/legacy.js";
import { sha512 } from "@noble/hashes/sha2.js";
import { sha3_256 } from "@noble/hashes/sha3.js";
import { rawBytes, rawText } from "../../bytes/raw-text.ts";
import { sha256 } from "../../bytes/sha256.ts";
import { toHex } from "../../bytes/text.ts";
import { byteSize } from "../byte-text.ts";
import { define, type FunctionTable } from "../functions.ts";

export const SPRIG_ENCODING: FunctionTable = {
  Hash: define(["string", "string"], ([salt, s]) => toHex(sha3_256(rawBytes(salt + s)))),
  Sha2Hash: define(["string", "string"], ([salt, s]) => toHex(sha256(rawBytes(salt + s)))),
  sha1sum: define(["string"], ([s]) => toHex(sha1(rawBytes(s)))),
  sha256sum: define(["string"], ([s]) => toHex(sha256(rawBytes(s)))),
  sha512sum: define(["string"], ([s]) => toHex(sha512(rawBytes(s)))),
  adler32sum: define(["string"], ([s]) => `${adler32(rawBytes(s))}`),
  b32enc: define(["string"], ([s]) => encodeBase32(rawBytes(s))),
  b32dec: define(["string"], ([s]) => decodeBase32(s)),
};

function adler32(bytes: Uint8Array): number {
  let a = 1;
  let b = 0;
  for (const byte of bytes) {
    a = (a + byte) % 65_521;
    b = (b + a) % 65_521;
  }
  return b * 65_536 + a;
}

const BASE32_ALPHABET = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

function encodeBase32(bytes: Uint8Array): string {
  let out = "";
  let buffer = 0;
  let bits = 0;
  for (const byte of bytes) {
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
