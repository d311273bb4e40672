/**
 * Holds what one parser or line filter has extracted from a set of rows, as dictionary columns. The
 * rows may be filled in any order and at different times, and a code never changes once it is set.
 * A reader that pauses takes a snapshot, since another query may add rows meanwhile.
 */
import { toDataView } from "../../../../lib/bytes/copy.ts";
import { getOrInsert } from "../../../../model/maps.ts";
import { type Column, FIRST_VALUE, UNKNOWN } from "../../../../ports/chunk-index.ts";
import { Interner } from "../../../../storage/segment/interner.ts";

/** The code of a row that has not been extracted, or whose line lacks the field. */
export const NOT_EXTRACTED = 0;
/** The codes of a line filter's column. */
export const FILTER_FAILS = FIRST_VALUE;
export const FILTER_PASSES = FIRST_VALUE + 1;

const MAX_CODES = 1 << 16;
/** Rows with further skeletons are left to the stages. */
const MAX_SKELETONS = 1024;
const COLUMN_OVERHEAD_BYTES = 1024;
const FILTER_RESULTS = toDataView(Uint8Array.of(0, 1));
const NO_BYTES = toDataView(new Uint8Array(0));

/** The columns as plain data, which can be sent between threads. */
export interface PackedColumns {
  readonly skeletons: Column;
  readonly fields: ReadonlyMap<string, Column>;
}

export class ExtractedColumns {
  /** The skeleton of each row, or the result of a line filter. UNKNOWN for an undecided row. */
  readonly skeletons: GrowingColumn;
  /** By the column names of skeletons.ts. */
  readonly fields = new Map<string, GrowingColumn>();

  constructor(kind: "parse" | "filter", rows: number) {
    this.skeletons = new GrowingColumn(rows, MAX_SKELETONS);
    // The two results get their codes in this order.
    if (kind === "filter")
      for (const result of [0, 1]) this.skeletons.intern(FILTER_RESULTS, result, result + 1);
  }

  get bytes(): number {
    let bytes = this.skeletons.bytes;
    for (const column of this.fields.values()) bytes += column.bytes;
    return bytes;
  }

  getField(name: string): GrowingColumn {
    const rows = this.skeletons.codes.length;
    return getOrInsert(this.fields, name, () => new GrowingColumn(rows));
  }

  /** Takes over the values of packed rows, from `first` on, as those of `rows`. */
  copyFrom({ skeletons, fields }: PackedColumns, first: number, rows: Uint32Array): void {
    this.skeletons.copyFrom(skeletons, first, rows);
    for (const [name, column] of fields) this.getField(name).copyFrom(column, first, rows);
  }

  pack(): PackedColumns {
    const fields = new Map([...this.fields].map(([name, column]) => [name, column.snapshot()]));
    return { skeletons: this.skeletons.snapshot(), fields };
  }
}

export class GrowingColumn {
  readonly codes: Uint16Array;
  readonly #values = new Interner();
  readonly #maxCodes: number;

  constructor(rows: number, maxCodes = MAX_CODES) {
    this.codes = new Uint16Array(rows);
    this.#maxCodes = maxCodes;
    // The reserved codes take the first IDs, under tags that no value has.
    for (let code = 0; code < FIRST_VALUE; code++) this.#values.intern(NO_BYTES, 0, 0, 1 + code);
  }

  get bytes(): number {
    const { bytes, hashes } = this.#values;
    // An offset and two slots of the hash table go with each hash.
    return COLUMN_OVERHEAD_BYTES + this.codes.byteLength + bytes.length + 4 * hashes.byteLength;
  }

  /** The number of codes. */
  get size(): number {
    return this.#values.count;
  }

  /** Returns the code of a value, or UNKNOWN if the dictionary is full. */
  intern(text: DataView, start: number, end: number): number {
    const values = this.#values;
    return values.count < this.#maxCodes ? values.intern(text, start, end, 0) : UNKNOWN;
  }

  getValue(code: number): Uint8Array {
    const { bytes, offsets } = this.#values;
    return bytes.subarray(offsets[code], offsets[code + 1]);
  }

  /** Returns the column as it is now. */
  snapshot(): Column {
    const { bytes, offsets, count } = this.#values;
    const text = bytes.subarray(0, offsets[count]);
    return {
      codes: this.codes.slice(),
      text,
      offsets: new Uint32Array(offsets.buffer, 0, count + 1),
    };
  }

  /** Fills `rows` with the values that another column has from `first` on. */
  copyFrom({ codes, text, offsets }: Column, first: number, rows: Uint32Array): void {
    const view = toDataView(text);
    const ownCodes = new Uint16Array(offsets.length);
    ownCodes[UNKNOWN] = UNKNOWN;
    for (let index = 0; index < rows.length; index++) {
      const code = codes[first + index]!;
      if (code === NOT_EXTRACTED || this.codes[rows[index]!] !== NOT_EXTRACTED) continue;
      if (ownCodes[code] === 0)
        ownCodes[code] = this.intern(view, offsets[code]!, offsets[code + 1]!);
      this.codes[rows[index]!] = ownCodes[code]!;
    }
  }
}
