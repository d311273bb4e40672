/** Where a stream lies on the ring: FNV-1 over its tenant and its labels, without anything between them. */
import { fnv1 } from "../bytes/fnv1.ts";
import { utf8 } from "../bytes/text.ts";

export function streamToken(tenant: string, labelText: string): number {
  return fnv1(utf8(tenant + labelText));
}
