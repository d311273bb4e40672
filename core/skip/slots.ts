/** Finds the layout of a chunk's lines (../model/layout.ts), and what they have in those of its slots that have few values. */
import { ByteCursor } from "../bytes/cursor.ts";
import { ByteWriter } from "../bytes/writer.ts";
import type { Block } from "../model/block.ts";
import type { OddLines } from "../model/fields.ts";
import { IS_DELIMITER, type Layout, slotName } from "../model/layout.ts";
import { FEW, FieldColumn } from "./field-column.ts";
import { type OddLine, oddLinesMax, readOddLines, writeOddLines } from "./odd-lines.ts";
import { SLOTS_MAX, separatorsOf } from "./separators.ts";
import { counted } from "./value-column.ts";

/** As they are found, before they are written. */
export interface FoundSlots {
  readonly layout: Layout;
  readonly columns: readonly FieldColumn[];
  readonly odd: readonly OddLine[];
}

/** `blocks` are all rows of the chunk in the order of its outline. Undefined when their lines have no layout. */
export function slotsOf(blocks: readonly Block[]): FoundSlots | undefined {
  const separators = separatorsOf(blocks);
  if (separators === undefined) return undefined;
  const rows = blocks.reduce((sum, block) => sum + block.rows, 0);
  const columns = separators.slice(1).map((): Filling => new FieldColumn("", rows, FEW));
  const odd: OddLine[] = [];
  let first = 0;
  for (const block of blocks) {
    fill(columns, odd, { block, first, separators });
    if (odd.length > oddLinesMax(rows)) return undefined;
    first += block.rows;
  }
  return { ...withoutConstants(separators, columns), odd };
}

/** Undefined for a slot that has no column. */
type Filling = FieldColumn | undefined;

/** Scratch: where each slot of a line begins and ends. */
const bounds = new Int32Array(2 * SLOTS_MAX);

function fill(
  columns: Filling[],
  odd: OddLine[],
  { block, first, separators }: { block: Block; first: number; separators: Layout },
): void {
  const { rows, text, starts, ends } = block;
  for (let row = 0; row < rows; row++) {
    if (!fits(separators, text, starts[row]!, ends[row]!)) {
      odd.push({ row: first + row, line: text.slice(starts[row], ends[row]) });
      continue;
    }
    for (let slot = 0; slot < columns.length; slot++) {
      const isKept = columns[slot]?.set(
        first + row,
        text,
        bounds[2 * slot]!,
        bounds[2 * slot + 1]!,
      );
      if (isKept === false) columns[slot] = undefined;
    }
  }
}

/** Whether a line begins as the layout says; `bounds` are its then. */
function fits(layout: Layout, text: Uint8Array, start: number, end: number): boolean {
  for (let slot = 0, at = start; ; slot++) {
    const before = layout[slot]!;
    if (at + before.length > end) return false;
    for (let index = 0; index < before.length; index++)
      if (text[at++] !== before[index]) return false;
    if (slot === layout.length - 1) return true;
    bounds[2 * slot] = at;
    while (at < end && IS_DELIMITER[text[at]!] === 0) at++;
    if (at === bounds[2 * slot]) return false;
    bounds[2 * slot + 1] = at;
  }
}

/** What is the same in all lines is no slot: a pattern may name it. */
function withoutConstants(separators: Layout, all: readonly Filling[]): Omit<FoundSlots, "odd"> {
  const layout = [separators[0]!];
  const columns: FieldColumn[] = [];
  all.forEach((column, index) => {
    const [only, after] = [column?.onlyValue(), separators[index + 1]!];
    if (only !== undefined) {
      layout.push(Uint8Array.of(...layout.pop()!, ...only, ...after));
      return;
    }
    if (column !== undefined) {
      column.name = slotName(layout.length - 1);
      columns.push(column);
    }
    layout.push(after);
  });
  return { layout, columns };
}

/** All but the columns, which are sections of their own. */
export function encodeSlots({ layout, odd }: FoundSlots): Uint8Array {
  const out = new ByteWriter();
  out.uvarint(layout.length);
  for (const bytes of layout) {
    out.uvarint(bytes.length);
    out.raw(bytes);
  }
  writeOddLines(out, odd);
  return out.take();
}

export interface Slots {
  readonly layout: Layout;
  readonly odd: OddLines;
}

/** Throws Corrupt when the bytes are no slots of so many rows. */
export function decodeSlots(encoded: Uint8Array, rows: number): Slots {
  const cursor = new ByteCursor(encoded);
  const layout = Array.from({ length: counted(cursor) }, () => cursor.take(cursor.uvarint()));
  return { layout, odd: readOddLines(cursor, encoded, rows) };
}
