/**
 * Computes a stream's position on the hash ring (its token), which determines its ingesters. It is
 * the FNV-1 hash of the tenant and labels, with no separator.
 */
import { fnv1 } from "../../lib/bytes/fnv1.ts";
import { utf8 } from "../../lib/bytes/text.ts";

export function streamToken(tenant: string, labelText: string): number {
  return fnv1(utf8(tenant + labelText));
}
