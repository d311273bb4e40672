/** Writes a line for each kind of rows (row-kinds.ts), in which a parser finds what it finds in each of them. */
import { utf8 } from "../bytes/text.ts";
import type { Block } from "../model/block.ts";
import { type FieldParser, type Fields, NO_ODD_LINES } from "../model/fields.ts";
import { type Layout, slotName } from "../model/layout.ts";
import type { ValueColumn } from "../model/value-column.ts";

/** Of each column the number of the value, those of metadata first; and a line that is not made of them. */
export interface Kind {
  readonly values: readonly number[];
  readonly odd?: Uint8Array;
}

interface LineColumns {
  readonly metadata: readonly ValueColumn[];
  readonly fields?: Fields;
}

/** A line for each value of a field, with nothing else in it. */
export function linesOfColumn(column: ValueColumn, form: FieldParser): Block {
  const kinds = column.values.map((_, index) => ({ values: [index + 1] }));
  const fields = { form, columns: [column], odd: NO_ODD_LINES };
  return linesOfKinds(kinds, { metadata: [], fields });
}

export function linesOfKinds(kinds: readonly Kind[], { metadata, fields }: LineColumns): Block {
  const rows = kinds.length;
  const bounds = new Uint32Array(rows + 1);
  const text =
    fields === undefined
      ? NOTHING
      : writeLines(kinds, { ...piecesOf(fields), first: metadata.length, bounds });
  // Copies: a view would make a buffer of these few numbers, for the collector to go through.
  const [starts, ends] = [bounds.slice(0, rows), bounds.slice(1)];
  const block = { rows, times: new BigInt64Array(rows), text, starts, ends };
  if (metadata.length === 0) return block;
  const symbols = metadata.flatMap(({ name, values }) => [name, ...values]);
  const firsts = new Uint32Array(rows + 1);
  const pairs: number[] = [];
  kinds.forEach(({ values }, kind) => {
    let symbol = 0;
    metadata.forEach((column, index) => {
      if (values[index]! > 0) pairs.push(symbol, symbol + values[index]!);
      symbol += 1 + column.values.length;
    });
    firsts[kind + 1] = pairs.length / 2;
  });
  return { ...block, metadata: { symbols, firsts, pairs: Uint32Array.from(pairs) } };
}

const NOTHING = new Uint8Array(0);
const [OPEN, CLOSE] = [0x7b, 0x7d];
/** What a slot holds that nobody looks at. */
const ANY_VALUE = 0x78;

/** What lines are put together from. */
interface Pieces {
  /** Of each column and value, the value with what stands before it. */
  readonly pieces: readonly (readonly Uint8Array[])[];
  readonly last: Uint8Array;
  readonly isJson: boolean;
}

function piecesOf({ form, columns }: Fields): Pieces {
  if (typeof form !== "string") return piecesOfLayout(form, columns);
  const isJson = form === "json";
  const pieces = columns.map(({ name, values }) =>
    values.map((value) => utf8(isJson ? `,"${name}":"${value}"` : ` ${name}="${value}"`)),
  );
  return { pieces, last: isJson ? Uint8Array.of(CLOSE) : NOTHING, isJson };
}

/** The columns are in the order of their slots. */
function piecesOfLayout(layout: Layout, columns: readonly ValueColumn[]): Pieces {
  const pieces: Uint8Array[][] = [];
  let before = [...layout[0]!];
  layout.slice(1).forEach((after, slot) => {
    const column = columns[pieces.length];
    if (column?.name !== slotName(slot)) before.push(ANY_VALUE, ...after);
    else {
      pieces.push(column.values.map((value) => Uint8Array.of(...before, ...utf8(value))));
      before = [...after];
    }
  });
  return { pieces, last: Uint8Array.from(before), isJson: false };
}

interface LineParts extends Pieces {
  /** Which value of a kind is that of the first column. */
  readonly first: number;
  /** Takes where each line begins, and where the last one ends. */
  readonly bounds: Uint32Array;
}

function writeLines(
  kinds: readonly Kind[],
  { pieces, last, isJson, first, bounds }: LineParts,
): Uint8Array<ArrayBuffer> {
  let size = (1 + last.length) * kinds.length;
  for (const { values, odd } of kinds) {
    if (odd !== undefined) size += odd.length;
    else
      for (let column = 0; column < pieces.length; column++) {
        const value = values[first + column]!;
        if (value > 0) size += pieces[column]![value - 1]!.length;
      }
  }
  const text = new Uint8Array(size);
  let at = 0;
  for (let kind = 0; kind < kinds.length; kind++) {
    const { values, odd } = kinds[kind]!;
    const start = at;
    if (odd !== undefined) {
      text.set(odd, at);
      bounds[kind + 1] = at += odd.length;
      continue;
    }
    for (let column = 0; column < pieces.length; column++) {
      const value = values[first + column]!;
      if (value === 0) continue;
      const piece = pieces[column]![value - 1]!;
      for (let index = 0; index < piece.length; index++) text[at++] = piece[index]!;
    }
    if (isJson) {
      // The brace takes the place of the first comma.
      if (at === start) at++;
      text[start] = OPEN;
    }
    for (let index = 0; index < last.length; index++) text[at++] = last[index]!;
    bounds[kind + 1] = at;
  }
  return text;
}
