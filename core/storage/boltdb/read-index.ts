/**
 * Converts a file of Loki's BoltDB index to a TSDB index.
 *
 * The file has one entry for each label of a stream and one for each chunk, in any order. The
 * converter collects both kinds in numeric tables and joins them by series at the end. BoltDB does
 * not record chunk sizes, so every chunk gets an entry count and a size of 0.
 */

import { growArray } from "../../lib/bytes/copy.ts";
import { release } from "../../lib/bytes/release.ts";
import { compareText, fromUtf8 } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { Corrupt } from "../../model/errors.ts";
import type { SchemaVersion } from "../../model/schema.ts";
import { ChunkColumns } from "../tsdb/chunk-columns.ts";
import { writeChunkColumns } from "../tsdb/chunk-list.ts";
import { MergedTenant } from "../tsdb/merged-tenant.ts";
import type { RawSeries } from "../tsdb/series-walk.ts";
import { TENANT_LABEL } from "../tsdb/table.ts";
import { writeIndex } from "../tsdb/write-merged.ts";
import { type BoltEntry, readBoltFile } from "./read-file.ts";
import type { ByteSource } from "./scan-pages.ts";

export interface ConvertedIndex {
  /** The index in TSDB format. */
  readonly bytes: Uint8Array;
  /**
   * The schema version inferred from the entries. v13 has the same entries as v12, so it is
   * reported as v12.
   */
  readonly schema: SchemaVersion;
}

/**
 * Reads a BoltDB index file and converts it. If `tenant` is given, the result has only that
 * tenant's series, without the tenant label. Throws Corrupt.
 */
export async function readBoltIndex(source: ByteSource, tenant?: string): Promise<ConvertedIndex> {
  const converter = new BoltIndexConverter();
  await readBoltFile(source, (bucket, entry) => converter.add(bucket, entry));
  return { bytes: await converter.write(tenant), schema: converter.schema };
}

/** Entry kinds. The kind is stored as an ASCII digit before the final zero byte of the key. */
const CHUNK = 0x33;
const SERIES = 0x37;
const LABEL = 0x38;
const NAMES = 0x39;
const COLON = 0x3a;
const SLASH = 0x2f;
/** The length of a series ID, which is a SHA-256 hash in unpadded base64. */
const SERIES_ID_LENGTH = 43;

class BoltIndexConverter {
  readonly #series = new SeriesInterner();
  readonly #tenants: string[] = [];
  /** One row per label, with the columns: series number, interned name, interned value. */
  readonly #labels = new RowTable(3, Uint32Array);
  readonly #texts: string[] = [];
  readonly #textNumbers = new Map<string, number>();
  /**
   * One row per chunk, with the columns: series number, fingerprint (high, low), start, end,
   * checksum.
   */
  readonly #chunks = new RowTable(6, Float64Array);
  readonly #columns = new ChunkColumns();
  /** Scratch space for the labels of the series being written. */
  #pairs = new Uint32Array(64);
  /**
   * These detect whether an entry repeats the row key, label value or tenant of the previous entry.
   * If so, the parsed form in the fields below is reused.
   */
  readonly #lastRow = new RepeatDetector();
  readonly #lastValue = new RepeatDetector();
  readonly #lastTenant = new RepeatDetector();
  #row = { tenant: 0, name: 0 };
  #value = 0;
  #tenant = 0;
  #hasRowShards = false;
  #hasLabelNameEntries = false;
  #hasV12ChunkKeys = false;

  get schema(): SchemaVersion {
    if (this.#hasV12ChunkKeys) return "v12";
    if (this.#hasLabelNameEntries) return "v11";
    return this.#hasRowShards ? "v10" : "v9";
  }

  add(bucket: string, { bytes, keyAt, valueAt, end }: BoltEntry): void {
    const kind = bytes[valueAt - 2];
    if (valueAt - keyAt < 4 || bytes[valueAt - 1] !== 0 || bytes[valueAt - 3] !== 0) {
      throw new Corrupt(`${fromUtf8(bytes, keyAt, valueAt)} is not an index entry`);
    }
    if (kind === SERIES) return;
    if (kind === NAMES) {
      this.#hasLabelNameEntries = true;
      return;
    }
    const rowEnd = bytes.indexOf(0, keyAt);
    if (kind === CHUNK) this.#addChunk(bytes, { keyAt, rowEnd, end: valueAt - 3 });
    else if (kind === LABEL) this.#addLabel(bytes, { keyAt, rowEnd, valueAt, end });
    else throw new Corrupt(`entry of kind ${kind} in bucket ${bucket}`);
  }

  /**
   * Adds a label entry. Its key is `<shard>:<tenant>:d<day>:logs:<name> \0 <value hash> \0 <series
   * ID>`. Schema v9 omits the shard.
   */
  #addLabel(
    bytes: Uint8Array,
    offsets: { keyAt: number; rowEnd: number; valueAt: number; end: number },
  ): void {
    const hashEnd = bytes.indexOf(0, offsets.rowEnd + 1);
    const isSameRow = this.#lastRow.isSame(bytes, offsets.keyAt, offsets.rowEnd);
    if (!isSameRow) this.#row = this.#parseLabelRow(fromUtf8(bytes, offsets.keyAt, offsets.rowEnd));
    if (!this.#lastValue.isSame(bytes, offsets.rowEnd, hashEnd) || !isSameRow) {
      this.#value = this.#internText(fromUtf8(bytes, offsets.valueAt, offsets.end));
    }
    const { tenant, name } = this.#row;
    this.#labels.add(this.#series.intern(tenant, bytes, hashEnd + 1), name, this.#value);
  }

  /**
   * Adds a chunk entry. Its key is `<tenant>:d<day>:<series ID> \0 <time offset> \0\0 <chunk key>`.
   */
  #addChunk(bytes: Uint8Array, offsets: { keyAt: number; rowEnd: number; end: number }): void {
    const tenantEnd = bytes.indexOf(COLON, offsets.keyAt);
    if (!this.#lastTenant.isSame(bytes, offsets.keyAt, tenantEnd)) {
      this.#tenant = this.#internTenant(fromUtf8(bytes, offsets.keyAt, tenantEnd));
    }
    const series = this.#series.intern(this.#tenant, bytes, offsets.rowEnd - SERIES_ID_LENGTH);
    const chunkKeyAt = bytes.indexOf(0, offsets.rowEnd + 1) + 2;
    const key = new ChunkKeyReader(bytes, chunkKeyAt + tenantEnd - offsets.keyAt + 1, offsets.end);
    const [high, low] = key.readFingerprint();
    if (key.separator === SLASH) this.#hasV12ChunkKeys = true;
    const fromMs = key.readNumber();
    const throughMs = key.readNumber();
    const checksum = key.readNumber();
    if (!key.isValid)
      throw new Corrupt(`${fromUtf8(bytes, chunkKeyAt, offsets.end)} is not a chunk key`);
    this.#chunks.add(series, high, low, fromMs, throughMs, checksum);
  }

  #parseLabelRow(text: string): { tenant: number; name: number } {
    const match = /^(?:(\d+):)?([^:]+):d-?\d+:logs:(.+)$/s.exec(text);
    if (match === null) throw new Corrupt(`${text} is not a label row`);
    const [, shard, tenant, name] = match;
    if (shard !== undefined) this.#hasRowShards = true;
    return { tenant: this.#internTenant(tenant!), name: this.#internText(name!) };
  }

  #internTenant(name: string): number {
    const index = this.#tenants.indexOf(name);
    return index < 0 ? this.#tenants.push(name) - 1 : index;
  }

  #internText(text: string): number {
    let number = this.#textNumbers.get(text);
    if (number === undefined) {
      number = this.#texts.push(text) - 1;
      this.#textNumbers.set(text, number);
    }
    return number;
  }

  async write(onlyTenant: string | undefined): Promise<Uint8Array> {
    const label = onlyTenant === undefined ? this.#internText(TENANT_LABEL) : undefined;
    const merged = new MergedTenant(this.#texts);
    const { count } = this.#series;
    const labels = this.#labels.groupByFirstColumn(count);
    const chunks = this.#chunks.groupByFirstColumn(count);
    const list = new ByteWriter();
    for (let series = 0; series < count; series++) {
      const tenant = this.#tenants[this.#series.getTenant(series)]!;
      const rows = chunks(series);
      if (rows.length === 0 || (onlyTenant !== undefined && tenant !== onlyTenant)) continue;
      const labelRows = labels(series);
      if (labelRows.length === 0)
        throw new Corrupt(`a stream of ${tenant} has chunks and no labels`);
      const tenantLabel =
        label === undefined ? undefined : ([label, this.#internText(tenant)] as const);
      const pairs = this.#buildLabelPairs(labelRows, tenantLabel);
      merged.add(this.#buildRawSeries(rows, list), pairs, pairs.length / 2);
    }
    this.#labels.free();
    this.#chunks.free();
    const file = new ByteWriter(64 * 1024);
    await writeIndex(merged, 2, (piece) => file.raw(piece));
    return file.take();
  }

  /**
   * Returns a series' labels as alternating interned names and values, sorted by name. Repeats are
   * dropped, since the index lists each label once per day.
   */
  #buildLabelPairs(rows: Uint32Array, tenant: readonly [number, number] | undefined): Uint32Array {
    if (2 * rows.length + 2 > this.#pairs.length) this.#pairs = new Uint32Array(4 * rows.length);
    const pairs = this.#pairs;
    let size = 0;
    const add = (name: number, value: number) => {
      let at = size;
      while (at > 0 && compareText(this.#texts[pairs[at - 2]!]!, this.#texts[name]!) > 0) at -= 2;
      if (at > 0 && pairs[at - 2] === name) return;
      pairs.copyWithin(at + 2, at, size);
      pairs[at] = name;
      pairs[at + 1] = value;
      size += 2;
    };
    for (const row of rows) add(this.#labels.cell(row, 1), this.#labels.cell(row, 2));
    if (tenant !== undefined) add(...tenant);
    return pairs.subarray(0, size);
  }

  /** Builds the form of a series that the TSDB merger takes. */
  #buildRawSeries(rows: Uint32Array, list: ByteWriter): RawSeries {
    const columns = this.#columns;
    columns.clear();
    const cells = this.#chunks;
    for (const row of rows) {
      columns.add(cells.cell(row, 3), cells.cell(row, 4), cells.cell(row, 5), 0, 0);
    }
    list.reset();
    writeChunkColumns(list, columns);
    return {
      fingerprintHigh: this.#chunks.cell(rows[0]!, 1),
      fingerprintLow: this.#chunks.cell(rows[0]!, 2),
      refs: NO_REFS,
      pairs: 0,
      count: columns.count,
      chunksAt: 0,
      end: list.size,
      bytes: list.view(),
    };
  }
}

const NO_REFS = new Uint32Array();

/**
 * Parses the chunk key of an index entry: `<fingerprint>:<from>:<through>:<checksum>` in hex, with
 * a slash after the fingerprint from v12 on. It allocates no string, since there is a key for every
 * chunk.
 */
class ChunkKeyReader {
  readonly #bytes: Uint8Array;
  readonly #end: number;
  #offset: number;
  #isInvalid = false;
  /** The byte that ended the last number; 0 at the end of the key. */
  separator = 0;

  constructor(bytes: Uint8Array, offset: number, end: number) {
    this.#bytes = bytes;
    this.#offset = offset;
    this.#end = end;
  }

  /** Whether the whole key was read without an invalid character. */
  get isValid(): boolean {
    return !this.#isInvalid && this.separator === 0;
  }

  /** Reads the 64-bit fingerprint as two 32-bit halves. */
  readFingerprint(): readonly [high: number, low: number] {
    let high = 0;
    let low = 0;
    for (let digit = this.#readDigit(); digit >= 0; digit = this.#readDigit()) {
      high = ((high << 4) | (low >>> 28)) >>> 0;
      low = ((low << 4) | digit) >>> 0;
    }
    return [high, low];
  }

  /** Reads a number below 2^53. Timestamps before 1970 are negative. */
  readNumber(): number {
    const isNegative = this.#bytes[this.#offset] === 0x2d;
    if (isNegative) this.#offset++;
    let value = 0;
    for (let digit = this.#readDigit(); digit >= 0; digit = this.#readDigit())
      value = value * 16 + digit;
    return isNegative ? -value : value;
  }

  /** Reads one hex digit. Returns -1 at the end of a number. */
  #readDigit(): number {
    if (this.#offset >= this.#end) {
      this.separator = 0;
      return -1;
    }
    const byte = this.#bytes[this.#offset++]!;
    if (byte >= 0x30 && byte <= 0x39) return byte - 0x30;
    if (byte >= 0x61 && byte <= 0x66) return byte - 0x57;
    this.separator = byte;
    if (byte !== 0x3a && byte !== 0x2f) this.#isInvalid = true;
    return -1;
  }
}

/** Detects a repeated byte sequence. Entries are sorted, so most start like the previous one. */
class RepeatDetector {
  #bytes = new Uint8Array(256);
  #size = -1;

  /** Returns whether `bytes[start, end)` equals the input of the last call, and remembers it. */
  isSame(bytes: Uint8Array, start: number, end: number): boolean {
    const size = end - start;
    let index = size === this.#size ? 0 : size + 1;
    while (index < size && this.#bytes[index] === bytes[start + index]) index++;
    if (index === size) return true;
    if (size > this.#bytes.length) this.#bytes = new Uint8Array(2 * size);
    for (let at = 0; at < size; at++) this.#bytes[at] = bytes[start + at]!;
    this.#size = size;
    return false;
  }
}

// A table of numbers in one typed array, whose rows can be grouped by their first column.

type Cells = Float64Array | Uint32Array;

class RowTable {
  readonly #columnCount: number;
  #cells: Cells;
  #count = 0;

  constructor(columnCount: number, ArrayType: new (size: number) => Cells) {
    this.#columnCount = columnCount;
    this.#cells = new ArrayType(1024);
  }

  /** Takes the cells as separate arguments, to avoid allocating an array for each row. */
  add(first: number, second: number, third = 0, fourth = 0, fifth = 0, sixth = 0): void {
    const at = this.#columnCount * this.#count++;
    const columnCount = this.#columnCount;
    if (at + columnCount > this.#cells.length) {
      const larger = growArray(this.#cells);
      this.free();
      this.#cells = larger;
    }
    const cells = this.#cells;
    cells[at] = first;
    cells[at + 1] = second;
    if (columnCount > 2) cells[at + 2] = third;
    if (columnCount > 3) cells[at + 3] = fourth;
    if (columnCount > 4) cells[at + 4] = fifth;
    if (columnCount > 5) cells[at + 5] = sixth;
  }

  /** Releases the memory. The table cannot be read afterwards. */
  free(): void {
    release(new Uint8Array(this.#cells.buffer));
  }

  cell(row: number, column: number): number {
    return this.#cells[this.#columnCount * row + column]!;
  }

  /**
   * Returns a function that lists the rows with a given value in the first column, in insertion
   * order. All values in that column must be below `count`.
   */
  groupByFirstColumn(count: number): (first: number) => Uint32Array {
    const ends = new Uint32Array(count + 1);
    for (let row = 0; row < this.#count; row++) ends[this.cell(row, 0) + 1]!++;
    for (let first = 0; first < count; first++) ends[first + 1]! += ends[first]!;
    const next = ends.slice();
    const rows = new Uint32Array(this.#count);
    for (let row = 0; row < this.#count; row++) rows[next[this.cell(row, 0)]!++] = row;
    return (first) => rows.subarray(ends[first]!, ends[first + 1]!);
  }
}

// Assigns consecutive numbers to the series of a file, by tenant and id, without allocating
// strings. An id is a hash, so its first twenty characters are enough to identify it.

/**
 * A lookup key has six 32-bit words: the tenant's number, then five words that each pack four
 * characters of the series ID.
 */
const KEY_WORDS = 6;

class SeriesInterner {
  #count = 0;
  #keys = new Uint32Array(KEY_WORDS * 512);
  /**
   * A hash table with open addressing. A slot holds a series number plus one, or 0 if it is free.
   */
  #slots = new Uint32Array(1024);
  readonly #key = new Uint32Array(KEY_WORDS);

  get count(): number {
    return this.#count;
  }

  /**
   * Returns the number of the series whose ID starts at `bytes[at]`. A new series gets the next
   * free number.
   */
  intern(tenant: number, bytes: Uint8Array, at: number): number {
    const key = this.#key;
    key[0] = tenant;
    for (let word = 1; word < KEY_WORDS; word++, at += 4) {
      key[word] =
        (bytes[at]! << 21) | (bytes[at + 1]! << 14) | (bytes[at + 2]! << 7) | bytes[at + 3]!;
    }
    const slot = this.#findSlot(key, 0);
    const stored = this.#slots[slot]!;
    if (stored > 0) return stored - 1;
    const number = this.#count++;
    if (KEY_WORDS * this.#count > this.#keys.length) this.#keys = growArray(this.#keys);
    this.#keys.set(key, KEY_WORDS * number);
    this.#slots[slot] = number + 1;
    if (2 * this.#count > this.#slots.length) this.#rehash();
    return number;
  }

  getTenant(number: number): number {
    return this.#keys[KEY_WORDS * number]!;
  }

  /** Returns the slot that holds the key starting at `from`, or the free slot for it. */
  #findSlot(key: Uint32Array, from: number): number {
    const mask = this.#slots.length - 1;
    const hash = Math.imul(
      key[from + 1]! ^ Math.imul(key[from + 2]! + key[from]!, 0x9e3779b1),
      0x85ebca6b,
    );
    for (let slot = (hash ^ (hash >>> 15)) & mask; ; slot = (slot + 1) & mask) {
      const number = this.#slots[slot]! - 1;
      if (number < 0 || this.#hasKey(number, key, from)) return slot;
    }
  }

  #hasKey(number: number, key: Uint32Array, from: number): boolean {
    for (let word = 0; word < KEY_WORDS; word++) {
      if (this.#keys[KEY_WORDS * number + word] !== key[from + word]) return false;
    }
    return true;
  }

  #rehash(): void {
    this.#slots = new Uint32Array(2 * this.#slots.length);
    for (let number = 0; number < this.#count; number++) {
      this.#slots[this.#findSlot(this.#keys, KEY_WORDS * number)] = number + 1;
    }
  }
}
