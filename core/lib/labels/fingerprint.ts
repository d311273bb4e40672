/**
 * Computes the two hashes of a stream: the fingerprint that identifies it, and its token on the
 * hash ring.
 */

import { type Labels, METRIC_NAME } from "../../model/labels.ts";
import { fnv1 } from "../bytes/fnv1.ts";
import { utf8 } from "../bytes/text.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { xxhash64 } from "../bytes/xxhash64.ts";

const SEPARATOR = 0xff;

/** Reused between calls, since a fresh buffer would be most of the garbage of creating a stream. */
const out = new ByteWriter(1024);

/** Returns the XXH64 of `name 0xFF value 0xFF` for every label except `__name__`. */
export function fingerprint(labels: Labels): bigint {
  out.reset();
  for (const [name, value] of labels) {
    if (name === METRIC_NAME) continue;
    out.text(name);
    out.u8(SEPARATOR);
    out.text(value);
    out.u8(SEPARATOR);
  }
  return xxhash64(out.view());
}

/** Returns the ring token of a stream: FNV-1 of the tenant and the canonical label text. */
export function streamToken(tenant: string, labelText: string): number {
  return fnv1(utf8(tenant + labelText));
}
