/** Columns of few values: the structured metadata of a chunk's rows, by name. */

import type { ByteCursor } from "../bytes/cursor.ts";
import { utf8Size } from "../bytes/text.ts";
import type { ByteWriter } from "../bytes/writer.ts";
import type { Block, MetadataColumn } from "../model/block.ts";
import { Corrupt } from "../model/errors.ts";
import type { ValueColumn } from "../model/value-column.ts";

const VALUES_MAX = 255;
/** As many as a row may have by default. A column has a byte for each row of the chunk, also where one row has its name. */
const COLUMNS_MAX = 128;

/** A column that is being filled; undefined for a name that is left out. */
type Filling = { readonly known: Map<string, number>; readonly numbers: Uint8Array } | undefined;

/** The columns of all rows, and the names that are left out: of too many values, twice in a row, or after too many others. */
export function valueColumns(blocks: readonly Block[]): {
  columns: ValueColumn[];
  missing: string[];
} {
  const total = blocks.reduce((sum, { rows }) => sum + rows, 0);
  const names = new Map<string, Filling>();
  let first = 0;
  for (const { rows, metadata } of blocks) {
    if (metadata !== undefined) collect(names, metadata, { rows, first, total });
    first += rows;
  }
  const [columns, missing]: [ValueColumn[], string[]] = [[], []];
  for (const [name, filling] of names) {
    if (filling === undefined) missing.push(name);
    else columns.push({ name, values: [...filling.known.keys()], numbers: filling.numbers });
  }
  return { columns, missing };
}

function collect(
  names: Map<string, Filling>,
  { symbols, firsts, pairs }: MetadataColumn,
  { rows, first, total }: { rows: number; first: number; total: number },
): void {
  for (let row = 0; row < rows; row++) {
    for (let pair = firsts[row]!; pair < firsts[row + 1]!; pair++) {
      const name = symbols[pairs[2 * pair]!] ?? "";
      const value = symbols[pairs[2 * pair + 1]!] ?? "";
      let filling = names.get(name);
      if (filling === undefined) {
        if (names.has(name)) continue;
        if (names.size >= COLUMNS_MAX) {
          names.set(name, undefined);
          continue;
        }
        names.set(name, (filling = { known: new Map(), numbers: new Uint8Array(total) }));
      }
      const { known, numbers } = filling;
      let number = known.get(value);
      if (number === undefined) known.set(value, (number = known.size + 1));
      if (number <= VALUES_MAX && numbers[first + row] === 0) numbers[first + row] = number;
      else names.set(name, undefined);
    }
  }
}

export function writeColumns(out: ByteWriter, columns: readonly ValueColumn[]): void {
  out.uvarint(columns.length);
  for (const column of columns) {
    out.string(column.name);
    writeColumn(out, column);
  }
}

/** Without its name. */
function writeColumn(out: ByteWriter, { values, numbers }: ValueColumn): void {
  out.uvarint(values.length);
  for (const value of values) {
    out.uvarint(utf8Size(value));
    out.text(value);
  }
  writeNumbers(out, numbers);
}

/** What follows the values of a column. */
export function writeNumbers(out: ByteWriter, numbers: ValueColumn["numbers"]): void {
  out.raw(numbers instanceof Uint8Array ? numbers : encodeWide(numbers));
}

/** Memory for each byte of a column's values, which become strings. */
const VALUE_GROWTH = 4;

/** About what a column of so many bytes takes when it is read. */
export function memoryOfColumn(size: number, rows: number): number {
  return rows + VALUE_GROWTH * (size - rows);
}

/** Throws Corrupt when there is no such column. */
export function passColumn(cursor: ByteCursor, rows: number): void {
  const count = counted(cursor);
  for (let left = count; left > 0; left--) cursor.skip(cursor.uvarint());
  cursor.skip(count > VALUES_MAX ? 2 * rows : rows);
}

/** Throws Corrupt when there is no such column. */
export function readColumn(cursor: ByteCursor, name: string, rows: number): ValueColumn {
  const values = Array.from({ length: counted(cursor) }, () => cursor.string());
  const isWide = values.length > VALUES_MAX;
  const numbers = isWide ? decodeWide(cursor.take(2 * rows)) : cursor.take(rows).slice();
  for (let row = 0; row < rows; row++) {
    if (numbers[row]! <= values.length) continue;
    throw new Corrupt(`column ${name} has ${values.length} values, and a row has another`);
  }
  return { name, values, numbers };
}

/** Stands for the first value that no row had so far: of durations and sizes that is most rows'. */
const NEXT_VALUE = 0xffff;

/** The lower bytes of all numbers, then the upper ones: so they compress. */
function encodeWide(numbers: Uint16Array): Uint8Array {
  const bytes = new Uint8Array(2 * numbers.length);
  for (let row = 0, next = 1; row < numbers.length; row++) {
    const number = numbers[row] === next ? NEXT_VALUE : numbers[row]!;
    if (number === NEXT_VALUE) next++;
    bytes[row] = number;
    bytes[numbers.length + row] = number >> 8;
  }
  return bytes;
}

function decodeWide(bytes: Uint8Array): Uint16Array {
  const numbers = new Uint16Array(bytes.length / 2);
  for (let row = 0, next = 1; row < numbers.length; row++) {
    const number = bytes[row]! | (bytes[numbers.length + row]! << 8);
    numbers[row] = number === NEXT_VALUE ? next++ : number;
  }
  return numbers;
}

/** A count of things that follow and take a byte at least. */
export function counted(cursor: ByteCursor): number {
  const count = cursor.uvarint();
  if (count > cursor.left)
    throw new Corrupt(`skip file claims ${count} things in ${cursor.left} bytes`);
  return count;
}
