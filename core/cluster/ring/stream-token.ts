/** Returns a stream's ring token: FNV-1 of its tenant and labels, with no separator. */
import { fnv1 } from "../../lib/bytes/fnv1.ts";
import { utf8 } from "../../lib/bytes/text.ts";

export function streamToken(tenant: string, labelText: string): number {
  return fnv1(utf8(tenant + labelText));
}
