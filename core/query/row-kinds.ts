/**
 * Rows that differ in nothing but time and size are of one kind, and fare alike in stages that look at labels alone:
 * a line for each kind stands for all of them.
 */

import type { LabelSet } from "../logql/stages/label-set.ts";
import type { Block } from "../model/block.ts";
import { NO_ODD_LINES } from "../model/fields.ts";
import type { Outline } from "../model/outline.ts";
import type { ValueColumn } from "../model/value-column.ts";
import { type Kind, linesOfKinds } from "./kind-lines.ts";

export type KindNumbers = Uint16Array | Uint32Array;

/** What the stages make of each kind: no label set for one that they drop. */
export interface KindSamples {
  readonly sets: (LabelSet | undefined)[];
  readonly values: Float64Array;
}

/** The rows of kind k, ascending, are `rows` from `firsts[k]` up to `firsts[k + 1]`. */
export interface RowsByKind {
  readonly firsts: Uint32Array;
  readonly rows: Uint32Array;
}

export interface KindsOfRows {
  /** Of each row. */
  readonly numbers: KindNumbers;
  /** Made when first needed. Not in a weak map: each in a chain of those costs the collector another round. */
  byKind?: RowsByKind;
}

export interface RowKinds {
  /** All rows are of the only kind when left out. */
  readonly ofRows?: KindsOfRows;
  /** A line for each kind, with its structured metadata. */
  readonly lines: Block;
  /** Whether lines of a kind have a word, by its place among those that were given. */
  hasWord(kind: number, word: number): boolean;
}

/** Pairs of a kind and a value of another column that a table has room for. */
const TABLE_MAX = 1 << 22;

/** What the rows of a chunk were parted by lately, and into what. It goes with their outline. */
const lately = new WeakMap<Outline["times"], { by: readonly unknown[]; kinds: RowKinds }[]>();
/** Panels of a dashboard ask in turn: with one more than these, each pushes out what the next one wants. */
const LATELY_MAX = 6;
/** Memory of a row, for its kind and its place among the rows of that; and of a kind, but for its line. */
const [ROW_BYTES, KIND_BYTES] = [6, 32];
/** More kinds than these take too much memory to be kept. */
const KEPT_KINDS_MAX = 1024;

/** Undefined when there are too many to be worth it. Kinds depend on columns alone, not on what is asked of them. */
export function kindsOf(outline: Outline): RowKinds | undefined {
  const { times, metadata, fields, words = [], grown } = outline;
  const by = [...metadata, fields?.odd, ...(fields?.columns ?? []), ...words];
  const known = lately.get(times) ?? [];
  const same = known.find(
    (own) => own.by.length === by.length && own.by.every((it, at) => it === by[at]),
  );
  if (same !== undefined) return same.kinds;
  const found = partRows(outline);
  if (found?.ofRows === undefined || found.lines.rows > KEPT_KINDS_MAX) return found;
  const kinds = { ...found, ofRows: { numbers: new Uint16Array(found.ofRows.numbers) } };
  const oldest = known.length < LATELY_MAX ? undefined : known.pop();
  lately.set(times, [{ by, kinds }, ...known]);
  grown(memoryOf(kinds) - (oldest ? memoryOf(oldest.kinds) : 0));
  return kinds;
}

function memoryOf({ ofRows, lines }: RowKinds): number {
  return ROW_BYTES * ofRows!.numbers.length + KIND_BYTES * lines.rows + lines.text.length;
}

function partRows(outline: Outline): RowKinds | undefined {
  const { rows, metadata, fields, words = [] } = outline;
  const { columns: ofFields = [], odd = NO_ODD_LINES } = fields ?? {};
  const columns = [...metadata, ...ofFields, ...words];
  const firstWord = columns.length - words.length;
  let kinds: Kind[] = [{ values: columns.map(() => 0) }];
  const found = () => ({
    lines: linesOfKinds(kinds, outline),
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
  return { ofRows: { numbers }, ...found() };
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
