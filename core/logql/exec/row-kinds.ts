/**
 * Rows that differ in nothing but time and size are of one kind, and fare alike in stages that look at labels alone:
 * a line for each kind stands for all of them.
 */
import { utf8 } from "../../bytes/text.ts";
import type { Block } from "../../model/block.ts";
import { type FieldParser, type Fields, NO_ODD_LINES } from "../../model/fields.ts";
import type { Outline, OutlineNeed } from "../../model/outline.ts";
import type { ValueColumn } from "../../model/value-column.ts";

export type KindNumbers = Uint16Array | Uint32Array;

export interface RowKinds {
  /** Of each row; all are of the only kind when left out. */
  readonly numbers?: KindNumbers;
  /** A line for each kind, with its structured metadata. */
  readonly lines: Block;
  /** Whether lines of a kind have a word, by its place among those that were given. */
  hasWord(kind: number, word: number): boolean;
}

export interface KindColumns {
  readonly metadata: readonly ValueColumn[];
  /** Of their columns those that matter. */
  readonly fields?: Omit<Fields, "missing">;
  readonly words: readonly ValueColumn[];
}

/** What an outline has of what is needed. */
export function neededColumns(
  { metadata, fields, words = [] }: Outline,
  need: OutlineNeed,
): KindColumns {
  const own = need.fields &&
    fields && { ...fields, columns: named(fields.columns, need.fields.names) };
  return { metadata: named(metadata, need.metadata), words, ...(own && { fields: own }) };
}

function named(columns: readonly ValueColumn[], names: ReadonlySet<string> | "all") {
  return columns.filter(({ name }) => names === "all" || names.has(name));
}

/** Pairs of a kind and a value of another column that a table has room for. */
const TABLE_MAX = 1 << 22;

/** Of each column the number of the value, and a line that is not made of them. */
interface Kind {
  readonly values: readonly number[];
  readonly odd?: Uint8Array;
}

/** What the rows of a chunk were parted by lately, and into what. It goes with their outline. */
const lately = new WeakMap<Outline["times"], { by: readonly unknown[]; kinds: RowKinds }[]>();
const LATELY_MAX = 2;
/** More kinds than these take too much memory to be kept. */
const KEPT_KINDS_MAX = 1024;

/** Undefined when there are too many to be worth it. Kinds depend on columns alone, not on what is asked of them. */
export function kindsOf({ times }: Outline, given: KindColumns): RowKinds | undefined {
  const { metadata, fields, words } = given;
  const by = [...metadata, fields?.odd, ...(fields?.columns ?? []), ...words];
  const known = lately.get(times) ?? [];
  const same = known.find(
    (own) => own.by.length === by.length && own.by.every((it, at) => it === by[at]),
  );
  if (same !== undefined) return same.kinds;
  const found = partRows(times.length, given);
  if (found?.numbers === undefined || found.lines.rows > KEPT_KINDS_MAX) return found;
  const kinds = { ...found, numbers: new Uint16Array(found.numbers) };
  lately.set(times, [{ by, kinds }, ...known].slice(0, LATELY_MAX));
  return kinds;
}

function partRows(rows: number, given: KindColumns): RowKinds | undefined {
  const { metadata, fields, words } = given;
  const { columns: ofFields = [], odd = NO_ODD_LINES } = fields ?? {};
  const columns = [...metadata, ...ofFields, ...words];
  const firstWord = columns.length - words.length;
  let kinds: Kind[] = [{ values: columns.map(() => 0) }];
  const found = () => ({
    lines: linesOfKinds(kinds, given),
    hasWord: wordsOf(kinds, firstWord, words.length),
  });
  if (columns.length === 0 && odd.rows.length === 0) return found();
  const numbers = new Uint32Array(rows);
  // Columns of few values first: the table of pairs stays small.
  const order = Array.from(columns.keys()).sort((a, b) => sizeOf(columns[a]) - sizeOf(columns[b]));
  for (const column of order) {
    const next = parted(kinds, numbers, { column, of: columns[column]! });
    if (next === undefined) return undefined;
    kinds = next;
  }
  odd.rows.forEach((row, index) => {
    const line = odd.text.subarray(odd.starts[index], odd.ends[index]);
    numbers[row] = kinds.push({ values: kinds[numbers[row]!]!.values, odd: line }) - 1;
  });
  return { numbers, ...found() };
}

/** It is kept with the outline, and the kinds need not be. */
function wordsOf(kinds: readonly Kind[], first: number, count: number): RowKinds["hasWord"] {
  const has = new Uint8Array(kinds.length * count);
  for (let at = 0; at < has.length; at++)
    has[at] = kinds[Math.floor(at / count)]!.values[first + (at % count)]!;
  return (kind, word) => has[kind * count + word] === 1;
}

/** Parts the kinds by the values of one more column, and numbers the rows anew. */
function parted(
  kinds: readonly Kind[],
  numbers: Uint32Array,
  { column, of: { numbers: values, values: texts } }: { column: number; of: ValueColumn },
): Kind[] | undefined {
  const width = texts.length + 1;
  if (kinds.length * width > TABLE_MAX) return undefined;
  const known = new Uint32Array(kinds.length * width);
  const next: Kind[] = [];
  for (let row = 0; row < numbers.length; row++) {
    const at = numbers[row]! * width + values[row]!;
    if (known[at] === 0) {
      const own = kinds[numbers[row]!]!.values.slice();
      own[column] = values[row]!;
      known[at] = next.push({ values: own });
    }
    numbers[row] = known[at]! - 1;
  }
  return next;
}

function sizeOf(column: ValueColumn | undefined): number {
  return column?.values.length ?? 0;
}

/** A line for each value of a field, with nothing else in it. */
export function linesOfColumn(column: ValueColumn, parser: FieldParser): Block {
  const kinds = column.values.map((_, index) => ({ values: [index + 1] }));
  return linesOfKinds(kinds, {
    metadata: [],
    fields: { parser, columns: [column], odd: NO_ODD_LINES },
    words: [],
  });
}

function linesOfKinds(kinds: readonly Kind[], { metadata, fields }: KindColumns): Block {
  const rows = kinds.length;
  const bounds = new Uint32Array(rows + 1);
  const text =
    fields === undefined
      ? new Uint8Array(0)
      : writeLines(kinds, {
          pairs: fields.columns.map((column) => pairsOf(column, fields.parser)),
          first: metadata.length,
          isJson: fields.parser === "json",
          bounds,
        });
  const [starts, ends] = [bounds.subarray(0, rows), bounds.subarray(1)];
  const block = { rows, times: new BigInt64Array(rows), text, starts, ends };
  if (metadata.length === 0) return block;
  const symbols = metadata.flatMap(({ name, values }) => [name, ...values]);
  const firsts = new Uint32Array(rows + 1);
  const pairs: number[] = [];
  kinds.forEach(({ values }, kind) => {
    let symbol = 0;
    metadata.forEach((column, index) => {
      if (values[index]! > 0) pairs.push(symbol, symbol + values[index]!);
      symbol += 1 + sizeOf(column);
    });
    firsts[kind + 1] = pairs.length / 2;
  });
  return { ...block, metadata: { symbols, firsts, pairs: Uint32Array.from(pairs) } };
}

/** Each value of a field with its name, as a line of the parser's kind has it. */
function pairsOf({ name, values }: ValueColumn, parser: FieldParser): Uint8Array[] {
  return values.map((value) =>
    utf8(parser === "json" ? `,"${name}":"${value}"` : ` ${name}="${value}"`),
  );
}

const [OPEN, CLOSE] = [0x7b, 0x7d];

interface LineParts {
  readonly pairs: readonly (readonly Uint8Array[])[];
  /** Which value of a kind is that of the first of them. */
  readonly first: number;
  readonly isJson: boolean;
  /** Takes where each line begins, and where the last one ends. */
  readonly bounds: Uint32Array;
}

function writeLines(
  kinds: readonly Kind[],
  { pairs, first, isJson, bounds }: LineParts,
): Uint8Array<ArrayBuffer> {
  let size = 2 * kinds.length;
  for (const { values, odd } of kinds) {
    if (odd !== undefined) size += odd.length;
    else
      for (let column = 0; column < pairs.length; column++) {
        const value = values[first + column]!;
        if (value > 0) size += pairs[column]![value - 1]!.length;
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
    for (let column = 0; column < pairs.length; column++) {
      const value = values[first + column]!;
      if (value === 0) continue;
      const pair = pairs[column]![value - 1]!;
      for (let index = 0; index < pair.length; index++) text[at++] = pair[index]!;
    }
    if (isJson) {
      // The brace takes the place of the first comma.
      if (at === start) at++;
      text[start] = OPEN;
      text[at++] = CLOSE;
    }
    bounds[kind + 1] = at;
  }
  return text;
}
