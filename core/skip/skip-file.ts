/** A skip file as it is read: the outline of a chunk, its fields, and which texts its blocks may have. Drawn in FORMAT.md. */
import { crc32c } from "../bytes/crc32c.ts";
import { ByteCursor } from "../bytes/cursor.ts";
import { release } from "../bytes/release.ts";
import type { Digests } from "../model/digests.ts";
import { Corrupt } from "../model/errors.ts";
import type { Fields } from "../model/fields.ts";
import type { Label } from "../model/labels.ts";
import type { FieldsNeed, Outline, OutlineNeed } from "../model/outline.ts";
import type { ValueColumn } from "../model/value-column.ts";
import type { Codecs } from "../ports/codecs.ts";
import { FileFilters } from "./block-filters.ts";
import { decodeDigests } from "./digests.ts";
import {
  capturedFields,
  type FieldTable,
  namedFields,
  readFieldTable,
  type TableReading,
  unreadOf,
} from "./field-tables.ts";
import { decodeFields, type FieldsHead } from "./fields.ts";
import { isAnyOf } from "./needed-names.ts";
import { OutlineReader } from "./outline-reader.ts";
import { Packed, Section } from "./packed.ts";
import { decodeSlots, type Slots } from "./slots.ts";
import { counted } from "./value-column.ts";
import { mayHaveValue } from "./value-filter.ts";
import { WordRows } from "./words.ts";

/** `LKS7` */
export const MAGIC = 0x4c4b5337;
export const HEAD_SIZE = 8;

/** Whether a file that begins so is of the version that is read. */
export function isSkipFile(head: Uint8Array): boolean {
  return head.length >= 4 && new ByteCursor(head).u32() === MAGIC;
}

/** Memory of the objects that hold a file's sections. */
const FILE_BYTES = 2048;

export class SkipFile {
  /** Bytes of memory, with what has been unpacked so far. */
  size: number;
  readonly filters: FileFilters;
  readonly #bytes: Uint8Array;
  readonly #grown: Outline["grown"];
  /** Names of metadata that the outline lacks. */
  readonly #missing: ReadonlySet<string>;
  readonly #outline: OutlineReader;
  readonly #words: Packed<WordRows>;
  readonly #fields: FieldTable<FieldsHead> | undefined;
  /** Earlier files of this version end before these three. */
  readonly #digests: Packed<Digests> | undefined;
  readonly #slots: FieldTable<Slots> | undefined;
  readonly #values: Uint8Array | undefined;
  /** How many of the outline's rows each block has; 0 for all where they overlap. */
  readonly #blockRows: number[] = [];

  /** Throws Corrupt. `grown` is told when `size` has changed. */
  constructor(bytes: Uint8Array, grown: () => void = () => {}) {
    this.size = FILE_BYTES + bytes.length;
    this.#bytes = bytes;
    this.#grown = (more) => {
      this.size += more;
      grown();
    };
    this.filters = new FileFilters(bytes);
    const cursor = new ByteCursor(bytes);
    const magic = cursor.u32();
    if (magic !== MAGIC) throw new Corrupt(`skip file begins with ${magic.toString(16)}`);
    if (cursor.u32() !== crc32c(bytes, HEAD_SIZE)) throw new Corrupt("skip file is damaged");
    const rows = cursor.uvarint();
    this.#missing = new Set(Array.from({ length: counted(cursor) }, () => cursor.string()));
    this.#outline = new OutlineReader(new Section(cursor), this.#grown);
    this.#words = this.#section(cursor, (own) => new WordRows(own, rows, this.#grown));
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
    if (cursor.left > 0) this.#values = cursor.take(cursor.uvarint());
  }

  #section<T>(
    cursor: ByteCursor,
    decode: (bytes: Uint8Array) => T,
    memoryOf = (size: number) => size,
  ): Packed<T> {
    return new Packed(cursor, (bytes) => {
      this.#grown(memoryOf(bytes.length));
      return decode(bytes);
    });
  }

  /** Gives its bytes back at once. It may still be asked: what was unpacked stays, and of the rest it then knows nothing. */
  release(): void {
    release(this.#bytes);
  }

  get blocks(): number {
    return this.#blockRows.length;
  }

  /** False when no row has this pair of metadata. Of names that have a column the outline tells. */
  mayHave([name, value]: Label): boolean {
    return !this.#values?.length || !this.#missing.has(name) || mayHaveValue(this.#values, value);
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
  unread(need: OutlineNeed): number {
    const { fields } = need;
    const bytes = this.#outline.unread(need);
    if (fields === undefined) return bytes;
    // Which slots a pattern wants is not known yet: a column has a byte a row, as the outline has two.
    if (typeof fields.parser !== "string")
      return bytes + (this.#slots?.head.unread ? this.#outline.section.size : 0);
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
      return { ...(await this.#outline.read(need, codecs)), words, ...(fields && { fields }) };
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
