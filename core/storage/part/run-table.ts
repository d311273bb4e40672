/** Decodes the table that says which rows of a part's row group belong to which chunk. */

import { ByteCursor } from "../../lib/bytes/cursor.ts";
import type { RunTable } from "../../ports/log-source.ts";
import { decodeSection } from "./section.ts";

/** Throws Corrupt. */
export function decodeRunTable(stored: Uint8Array, runCount: number): RunTable {
  const cursor = new ByteCursor(decodeSection(stored));
  const keys = new Float64Array(runCount);
  const firstRows = new Uint32Array(runCount + 1);
  const frames = new Uint32Array(runCount);
  for (let run = 0, key = 0; run < runCount; run++) {
    key += cursor.uvarint();
    keys[run] = key;
    firstRows[run + 1] = firstRows[run]! + cursor.uvarint();
    frames[run] = cursor.uvarint();
  }
  return { keys, firstRows, frames };
}
