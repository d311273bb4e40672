/**
 * One entry of the column cache: what a step of an extraction has found in a row group so far. A
 * row without a value may lack the field or may never have been searched for it, so the entry also
 * tracks which rows were searched for which columns.
 */
import { type Column, UNKNOWN } from "../../../ports/chunk-index.ts";
import { newBitmap } from "../../../storage/segment/row-set.ts";
import { MAX_OTHER_NAMES } from "../operators/text/column-selector.ts";
import {
  ExtractedColumns,
  NOT_EXTRACTED,
  type PackedColumns,
  PRESENCE_SUFFIX,
} from "../operators/text/extracted-columns.ts";

const NAME_OVERHEAD_BYTES = 100;
const ENTRY_OVERHEAD_BYTES = 1024;

export class CachedColumns {
  /** Set while a query adds rows. It never rejects. */
  loading: Promise<void> | undefined;
  /** Whether fields that no query needed have been extracted. */
  hasOthers = false;
  readonly #columns: ExtractedColumns;
  readonly #rowsByName = new Map<string, Int32Array>();
  /** The rows that were searched for the values of all fields but the omitted ones. */
  readonly #completeRows: Int32Array;
  readonly #omitted = new Set<string>();

  constructor(rows: number) {
    this.#columns = new ExtractedColumns(rows);
    this.#completeRows = newBitmap(rows);
  }

  /** NOT_EXTRACTED for the rows that were never read. */
  get outcomes(): Uint8Array {
    return this.#columns.outcomes;
  }

  get bytes(): number {
    const { outcomes, fields } = this.#columns;
    let bytes =
      ENTRY_OVERHEAD_BYTES +
      outcomes.length +
      (1 + this.#rowsByName.size) * this.#completeRows.byteLength;
    for (const column of fields.values()) bytes += column.bytes;
    for (const name of [...this.#rowsByName.keys(), ...this.#omitted])
      bytes += NAME_OVERHEAD_BYTES + 2 * name.length;
    return bytes;
  }

  /** Takes over the packed rows from `first` on, which were searched for `names`, as `rows`. */
  add(packed: PackedColumns, names: readonly string[], first: number, rows: Uint32Array): void {
    const { outcomes } = this;
    const bitmaps = names.map((name) =>
      this.#rowsByName.getOrInsertComputed(name, () => newBitmap(outcomes.length)),
    );
    if (packed.omitted !== undefined && this.#omitted.size <= MAX_OTHER_NAMES) {
      for (const name of packed.omitted) this.#omitted.add(name);
      bitmaps.push(this.#completeRows);
    }
    for (let index = 0; index < rows.length; index++) {
      const row = rows[index]!;
      const outcome = packed.outcomes[first + index]!;
      if (outcome === NOT_EXTRACTED) continue;
      // An undecided row lacks the values of that search, so it stays undecided.
      if (outcomes[row] !== UNKNOWN) outcomes[row] = outcome;
      for (let list = 0; list < bitmaps.length; list++)
        bitmaps[list]![row >> 5]! |= 1 << (row & 31);
    }
    for (const [name, column] of packed.fields)
      this.#columns.getField(name).copyFrom(column, first, rows);
  }

  /** Returns a snapshot of some columns. A row that was not searched for all is NOT_EXTRACTED. */
  read(names: readonly string[]): PackedColumns {
    const outcomes = this.outcomes.slice();
    const fields = new Map<string, Column>();
    for (const name of names) {
      const column = this.#columns.fields.get(name);
      if (column !== undefined) fields.set(name, column.snapshot());
      const isAmongOthers = !this.#omitted.has(name) && !name.endsWith(PRESENCE_SUFFIX);
      clearOtherRows(
        outcomes,
        this.#rowsByName.get(name),
        isAmongOthers ? this.#completeRows : undefined,
      );
    }
    return { outcomes, fields };
  }
}

/** Clears the outcomes of the rows that are in neither bitmap. */
function clearOtherRows(
  outcomes: Uint8Array,
  first: Int32Array | undefined,
  second: Int32Array | undefined,
): void {
  for (let word = 0; 32 * word < outcomes.length; word++) {
    let others = ~((first?.[word] ?? 0) | (second?.[word] ?? 0));
    if (others === -1) outcomes.fill(NOT_EXTRACTED, 32 * word, 32 * word + 32);
    else
      for (; others !== 0; others &= others - 1)
        outcomes[32 * word + 31 - Math.clz32(others & -others)] = NOT_EXTRACTED;
  }
}
