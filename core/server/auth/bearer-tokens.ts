/**
 * Checks static bearer tokens, stored as SHA-256. A token is long and random, so a fast digest is
 * enough.
 */
import { equalDigests, sha256 } from "../../lib/bytes/digest.ts";
import type { Grants } from "./grants.ts";

export interface StoredToken {
  /** The name used in logs, which reveals nothing of the token. */
  readonly name: string;
  readonly digest: Uint8Array;
  readonly grants: Grants;
}

/** Compares with every token, so that timing reveals nothing. */
export function findToken(stored: readonly StoredToken[], token: string): StoredToken | undefined {
  const digest = sha256(token);
  let found: StoredToken | undefined;
  for (const candidate of stored) if (equalDigests(candidate.digest, digest)) found = candidate;
  return found;
}
