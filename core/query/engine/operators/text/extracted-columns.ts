/**
 * Holds what one parser or line filter has extracted from a set of rows, as dictionary columns. The
 * rows may be filled in any order and at different times, and a code never changes once it is set.
 * A reader that pauses takes a snapshot, since another query may add rows meanwhile.
 */
import { toDataView } from "../../../../lib/bytes/copy.ts";
import { Interner } from "../../../../lib/bytes/interner.ts";
import { type Column, FIRST_VALUE, UNKNOWN } from "../../../../ports/chunk-index.ts";

/** The code of a row that has not been extracted, or whose line lacks the field. */
export const NOT_EXTRACTED = 0;
/** The codes of a line filter's column. */
export const FILTER_FAILS = FIRST_VALUE;
export const FILTER_PASSES = FIRST_VALUE + 1;

const MAX_CODES = 1 << 16;
const COLUMN_OVERHEAD_BYTES = 1024;
const NO_BYTES = toDataView(new Uint8Array(0));

/** Ends the name of a column that tells only whether a field is absent, empty or set. */
export const PRESENCE_SUFFIX = "?";

/** The columns as plain data, which can be sent between threads. */
export interface PackedColumns {
  /** For each row: FIRST_VALUE plus the parser's outcome, a filter's result, or else UNKNOWN. */
  readonly outcomes: Uint8Array;
  /** A field that no row has may lack its column. */
  readonly fields: ReadonlyMap<string, Column>;
  /** If set, the values of all other fields were extracted, whether they were wanted or not. */
  readonly omitted?: ReadonlySet<string> | undefined;
}

export class ExtractedColumns {
  readonly outcomes: Uint8Array;
  readonly fields = new Map<string, GrowingColumn>();
  omitted: ReadonlySet<string> | undefined;

  constructor(rows: number) {
    this.outcomes = new Uint8Array(rows);
  }

  getField(name: string): GrowingColumn {
    return this.fields.getOrInsertComputed(name, () => new GrowingColumn(this.outcomes.length));
  }

  pack(): PackedColumns {
    const fields = new Map([...this.fields].map(([name, column]) => [name, column.snapshot()]));
    return { outcomes: this.outcomes, fields, omitted: this.omitted };
  }
}

export class GrowingColumn {
  readonly codes: Uint16Array;
  readonly #values = new Interner();

  constructor(rows: number) {
    this.codes = new Uint16Array(rows);
    // The reserved codes take the first IDs, under tags that no value has.
    for (let code = 0; code < FIRST_VALUE; code++) this.#values.intern(NO_BYTES, 0, 0, 1 + code);
  }

  get bytes(): number {
    const { bytes, hashes } = this.#values;
    // An offset and two slots of the hash table go with each hash.
    return COLUMN_OVERHEAD_BYTES + this.codes.byteLength + bytes.length + 4 * hashes.byteLength;
  }

  /** Returns the code of a value, or UNKNOWN if the dictionary is full. */
  intern(text: DataView, start: number, end: number): number {
    const values = this.#values;
    return values.count < MAX_CODES ? values.intern(text, start, end, 0) : UNKNOWN;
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
