/** Lines that are not what the others of a chunk are. They are kept whole, in place of their values in columns. */
import type { ByteCursor } from "../bytes/cursor.ts";
import type { ByteWriter } from "../bytes/writer.ts";
import { Corrupt } from "../model/errors.ts";
import type { OddLines } from "../model/fields.ts";
import { counted } from "./value-column.ts";

/** Of a chunk with more of them there is nothing to gain. */
export const ODD_SHARE = 0.05;
/** So many are none in any chunk. */
const ODD_MIN = 4;

export interface OddLine {
  readonly row: number;
  readonly line: Uint8Array;
}

/** How many a chunk of so many rows may have. */
export function oddLinesMax(rows: number): number {
  return Math.max(ODD_MIN, ODD_SHARE * rows);
}

export function writeOddLines(out: ByteWriter, odd: readonly OddLine[]): void {
  out.uvarint(odd.length);
  for (const { row, line } of odd) {
    out.uvarint(row);
    out.uvarint(line.length);
    out.raw(line);
  }
}

/** They end `section`, in which the cursor stands. Throws Corrupt when they are not of so many rows. */
export function readOddLines(cursor: ByteCursor, section: Uint8Array, rows: number): OddLines {
  const count = counted(cursor);
  const column = () => new Uint32Array(count);
  const odd = { rows: column(), text: section, starts: column(), ends: column() };
  for (let index = 0; index < count; index++) {
    const row = cursor.uvarint();
    if (row >= rows) throw new Corrupt(`an odd line is of row ${row} of ${rows}`);
    const { length } = cursor.take(cursor.uvarint());
    odd.rows[index] = row;
    odd.starts[index] = cursor.at - length;
    odd.ends[index] = cursor.at;
  }
  if (cursor.left > 0) throw new Corrupt(`${cursor.left} bytes after the odd lines`);
  return odd;
}
