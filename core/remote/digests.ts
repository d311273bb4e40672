/** Digests in plain JavaScript, for runtimes without synchronous native ones. */
import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { toHex } from "../bytes/text.ts";
import type { Digests } from "../ports/digests.ts";
import { md5 } from "./md5.ts";

export const portableDigests: Digests = {
  md5,
  sha256Hex: (data) => toHex(sha256(data)),
  hmacSha256: (key, text) => hmac(sha256, key, text),
};
