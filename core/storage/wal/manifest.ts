/** The record of a checkpoint. It lists the parts, and which of their rows the store still lacks. */

import type { ByteCursor } from "../../lib/bytes/cursor.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { RECORD } from "./layout.ts";

/** Identifies the file of a part. */
export interface PartId {
  /** Ascends in the order in which the rows arrived. */
  readonly number: number;
  /** Counts how often the part was rewritten without rows that are stored. */
  readonly generation: number;
}

export interface ListedPart extends PartId {
  /** Whether it may have text that a delete request has removed from the store. */
  readonly hasDeletedText: boolean;
}

export interface Manifest {
  readonly kind: "manifest";
  readonly parts: readonly ListedPart[];
  /** The keys of the chunks that are not stored yet, ascending. Runs with other keys are ignored. */
  readonly keys: Float64Array;
}

export function encodeManifest({ parts, keys }: Omit<Manifest, "kind">): Uint8Array {
  const out = new ByteWriter(64 + 8 * parts.length + 4 * keys.length);
  out.u8(RECORD.manifest);
  out.uvarint(parts.length);
  for (const { number, generation, hasDeletedText } of parts) {
    out.uvarint(number);
    out.uvarint(generation);
    out.u8(Number(hasDeletedText));
  }
  let previous = 0;
  for (const key of keys) {
    out.uvarint(key - previous);
    previous = key;
  }
  return out.view();
}

/** The cursor is behind the type. Throws Corrupt. */
export function readManifest(cursor: ByteCursor): Manifest {
  const parts: ListedPart[] = [];
  for (let left = cursor.uvarint(); left > 0; left--) {
    const id = { number: cursor.uvarint(), generation: cursor.uvarint() };
    parts.push({ ...id, hasDeletedText: cursor.u8() !== 0 });
  }
  const keys: number[] = [];
  while (cursor.remaining > 0) keys.push((keys.at(-1) ?? 0) + cursor.uvarint());
  return { kind: "manifest", parts, keys: Float64Array.from(keys) };
}
