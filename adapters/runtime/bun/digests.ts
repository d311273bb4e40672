/** MD5, SHA-256 and HMAC from `node:crypto`, used to checksum and sign object store requests. */
import { createHash, createHmac } from "node:crypto";
import type { Digests } from "../../../core/ports/digests.ts";

export const nativeDigests: Digests = {
  md5: (bytes) => createHash("md5").update(bytes).digest(),
  sha256Hex: (data) => createHash("sha256").update(data).digest("hex"),
  hmacSha256: (key, text) => createHmac("sha256", key).update(text).digest(),
};
