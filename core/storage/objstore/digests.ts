/** Digests in plain JavaScript, for runtimes without synchronous native ones. */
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
