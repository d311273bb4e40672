/** Collects the values of one field or metadata name in a row group and applies the byte budget. */
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { cleanText, decodeText } from "../../logql/stages/decode-text.ts";
import { unescapeText } from "../../logql/stages/json-unescape.ts";
import { FIRST_VALUE, UNKNOWN } from "../../ports/chunk-index.ts";
import { encodeColumn, NEXT_VALUE } from "./column.ts";
import { IntList } from "./int-list.ts";
import { Interner } from "./interner.ts";

/** How stored bytes become a label value. That is done once per distinct value. */
export const VERBATIM = 0;
export const UNESCAPED = 1;
export const JSON_ESCAPES = 2;
export const LOGFMT_ESCAPES = 3;

/** In place of a value id: the value is not kept. */
export const NO_VALUE = -1;

const MAX_VALUE_BYTES = 1024;
/** A chunk keeps its values if its share of the dictionary is at most this many bytes per value, */
const BYTES_PER_VALUE = 12;
/** or if they occur this often on average, whatever their size. */
const MIN_REPEATS = 4;
/** The other chunks keep theirs if that takes no more than this for all of them. */
const ALLOWANCE_BYTES = 8192;
const MAX_UNIT_BYTES = 4;

/**
 * Interning ids and times only to drop them would be the builder's largest cost. A new, expensive
 * value of the same size as the last scores one point, and any other loses REPEAT_PENALTY. At
 * UNIQUE_SCORE, values of that size are only sampled.
 */
const UNIQUE_SCORE = 1024;
const REPEAT_PENALTY = 32;
const SAMPLE_INTERVAL = 32;

export class ColumnBuilder {
  readonly values = new Interner();
  /** One entry per row that has a value. */
  readonly rows = new IntList();
  readonly ids = new IntList();
  #score = 0;
  #lastSize = 0;
  #unsampled = 0;

  intern(text: DataView, start: number, end: number, form: number): number {
    const { values } = this;
    const size = end - start;
    if (size <= BYTES_PER_VALUE) return values.intern(text, start, end, form);
    if (size > MAX_VALUE_BYTES) return NO_VALUE;
    const isUnique = this.#score === UNIQUE_SCORE && size === this.#lastSize;
    if (isUnique && ++this.#unsampled % SAMPLE_INTERVAL !== 0) return NO_VALUE;
    const next = values.count;
    const id = values.intern(text, start, end, form);
    if (id === next && size === this.#lastSize && valueCost(values, id) > BYTES_PER_VALUE) {
      this.#score = Math.min(UNIQUE_SCORE, this.#score + 1);
    } else this.#score = Math.max(0, this.#score - REPEAT_PENALTY);
    this.#lastSize = size;
    return id;
  }

  /** Rows must ascend strictly. */
  add(row: number, id: number): void {
    this.rows.push(row);
    this.ids.push(id);
  }

  /**
   * The ids, with NO_VALUE throughout chunks that exceed the budget. Deciding by chunk keeps a
   * stream's values even where another stream uses the same name for unique ids.
   */
  affordableIds(chunkEnds: readonly number[]): Int32Array {
    const ids = this.ids.view().slice();
    if (this.values.offsets[this.values.count]! <= ALLOWANCE_BYTES) return ids;
    const counts = countIds(ids, this.values.count);
    const costs = valueCosts(this.values);
    const rows = this.rows.values;
    const expensive: [from: number, end: number][] = [];
    let expensiveBytes = 0;
    let at = 0;
    for (const chunkEnd of chunkEnds) {
      const from = at;
      let bytes = 0;
      let distinct = 0;
      let known = 0;
      for (; at < ids.length && rows[at]! < chunkEnd; at++) {
        const id = ids[at]!;
        if (id === NO_VALUE) continue;
        const share = 1 / counts[id]!;
        bytes += share * costs[id]!;
        distinct += share;
        known++;
      }
      if (bytes <= BYTES_PER_VALUE * known || MIN_REPEATS * distinct <= known) continue;
      expensive.push([from, at]);
      expensiveBytes += bytes;
    }
    if (expensiveBytes > ALLOWANCE_BYTES)
      for (const [from, end] of expensive) ids.fill(NO_VALUE, from, end);
    return ids;
  }

  /** The parts of the section, given the result of `affordableIds`. */
  encode(ids: Int32Array): Uint8Array[] {
    const counts = countIds(ids, this.values.count);
    const repeated: number[] = [];
    for (let id = 0; id < counts.length; id++) if (counts[id]! > 1) repeated.push(id);
    // Frequent values get small codes, which leaves the high byte plane mostly zero.
    repeated.sort((a, b) => counts[b]! - counts[a]!);
    const singles = singleIds(ids, counts);
    const hasMarker = singles.length > 0 && FIRST_VALUE + repeated.length + singles.length > 256;
    // The marker's own dictionary entry repeats a value, so that every entry is a real one.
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
    const codes = translate(ids, codeById);
    return encodeColumn({ rows: this.rows.view(), codes, firstSingle, text: text.view(), sizes });
  }
}

function countIds(ids: Int32Array, distinct: number): Int32Array {
  const counts = new Int32Array(distinct);
  for (let at = 0; at < ids.length; at++) if (ids[at] !== NO_VALUE) counts[ids[at]!]!++;
  return counts;
}

function singleIds(ids: Int32Array, counts: Int32Array): number[] {
  const singles: number[] = [];
  for (let at = 0; at < ids.length; at++) {
    if (ids[at] !== NO_VALUE && counts[ids[at]!] === 1) singles.push(ids[at]!);
  }
  return singles;
}

function translate(ids: Int32Array, codeById: Int32Array): Int32Array {
  const codes = new Int32Array(ids.length);
  for (let at = 0; at < ids.length; at++)
    codes[at] = ids[at] === NO_VALUE ? UNKNOWN : codeById[ids[at]!]!;
  return codes;
}

function valueCosts(values: Interner): Int32Array {
  const costs = new Int32Array(values.count);
  for (let id = 0; id < costs.length; id++) costs[id] = valueCost(values, id);
  return costs;
}

/** In bytes. A number, with or without a unit, packs into half its size. */
function valueCost({ bytes, offsets }: Interner, id: number): number {
  const start = offsets[id]!;
  const end = offsets[id + 1]!;
  let at = start + 1;
  while (at < end && (bytes[at] === 0x2e || (bytes[at]! >= 0x30 && bytes[at]! <= 0x39))) at++;
  return end - at <= MAX_UNIT_BYTES ? (end - start) >> 1 : end - start;
}

function writeValue(out: ByteWriter, { bytes, offsets, hashes }: Interner, id: number): void {
  const start = offsets[id]!;
  const end = offsets[id + 1]!;
  const form = hashes[id]! & 3;
  if (form === VERBATIM || (form === UNESCAPED && isAscii(bytes, start, end))) {
    out.slice(bytes, start, end);
  } else if (form === UNESCAPED) {
    out.text(cleanText(decodeText(bytes, start, end)));
  } else {
    out.text(cleanText(unescapeText(bytes, start, end, { logfmt: form === LOGFMT_ESCAPES }) ?? ""));
  }
}

export function isAscii(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at]! >= 0x80) return false;
  return true;
}
