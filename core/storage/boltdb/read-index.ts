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
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Label } from "../../model/labels.ts";
import type { SchemaVersion } from "../../model/schema.ts";
import { TENANT_LABEL } from "../tsdb/table.ts";
import { IndexWriter } from "../tsdb/writer.ts";
import { type BoltEntry, readBoltFile } from "./read-file.ts";
import type { ByteSource } from "./scan-pages.ts";
import { SeriesInterner } from "./series-interner.ts";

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
  return { bytes: converter.write(tenant), schema: converter.schema };
}

/** Entry kinds. The kind is stored as an ASCII digit before the final zero byte of the key. */
const CHUNK_ENTRY = 0x33;
const SERIES_ENTRY = 0x37;
const LABEL_ENTRY = 0x38;
const LABEL_NAMES_ENTRY = 0x39;

const MINUS = 0x2d;
const COLON = 0x3a;
const SLASH = 0x2f;
/** The length of a series ID, which is a SHA-256 hash in unpadded base64. */
const SERIES_ID_LENGTH = 43;

// The columns of the converter's two tables. Column 0 of each is the series number.
const LABEL_COLUMN = { name: 1, value: 2 } as const;
const CHUNK_COLUMN = {
  fingerprintHigh: 1,
  fingerprintLow: 2,
  fromMs: 3,
  throughMs: 4,
  checksum: 5,
} as const;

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

  add(bucket: string, { bytes, keyStart, valueStart, end }: BoltEntry): void {
    // Every key ends with a zero byte, the kind, and another zero byte.
    const kind = bytes[valueStart - 2];
    if (valueStart - keyStart < 4 || bytes[valueStart - 1] !== 0 || bytes[valueStart - 3] !== 0) {
      throw new Corrupt(`${fromUtf8(bytes, keyStart, valueStart)} is not an index entry`);
    }
    // Series and label name entries add nothing to what the label and chunk entries say.
    if (kind === SERIES_ENTRY) return;
    if (kind === LABEL_NAMES_ENTRY) {
      this.#hasLabelNameEntries = true;
      return;
    }
    const rowEnd = bytes.indexOf(0, keyStart);
    if (kind === CHUNK_ENTRY) this.#addChunk(bytes, { keyStart, rowEnd, end: valueStart - 3 });
    else if (kind === LABEL_ENTRY) this.#addLabel(bytes, { keyStart, rowEnd, valueStart, end });
    else throw new Corrupt(`entry of kind ${kind} in bucket ${bucket}`);
  }

  /**
   * Adds a label entry. Its key is `<shard>:<tenant>:d<day>:logs:<name> \0 <value hash> \0 <series
   * ID>`. Schema v9 omits the shard.
   */
  #addLabel(
    bytes: Uint8Array,
    offsets: { keyStart: number; rowEnd: number; valueStart: number; end: number },
  ): void {
    const hashEnd = bytes.indexOf(0, offsets.rowEnd + 1);
    const isSameRow = this.#lastRow.isSame(bytes, offsets.keyStart, offsets.rowEnd);
    if (!isSameRow)
      this.#row = this.#parseLabelRow(fromUtf8(bytes, offsets.keyStart, offsets.rowEnd));
    if (!this.#lastValue.isSame(bytes, offsets.rowEnd, hashEnd) || !isSameRow) {
      this.#value = this.#internText(fromUtf8(bytes, offsets.valueStart, offsets.end));
    }
    const { tenant, name } = this.#row;
    this.#labels.add(this.#series.intern(tenant, bytes, hashEnd + 1), name, this.#value);
  }

  /**
   * Adds a chunk entry. Its key is `<tenant>:d<day>:<series ID> \0 <time offset> \0\0 <chunk key>`.
   */
  #addChunk(bytes: Uint8Array, offsets: { keyStart: number; rowEnd: number; end: number }): void {
    const tenantEnd = bytes.indexOf(COLON, offsets.keyStart);
    if (!this.#lastTenant.isSame(bytes, offsets.keyStart, tenantEnd)) {
      this.#tenant = this.#internTenant(fromUtf8(bytes, offsets.keyStart, tenantEnd));
    }
    const series = this.#series.intern(this.#tenant, bytes, offsets.rowEnd - SERIES_ID_LENGTH);
    const chunkKeyStart = bytes.indexOf(0, offsets.rowEnd + 1) + 2;
    // The chunk key starts with "<tenant>/", which is skipped.
    const fingerprintStart = chunkKeyStart + (tenantEnd - offsets.keyStart) + 1;
    const key = new ChunkKeyReader(bytes, fingerprintStart, offsets.end);
    const [high, low] = key.readFingerprint();
    if (key.separator === SLASH) this.#hasV12ChunkKeys = true;
    const fromMs = key.readNumber();
    const throughMs = key.readNumber();
    const checksum = key.readNumber();
    if (!key.isValid)
      throw new Corrupt(`${fromUtf8(bytes, chunkKeyStart, offsets.end)} is not a chunk key`);
    this.#chunks.add(series, high, low, fromMs, throughMs, checksum);
  }

  #parseLabelRow(text: string): { tenant: number; name: number } {
    // Matches `[<shard>:]<tenant>:d<day>:logs:<label name>`.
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
    return this.#textNumbers.getOrInsertComputed(text, () => this.#texts.push(text) - 1);
  }

  write(onlyTenant: string | undefined): Uint8Array {
    const writer = new IndexWriter({ version: 2 });
    const { count } = this.#series;
    const getLabelRows = this.#labels.groupByFirstColumn(count);
    const getChunkRows = this.#chunks.groupByFirstColumn(count);
    for (let series = 0; series < count; series++) {
      const tenant = this.#tenants[this.#series.getTenant(series)]!;
      const rows = getChunkRows(series);
      if (rows.length === 0 || (onlyTenant !== undefined && tenant !== onlyTenant)) continue;
      // The index lists each label once per day.
      const values = new Map(Array.from(getLabelRows(series), (row) => this.#readLabel(row)));
      if (values.size === 0) throw new Corrupt(`a stream of ${tenant} has chunks and no labels`);
      if (onlyTenant === undefined && !values.has(TENANT_LABEL)) values.set(TENANT_LABEL, tenant);
      const labels = [...values].sort(([a], [b]) => compareText(a, b));
      const high = BigInt(this.#chunks.cell(rows[0]!, CHUNK_COLUMN.fingerprintHigh));
      const low = BigInt(this.#chunks.cell(rows[0]!, CHUNK_COLUMN.fingerprintLow));
      const chunks = Array.from(rows, (row) => this.#readChunk(row));
      writer.add(labels, (high << 32n) | low, chunks);
    }
    this.#labels.free();
    this.#chunks.free();
    return writer.finish();
  }

  #readLabel(row: number): Label {
    const name = this.#labels.cell(row, LABEL_COLUMN.name);
    return [this.#texts[name]!, this.#texts[this.#labels.cell(row, LABEL_COLUMN.value)]!];
  }

  #readChunk(row: number): ChunkRef {
    return {
      fromMs: this.#chunks.cell(row, CHUNK_COLUMN.fromMs),
      throughMs: this.#chunks.cell(row, CHUNK_COLUMN.throughMs),
      checksum: this.#chunks.cell(row, CHUNK_COLUMN.checksum),
      kb: 0,
      entries: 0,
    };
  }
}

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
    const isNegative = this.#bytes[this.#offset] === MINUS;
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
    if (byte >= 0x30 && byte <= 0x39) return byte - 0x30; // "0" to "9"
    if (byte >= 0x61 && byte <= 0x66) return byte - 0x61 + 10; // "a" to "f"
    this.separator = byte;
    if (byte !== COLON && byte !== SLASH) this.#isInvalid = true;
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
    if (size === this.#size) {
      let index = 0;
      while (index < size && this.#bytes[index] === bytes[start + index]) index++;
      if (index === size) return true;
    }
    if (size > this.#bytes.length) this.#bytes = new Uint8Array(2 * size);
    for (let position = 0; position < size; position++)
      this.#bytes[position] = bytes[start + position]!;
    this.#size = size;
    return false;
  }
}

type Cells = Float64Array | Uint32Array;

/** A table of numbers in one typed array, whose rows can be grouped by their first column. */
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
    const position = this.#columnCount * this.#count++;
    const columnCount = this.#columnCount;
    if (position + columnCount > this.#cells.length) {
      const larger = growArray(this.#cells);
      this.free();
      this.#cells = larger;
    }
    const cells = this.#cells;
    cells[position] = first;
    cells[position + 1] = second;
    if (columnCount > 2) cells[position + 2] = third;
    if (columnCount > 3) cells[position + 3] = fourth;
    if (columnCount > 4) cells[position + 4] = fifth;
    if (columnCount > 5) cells[position + 5] = sixth;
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
    // A counting sort: count each group, turn the counts into start offsets, then place the rows.
    const groupStarts = new Uint32Array(count + 1);
    for (let row = 0; row < this.#count; row++) groupStarts[this.cell(row, 0) + 1]!++;
    for (let first = 0; first < count; first++) groupStarts[first + 1]! += groupStarts[first]!;
    const next = groupStarts.slice();
    const rows = new Uint32Array(this.#count);
    for (let row = 0; row < this.#count; row++) rows[next[this.cell(row, 0)]!++] = row;
    return (first) => rows.subarray(groupStarts[first]!, groupStarts[first + 1]!);
  }
}
