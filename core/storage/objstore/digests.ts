/**
 * The hash functions that object store clients need for signing and checksums, in plain JavaScript.
 * They are used on runtimes without synchronous native implementations.
 */
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { md5 } from "../../lib/bytes/md5.ts";
import { toHex } from "../../lib/bytes/text.ts";
import type { Digests } from "../../ports/digests.ts";

export const portableDigests: Digests = {
  md5,
  sha256Hex: (data) => toHex(sha256(data)),
  hmacSha256: (key, text) => hmac(sha256, key, text),
};
