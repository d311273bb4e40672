/**
 * Assembles an index segment file from its sections: checksummed byte ranges that each hold one
 * column or index page. Sections are sorted by kind and name, so that a query can fetch related
 * ones in one request. Call `add` for each, then `layOut`, then `write`.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import { compareText } from "../../lib/bytes/text.ts";
import { ByteWriter } from "../../lib/bytes/writer.ts";
import { CHECKSUM_BYTES } from "./footer.ts";

/** The kinds of section, in file order. Kinds that a query tends to read together are adjacent. */
const KINDS = [
  "digests",
  "blockRanges",
  "lengths",
  "field",
  "json",
  "logfmt",
  "metadata",
  "timestamps",
  "terms",
  "postings",
  "gramFilter",
  "ids",
] as const;
export type SectionKind = (typeof KINDS)[number];

export class Section {
  readonly rank: number;
  readonly name: string;
  readonly bytes: Uint8Array;
  /** Assigned by `SectionWriter.layOut`. */
  number = -1;

  constructor(kind: SectionKind, name: string, bytes: Uint8Array) {
    this.rank = KINDS.indexOf(kind);
    this.name = name;
    this.bytes = bytes;
  }

  /** Makes the footer's JSON refer to this section by its number. */
  toJSON(): number {
    return this.number;
  }
}

export class SectionWriter {
  readonly #sections: Section[] = [];
  size = 0;

  get count(): number {
    return this.#sections.length;
  }

  /** Sections of equal kind and name stay in the order in which they were added. */
  add(kind: SectionKind, bytes: Uint8Array, name = ""): Section {
    const section = new Section(kind, name, bytes);
    this.#sections.push(section);
    this.size += bytes.length + CHECKSUM_BYTES;
    return section;
  }

  /**
   * Sorts and numbers the sections. Returns the start offset of each, followed by the end of the
   * last.
   */
  layOut(): Uint32Array {
    this.#sections.sort((a, b) => a.rank - b.rank || compareText(a.name, b.name));
    const offsets = new Uint32Array(this.#sections.length + 1);
    for (const [number, section] of this.#sections.entries()) {
      section.number = number;
      offsets[number + 1] = offsets[number]! + section.bytes.length + CHECKSUM_BYTES;
    }
    return offsets;
  }

  write(footer: Uint8Array): Uint8Array {
    const out = new ByteWriter(this.size + footer.length);
    for (const { bytes } of this.#sections) {
      out.raw(bytes);
      out.u32(crc32c(bytes));
    }
    out.raw(footer);
    return out.view();
  }
}
