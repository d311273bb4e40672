/**
 * Builds a dictionary-encoded column: the values of one parsed field or metadata name across the
 * log lines ("rows") of several chunks. Columns are stored in index segments, and let queries avoid
 * reading chunks.
 *
 * For each row, the caller interns the value and adds the resulting ID. At the end it applies the
 * size budget and encodes the column, which renumbers the IDs into stored codes by frequency.
 * Values that are long and rarely repeat, such as UUIDs, get the code UNKNOWN; queries read those
 * from the chunk. Empty values are always kept, so the column still tells which rows have a value.
 */
import { toDataView } from "../../lib/bytes/copy.ts";
import { IntList } from "../../lib/bytes/int-list.ts";
import { Interner } from "../../lib/bytes/interner.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { decodeText, sanitizeText } from "../../logql/stages/decode-text.ts";
import { unescapeText } from "../../logql/stages/json-unescape.ts";
import { type Column, FIRST_VALUE, UNKNOWN } from "../../ports/chunk-index.ts";
import { encodeColumn, NEXT_VALUE } from "./column.ts";

/**
 * The forms of a raw value. VERBATIM bytes are stored as they are. UNESCAPED text has no escape
 * sequences, but may need its invalid UTF-8 cleaned up. The other two forms contain escape
 * sequences, which are decoded once per distinct value.
 */
export const VERBATIM = 0;
export const UNESCAPED = 1;
export const JSON_ESCAPES = 2;
export const LOGFMT_ESCAPES = 3;
/** The interner keeps the form in these bits of a value's hash. */
const FORM_MASK = 0b11;

/** The ID of a value that is not stored. */
export const NO_VALUE = -1;

const MAX_VALUE_BYTES = 1024;
/**
 * A chunk's values are kept if its share of the dictionary is at most this many bytes per value.
 */
const MAX_AVERAGE_VALUE_BYTES = 12;
/**
 * A chunk's values are also kept, regardless of size, if they occur at least this often on average.
 */
const MIN_REPEATS = 4;
/**
 * Values such as URL paths have a few frequent ones and a long tail, and dashboards rank them. They
 * are kept at twice the usual size if they occur this often on average.
 */
const MIN_TAIL_REPEATS = 2;
/**
 * Chunks that meet no condition keep their values only if those total at most this many bytes.
 */
const ALLOWANCE_BYTES = 8192;
/** The longest suffix, such as "ms", with which a value still counts as a number. */
const MAX_UNIT_BYTES = 4;

/**
 * Unique IDs and timestamps would be dropped in the end, so a heuristic avoids interning them. It
 * looks for a run of long, new values of equal length. Each such value adds 1 to a score, and any
 * other long value subtracts REPEAT_PENALTY. Once the score reaches UNIQUE_SCORE, only one in
 * SAMPLE_INTERVAL values of that length is interned.
 */
const UNIQUE_SCORE = 1024;
const REPEAT_PENALTY = 32;
const SAMPLE_INTERVAL = 32;

/** Values up to this size are always interned. */
const MAX_SHORT_VALUE_BYTES = MAX_AVERAGE_VALUE_BYTES;

/** The values of a column, without its rows. */
export type ValueDictionary = Omit<Column, "codes">;

export class ColumnBuilder {
  readonly values = new Interner();
  /** Parallel lists of the rows that have a value, and of those values' IDs. */
  readonly rows = new IntList();
  readonly ids = new IntList();
  /** The caller clears this if it adds NO_VALUE for a row that may have no non-empty value. */
  hasExactPresence = true;
  #uniquenessScore = 0;
  #lastSize = 0;
  #sampleCounter = 0;

  /**
   * Returns the ID of the value `text[start, end)`, or NO_VALUE if it is too long or appears to be
   * unique.
   */
  intern(text: DataView, start: number, end: number, form: number): number {
    const { values } = this;
    const size = end - start;
    if (size <= MAX_SHORT_VALUE_BYTES) return values.intern(text, start, end, form);
    if (size > MAX_VALUE_BYTES) return NO_VALUE;
    const isUnique = this.#uniquenessScore === UNIQUE_SCORE && size === this.#lastSize;
    if (isUnique && ++this.#sampleCounter % SAMPLE_INTERVAL !== 0) return NO_VALUE;
    // A value that receives this ID is new.
    const nextId = values.count;
    const id = values.intern(text, start, end, form);
    if (
      id === nextId &&
      size === this.#lastSize &&
      valueCost(values, id) > MAX_AVERAGE_VALUE_BYTES
    ) {
      this.#uniquenessScore = Math.min(UNIQUE_SCORE, this.#uniquenessScore + 1);
    } else this.#uniquenessScore = Math.max(0, this.#uniquenessScore - REPEAT_PENALTY);
    this.#lastSize = size;
    return id;
  }

  get hasEmptyValue(): boolean {
    const { values } = this;
    for (let id = 0; id < values.count; id++) if (values.size(id) === 0) return true;
    return false;
  }

  /** Records the value ID of a row. Rows must ascend strictly. */
  add(row: number, id: number): void {
    this.rows.push(row);
    this.ids.push(id);
  }

  /**
   * Returns a copy of `ids` with NO_VALUE for all rows of the chunks that exceed the size budget.
   * `chunkEnds` has the exclusive end row of each chunk. Deciding per chunk keeps one stream's
   * values even if another stream uses the same name for unique IDs.
   */
  selectIdsWithinBudget(chunkEnds: readonly number[]): Int32Array {
    const ids = this.ids.values.slice(0, this.ids.length);
    // The last offset is the total size of all distinct values.
    if (this.values.offsets[this.values.count]! <= ALLOWANCE_BYTES) return ids;
    const counts = countIds(ids, this.values.count);
    const costs = valueCosts(this.values);
    const rows = this.rows.values;
    const overBudgetRanges: [from: number, end: number][] = [];
    let overBudgetBytes = 0;
    let position = 0;
    for (const chunkEnd of chunkEnds) {
      const from = position;
      let bytes = 0;
      let distinct = 0;
      let valueCount = 0;
      for (; position < ids.length && rows[position]! < chunkEnd; position++) {
        const id = ids[position]!;
        if (id === NO_VALUE) continue;
        // The cost of a value is divided among the rows that have it.
        const share = 1 / counts[id]!;
        bytes += share * costs[id]!;
        distinct += share;
        valueCount++;
      }
      const areShort = bytes <= MAX_AVERAGE_VALUE_BYTES * valueCount;
      const areRepeated = MIN_REPEATS * distinct <= valueCount;
      const haveLongTail =
        MIN_TAIL_REPEATS * distinct <= valueCount &&
        bytes <= 2 * MAX_AVERAGE_VALUE_BYTES * valueCount;
      if (areShort || areRepeated || haveLongTail) continue;
      overBudgetRanges.push([from, position]);
      overBudgetBytes += bytes;
    }
    if (overBudgetBytes > ALLOWANCE_BYTES)
      for (const [from, end] of overBudgetRanges) this.#dropNonEmpty(ids.subarray(from, end));
    return ids;
  }

  #dropNonEmpty(ids: Int32Array): void {
    for (let position = 0; position < ids.length; position++) {
      const id = ids[position]!;
      if (id !== NO_VALUE && this.values.size(id) > 0) ids[position] = NO_VALUE;
    }
  }

  /** Encodes the column, given the result of `selectIdsWithinBudget`. */
  encode(ids: Int32Array): Uint8Array[] {
    const counts = countIds(ids, this.values.count);
    const repeated: number[] = [];
    for (let id = 0; id < counts.length; id++) if (counts[id]! > 1) repeated.push(id);
    // Frequent values get small codes, which leaves the high byte plane mostly zero.
    repeated.sort((a, b) => counts[b]! - counts[a]!);
    const singles = findSingleUseIds(ids, counts);
    const hasMarker = singles.length > 0 && FIRST_VALUE + repeated.length + singles.length > 256;
    // If the codes do not fit in one byte, all values that occur once share the marker code
    // NEXT_VALUE. The marker occupies a dictionary slot, which is filled with a copy of a real
    // value so that readers never see an invented one.
    const order = (hasMarker ? [singles[0]!] : []).concat(repeated, singles);
    const firstSingle = hasMarker ? FIRST_VALUE + 1 + repeated.length : 0;
    const codeById = new Int32Array(counts.length);
    const sizes = new Int32Array(FIRST_VALUE + order.length + 1);
    const text = new ByteWriter();
    for (let code = FIRST_VALUE; code < FIRST_VALUE + order.length; code++) {
      const id = order[code - FIRST_VALUE]!;
      const before = text.size;
      writeValue(text, this.values, id);
      sizes[code + 1] = text.size - before;
      codeById[id] = hasMarker && code >= firstSingle ? NEXT_VALUE : code;
    }
    const codes = idsToCodes(ids, codeById);
    return encodeColumn({
      rows: this.rows.view(),
      codes,
      firstSingle,
      text: text.take(),
      sizes,
      hasExactPresence: this.hasExactPresence,
    });
  }
}

const NOT_INTERNED = -2;

/** Adds values of a stored column to a builder, interning each distinct one only once. */
export class ValueCopier {
  readonly #source: ValueDictionary;
  readonly #sourceView: DataView;
  readonly #target: ColumnBuilder;
  readonly #idByCode: Int32Array;

  constructor(source: ValueDictionary, target: ColumnBuilder) {
    this.#source = source;
    this.#sourceView = toDataView(source.text);
    this.#target = target;
    this.#idByCode = new Int32Array(source.offsets.length).fill(NOT_INTERNED);
    this.#idByCode.fill(NO_VALUE, 0, FIRST_VALUE);
  }

  add(targetRow: number, sourceCode: number): void {
    if (this.#idByCode[sourceCode] === NOT_INTERNED) this.#intern(sourceCode);
    this.#target.add(targetRow, this.#idByCode[sourceCode]!);
  }

  #intern(code: number): void {
    const { offsets } = this.#source;
    const start = offsets[code]!;
    const end = offsets[code + 1]!;
    // Both forms leave ASCII unchanged, but only UNESCAPED shares its ID with a newly parsed value.
    const form = isAscii(this.#sourceView, start, end) ? UNESCAPED : VERBATIM;
    this.#idByCode[code] = this.#target.values.intern(this.#sourceView, start, end, form);
  }
}

function countIds(ids: Int32Array, distinct: number): Int32Array {
  const counts = new Int32Array(distinct);
  for (let position = 0; position < ids.length; position++)
    if (ids[position] !== NO_VALUE) counts[ids[position]!]!++;
  return counts;
}

/** Returns the IDs that occur exactly once, in row order. */
function findSingleUseIds(ids: Int32Array, counts: Int32Array): number[] {
  const singles: number[] = [];
  for (let position = 0; position < ids.length; position++) {
    if (ids[position] !== NO_VALUE && counts[ids[position]!] === 1) singles.push(ids[position]!);
  }
  return singles;
}

function idsToCodes(ids: Int32Array, codeById: Int32Array): Int32Array {
  const codes = new Int32Array(ids.length);
  for (let position = 0; position < ids.length; position++)
    codes[position] = ids[position] === NO_VALUE ? UNKNOWN : codeById[ids[position]!]!;
  return codes;
}

function valueCosts(values: Interner): Int32Array {
  const costs = new Int32Array(values.count);
  for (let id = 0; id < costs.length; id++) costs[id] = valueCost(values, id);
  return costs;
}

/**
 * Estimates a value's stored size in bytes. A number, with or without a unit, is assumed to
 * compress by half.
 */
function valueCost({ bytes, offsets }: Interner, id: number): number {
  const start = offsets[id]!;
  const end = offsets[id + 1]!;
  // The first byte is not examined, which allows for a sign.
  let position = start + 1;
  while (position < end && isDigitOrDot(bytes[position]!)) position++;
  return end - position <= MAX_UNIT_BYTES ? (end - start) >> 1 : end - start;
}

function isDigitOrDot(byte: number): boolean {
  return byte === 0x2e || (byte >= 0x30 && byte <= 0x39);
}

function writeValue(out: ByteWriter, { bytes, view, offsets, hashes }: Interner, id: number): void {
  const start = offsets[id]!;
  const end = offsets[id + 1]!;
  const form = hashes[id]! & FORM_MASK;
  if (form === VERBATIM || (form === UNESCAPED && isAscii(view, start, end))) {
    out.copy(view, start, end);
  } else if (form === UNESCAPED) {
    out.text(sanitizeText(decodeText(bytes, start, end)));
  } else {
    out.text(
      sanitizeText(unescapeText(bytes, start, end, { logfmt: form === LOGFMT_ESCAPES }) ?? ""),
    );
  }
}

function isAscii(view: DataView, start: number, end: number): boolean {
  let bits = 0;
  let position = start;
  for (; position + 4 <= end; position += 4) bits |= view.getInt32(position, true);
  for (; position < end; position++) bits |= view.getUint8(position);
  return (bits & 0x80808080) === 0;
}
