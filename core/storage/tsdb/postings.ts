/**
 * Reads the inverted index of a TSDB file. For each label name and value, a "postings list" holds
 * the ascending references of the series that have that label. An offset table, sorted by name and
 * value bytes, locates the lists, which are read on demand. Its first entry has an empty name and
 * lists every series.
 */
import type { ByteCursor } from "../../lib/bytes/cursor.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { ByteWindow, type ReadableBytes } from "../../lib/spill/byte-window.ts";
import { Corrupt } from "../../model/errors.ts";
import { POSTINGS_KEYS } from "./layout.ts";
import { NO_REFS, type Refs } from "./refs.ts";
import { readSection, verifySection } from "./section.ts";
import { SLICE_BYTES, TextRegion } from "./strings.ts";

/** The smallest table entry: one byte each for the key count, two string lengths and an offset. */
const MIN_ENTRY_BYTES = 4;

/** The entries of one label name: `start` up to, not including, `end`. */
interface NameEntries {
  readonly name: string;
  readonly start: number;
  end: number;
  /** The label's values, decoded on first use. */
  values?: readonly string[];
}

export class Postings {
  readonly #table: ByteWindow;
  readonly #lists: ByteWindow;
  readonly #texts: TextRegion;
  readonly #tableOffset: number;
  readonly #names = new Map<string, NameEntries>();
  /**
   * For each entry, the offset of its value's length prefix, relative to `#tableOffset`. The file
   * offset of its postings list follows the value.
   */
  readonly #valueOffsets: Uint32Array;

  /** `bytes` is the whole index file, and `offset` is that of its postings offset table. */
  constructor(bytes: ReadableBytes, offset: number) {
    const table = (this.#table = new ByteWindow(bytes));
    this.#lists = new ByteWindow(bytes);
    const { start, end } = verifySection(table, offset, "postings table");
    this.#tableOffset = start;
    this.#texts = new TextRegion(table, start, end);
    const count = table.seek(start, 4).u32();
    if (count * MIN_ENTRY_BYTES > end - table.position)
      throw new Corrupt(`${count} postings claimed in ${end - table.position} bytes`);
    this.#valueOffsets = new Uint32Array(count);
    this.#readTable(count, end);
  }

  /** The approximate memory used in addition to the file's bytes. */
  get heldBytes(): number {
    let decodedValues = 0;
    for (const { values } of this.#names.values()) decodedValues += values?.length ?? 0;
    const arrayBytes = this.#valueOffsets.byteLength;
    // A decoded value costs a string slice and an 8-byte array slot.
    return arrayBytes + decodedValues * (SLICE_BYTES + 8) + this.#texts.heldBytes;
  }

  /** Label names in byte order. */
  names(): string[] {
    return [...this.#names.keys()].filter((name) => name !== "");
  }

  /** Returns the values of a label in byte order, or an empty list for an unknown label. */
  values(name: string): readonly string[] {
    const entries = this.#names.get(name);
    if (entries === undefined) return [];
    if (entries.values !== undefined) return entries.values;
    const values = Array.from({ length: entries.end - entries.start }, (_, index) =>
      this.#valueAt(entries.start + index),
    );
    if (this.#table.source instanceof Uint8Array) entries.values = values;
    return values;
  }

  /** Visits `values(name)`. Those of a file on disk are not all held at once. */
  forEachValue(name: string, visit: (value: string, index: number) => void): void {
    if (this.#table.source instanceof Uint8Array) return void this.values(name).forEach(visit);
    const { start = 0, end = 0 } = this.#names.get(name) ?? {};
    for (let entry = start; entry < end; entry++) visit(this.#valueAt(entry), entry - start);
  }

  valueCount(name: string): number {
    const entries = this.#names.get(name);
    return entries === undefined ? 0 : entries.end - entries.start;
  }

  /** Returns the series that have this label value. */
  list(name: string, value: string): Refs {
    const entries = this.#names.get(name);
    if (entries === undefined) return NO_REFS;
    const target = utf8(value);
    let low = entries.start;
    let high = entries.end;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compareValue(middle, target) < 0) low = middle + 1;
      else high = middle;
    }
    if (low === entries.end || this.#compareValue(low, target) !== 0) return NO_REFS;
    return this.#readList(low);
  }

  /** The series with the value at this index of `values(name)`. */
  listAt(name: string, index: number): Refs {
    const entries = this.#names.get(name);
    return entries === undefined ? NO_REFS : this.#readList(entries.start + index);
  }

  /** Every series of the file. */
  all(): Refs {
    return this.list("", "");
  }

  #readTable(count: number, end: number): void {
    const table = this.#table;
    // Comparing bytes avoids decoding the name of every entry.
    let nameBytes = new Uint8Array(0);
    let entries: NameEntries | undefined;
    for (let entry = 0; entry < count; entry++) {
      const keys = table.uvarintAt(table.position);
      if (keys !== POSTINGS_KEYS) throw new Corrupt(`entry ${entry} of postings has ${keys} keys`);
      const nameSize = table.uvarintAt(table.position);
      const nameEnd = table.position + nameSize;
      if (nameEnd > end) throw new Corrupt(`entry ${entry} of postings ends after its table`);
      const cursor = table.seek(table.position, nameSize);
      if (entries === undefined || compareBytes(cursor, nameSize, nameBytes) !== 0) {
        nameBytes = Uint8Array.from(cursor.take(nameSize));
        const name = fromUtf8(nameBytes);
        if (this.#names.has(name)) throw new Corrupt(`postings of ${name} are not contiguous`);
        entries = { name, start: entry, end: entry };
        this.#names.set(name, entries);
      }
      entries.end++;
      this.#valueOffsets[entry] = nameEnd - this.#tableOffset;
      this.#readListOffset(entry);
    }
    if (table.position !== end)
      throw new Corrupt(`${count} postings end at ${table.position}, their table at ${end}`);
  }

  #valueAt(entry: number): string {
    return this.#texts.textAt(this.#tableOffset + this.#valueOffsets[entry]!);
  }

  /** Leaves the table's window at the start of the value. */
  #readValueSize(entry: number): number {
    return this.#table.uvarintAt(this.#tableOffset + this.#valueOffsets[entry]!);
  }

  #readListOffset(entry: number): number {
    const size = this.#readValueSize(entry);
    return this.#table.uvarintAt(this.#table.position + size);
  }

  #compareValue(entry: number, target: Uint8Array): number {
    const size = this.#readValueSize(entry);
    return compareBytes(this.#table.seek(this.#table.position, size), size, target);
  }

  /** Throws Corrupt if any list is damaged. */
  verify(): void {
    for (let entry = 0; entry < this.#valueOffsets.length; entry++) this.#openList(entry);
  }

  /** Returns a cursor over the references of a list. */
  #openList(entry: number): ByteCursor {
    const payload = readSection(this.#lists, this.#readListOffset(entry), "postings list");
    const count = payload.u32();
    if (4 * count !== payload.remaining) {
      throw new Corrupt(`${count} series claimed in ${payload.remaining} bytes of postings`);
    }
    return payload;
  }

  #readList(entry: number): Refs {
    const payload = this.#openList(entry);
    const count = payload.remaining / 4;
    const refs = new Uint32Array(count);
    for (let index = 0; index < count; index++) refs[index] = payload.u32();
    return refs;
  }
}

/** Compares the next `size` bytes of the cursor with `target`, without advancing. */
function compareBytes({ bytes, offset }: ByteCursor, size: number, target: Uint8Array): number {
  for (let index = 0; index < size && index < target.length; index++) {
    const order = bytes[offset + index]! - target[index]!;
    if (order !== 0) return order;
  }
  return size - target.length;
}
