/** A skip file whole: the outline of a chunk, its fields, and which texts its blocks may have. Drawn in FORMAT.md. */
import { crc32c } from "../bytes/crc32c.ts";
import { ByteCursor } from "../bytes/cursor.ts";
import { release } from "../bytes/release.ts";
import { ByteWriter } from "../bytes/writer.ts";
import { readBlock, readSymbols, readTable } from "../chunk/decode.ts";
import type { Block } from "../model/block.ts";
import type { Digests } from "../model/digests.ts";
import { Corrupt } from "../model/errors.ts";
import type { Fields } from "../model/fields.ts";
import type { FieldsNeed, Outline, OutlineNeed } from "../model/outline.ts";
import type { ValueColumn } from "../model/value-column.ts";
import type { ByteSearch } from "../ports/byte-search.ts";
import type { Codecs } from "../ports/codecs.ts";
import { FileFilters, type Filters } from "./block-filters.ts";
import { decodeDigests, encodeDigests } from "./digests.ts";
import {
  COLUMN_GROWTH,
  capturedFields,
  type FieldTable,
  namedFields,
  readFieldTable,
  type TableReading,
  unreadOf,
  writeFieldTable,
} from "./field-tables.ts";
import { decodeFields, encodeFields, type FieldsHead, fieldsOf } from "./fields.ts";
import { isAnyOf } from "./needed-names.ts";
import { decodeOutline, encodeOutline, inTimeOrder } from "./outline.ts";
import { Packed, writePacked } from "./packed.ts";
import { decodeSlots, encodeSlots, type Slots, slotsOf } from "./slots.ts";
import { filterOf } from "./text-filter.ts";
import { counted } from "./value-column.ts";
import { encodeWords, WordRows } from "./words.ts";

/** `LKS7` */
const MAGIC = 0x4c4b5337;
const HEAD_SIZE = 8;

/** Whether a file that begins so is of the version that is read. */
export function isSkipFile(head: Uint8Array): boolean {
  return head.length >= 4 && new ByteCursor(head).u32() === MAGIC;
}

export interface SkipTools {
  readonly codecs: Codecs;
  readonly search: ByteSearch;
}

/** The skip file of a chunk; undefined for one that has none. `filters` need not be made again. Throws Corrupt when a block is damaged. */
export async function makeSkipFile(
  chunk: Uint8Array,
  tools: SkipTools,
  filters: Filters = [],
): Promise<Uint8Array | undefined> {
  const { codecs } = tools;
  const table = readTable(chunk);
  const symbols = await readSymbols(chunk, table, codecs);
  const blocks: Block[] = [];
  for (const meta of table.blocks)
    blocks.push(await readBlock(chunk, table, meta, symbols, codecs));
  const bytes = await skipFileOf(blocks, tools, { filters, hasDigests: true });
  for (const { text } of blocks) if (text.buffer !== chunk.buffer) release(text);
  return bytes;
}

export interface SkipFileOptions {
  readonly filters?: Filters | undefined;
  /** Only those of stored chunks are compared. */
  readonly hasDigests?: boolean;
}

/** The same of blocks that are decoded. Those that touch must have no entry in common. */
export async function skipFileOf(
  blocks: readonly Block[],
  { codecs, search }: SkipTools,
  { filters = [], hasDigests = false }: SkipFileOptions,
): Promise<Uint8Array | undefined> {
  const all = inTimeOrder(blocks);
  const outline = encodeOutline(all);
  if (outline === undefined) return undefined;
  const fields = fieldsOf(all, search);
  const out = new ByteWriter(blocks.reduce((sum, { text }) => sum + text.length, 0) >> 3);
  out.u32(MAGIC);
  out.u32(0);
  out.uvarint(outline.rows);
  out.uvarint(outline.missing.length);
  for (const name of outline.missing) out.string(name);
  await writePacked(out, outline.bytes, codecs);
  await writePacked(out, encodeWords(all, search), codecs);
  await writeFieldTable(out, fields && { ...fields, head: encodeFields(fields) }, codecs);
  // Where blocks overlap, rows in time order are of no block.
  const areApart = all.length === blocks.filter(({ rows }) => rows > 0).length;
  out.uvarint(blocks.length);
  for (const [index, block] of blocks.entries()) {
    const filter = filters[index] ?? filterOf(block);
    out.uvarint(areApart ? block.rows : 0);
    out.uvarint(filter.length);
    out.raw(filter);
  }
  const digests = hasDigests ? outline.times && encodeDigests(all, outline.times) : undefined;
  await writePacked(out, digests, codecs);
  const slots = slotsOf(all);
  await writeFieldTable(out, slots && { ...slots, head: encodeSlots(slots) }, codecs);
  out.patch32(4, crc32c(out.view(), HEAD_SIZE));
  return out.take();
}

/** Memory that a row of an outline takes, but for its metadata: its time, its size, and its place among the rows of its kind. */
const ROW_BYTES = 12;
/** Memory of the objects that hold a file's sections. */
const FILE_BYTES = 2048;

export class SkipFile {
  /** Bytes of memory, with what has been unpacked so far. */
  size: number;
  readonly filters: FileFilters;
  readonly #grown: () => void;
  /** Names of metadata that the outline lacks. */
  readonly #missing: ReadonlySet<string>;
  readonly #outline: Packed<Outline>;
  readonly #words: Packed<WordRows>;
  readonly #fields: FieldTable<FieldsHead> | undefined;
  /** Earlier files of this version end before these two. */
  readonly #digests: Packed<Digests> | undefined;
  readonly #slots: FieldTable<Slots> | undefined;
  /** How many of the outline's rows each block has; 0 for all where they overlap. */
  readonly #blockRows: number[] = [];

  /** Throws Corrupt. `grown` is told when `size` has become more. */
  constructor(bytes: Uint8Array, grown: () => void = () => {}) {
    this.size = FILE_BYTES + bytes.length;
    this.#grown = grown;
    this.filters = new FileFilters(bytes);
    const cursor = new ByteCursor(bytes);
    const magic = cursor.u32();
    if (magic !== MAGIC) throw new Corrupt(`skip file begins with ${magic.toString(16)}`);
    if (cursor.u32() !== crc32c(bytes, HEAD_SIZE)) throw new Corrupt("skip file is damaged");
    const rows = cursor.uvarint();
    this.#missing = new Set(Array.from({ length: counted(cursor) }, () => cursor.string()));
    this.#outline = this.#section(cursor, decodeOutline, (size) => size + ROW_BYTES * rows);
    this.#words = this.#section(
      cursor,
      (own) => new WordRows(own, rows),
      () => COLUMN_GROWTH * rows,
    );
    const reading = {
      rows,
      section: this.#section.bind(this, cursor) as TableReading<never>["section"],
    };
    this.#fields = readFieldTable(cursor, { ...reading, decodeHead: decodeFields });
    for (let left = counted(cursor); left > 0; left--) {
      this.#blockRows.push(cursor.uvarint());
      this.filters.read(cursor);
    }
    this.#digests = cursor.left > 0 ? this.#section(cursor, decodeDigests) : undefined;
    if (cursor.left > 0)
      this.#slots = readFieldTable(cursor, { ...reading, decodeHead: decodeSlots });
  }

  #section<T>(
    cursor: ByteCursor,
    decode: (bytes: Uint8Array) => T,
    memoryOf = (size: number) => size,
  ): Packed<T> {
    return new Packed(cursor, (bytes) => {
      this.size += memoryOf(bytes.length);
      this.#grown();
      return decode(bytes);
    });
  }

  get blocks(): number {
    return this.#blockRows.length;
  }

  /** Those of `blocks` that have one of the rows with a 1. */
  withRows(blocks: readonly number[], rows: Uint8Array): readonly number[] {
    const ends: number[] = [];
    let end = 0;
    for (const count of this.#blockRows) ends.push((end += count));
    if (end !== rows.length) return blocks;
    return blocks.filter((block) => {
      const row = rows.indexOf(1, ends[block]! - this.#blockRows[block]!);
      return row >= 0 && row < ends[block]!;
    });
  }

  /** About how many bytes `outline` has yet to decode. */
  unread({ fields }: OutlineNeed): number {
    const bytes = this.#outline.unread;
    if (fields === undefined) return bytes;
    // Which slots a pattern wants is not known yet: a column has a byte a row, as the outline has two.
    if (typeof fields.parser !== "string")
      return bytes + (this.#slots?.head.unread ? this.#outline.size : 0);
    return bytes + unreadOf(this.#fields, fields.names);
  }

  /** The lines without their text. Undefined when something is needed that is not here, or damaged. */
  async outline(need: OutlineNeed, codecs: Codecs): Promise<Outline | undefined> {
    if (isAnyOf(this.#missing, need.metadata)) return undefined;
    try {
      const fields = need.fields && (await this.#fieldsOf(need.fields, codecs));
      if (need.fields !== undefined && fields === undefined) return undefined;
      const words: ValueColumn[] = [];
      for (const word of need.words) words.push((await this.#words.value(codecs)).column(word));
      return { ...(await this.#outline.value(codecs)), words, ...(fields && { fields }) };
    } catch (error) {
      if (error instanceof Corrupt) return undefined;
      throw error;
    }
  }

  /** Undefined where there are none, or damaged ones. */
  async digests(codecs: Codecs): Promise<Digests | undefined> {
    try {
      return this.#digests?.size ? await this.#digests.value(codecs) : undefined;
    } catch (error) {
      if (error instanceof Corrupt) return undefined;
      throw error;
    }
  }

  async #fieldsOf({ parser, names }: FieldsNeed, codecs: Codecs): Promise<Fields | undefined> {
    return typeof parser === "string"
      ? this.#fields && (await namedFields(this.#fields, { parser, names }, codecs))
      : this.#slots && (await capturedFields(this.#slots, { parser, names }, codecs));
  }
}
