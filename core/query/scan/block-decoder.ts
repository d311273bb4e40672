/**
 * The texts of the blocks that a part of a query decodes. Rows that lack what is looked for are not even split, and
 * each text gives its memory back when it has been read, so that the next has the same: fresh pages cost a third of decoding.
 */
import { release } from "../../bytes/release.ts";
import { utf8 } from "../../bytes/text.ts";
import type { BlockCodecs } from "../../chunk/decode.ts";
import type { RowTail } from "../../chunk/rows.ts";
import { type RowBytes, siftRows } from "../../chunk/sift-rows.ts";
import type { Block } from "../../model/block.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { Codecs } from "../../ports/codecs.ts";
import type { LiteralSet } from "../plan/predicate.ts";

const NO_ROWS: RowBytes = { text: new Uint8Array(0), rows: 0 };
/** Where more of the rows have a text, all are split. */
const SIFTED_SHARE = 1 / 8;

export class BlockDecoder {
  /** For the text of blocks, and nothing else. */
  readonly codecs: BlockCodecs;
  readonly #search: ByteSearch;
  readonly #needles: readonly (readonly Uint8Array[])[];
  /** Texts that every line must have, as long as they may be rare. */
  #sieves: readonly Uint8Array[];
  /** Others belong to an ingester or to a chunk. */
  readonly #own = new WeakSet<Uint8Array>();

  constructor(
    { codecs, search }: { codecs: Codecs; search: ByteSearch },
    needles: readonly LiteralSet[],
  ) {
    this.#search = search;
    this.#needles = needles.map((texts) => texts.map((text) => utf8(text)));
    this.#sieves = this.#needles.flatMap((some) =>
      some.length === 1 && some[0]!.length > 0 ? some : [],
    );
    this.codecs = {
      ...codecs,
      decompress: (encoding, bytes, options) => {
        const text = codecs.decompress(encoding, bytes, options);
        if (!(text instanceof Promise) && text.buffer !== bytes.buffer) this.#own.add(text);
        return text;
      },
      sift: (all, tail) => {
        const wanted = this.#sifted(all, tail);
        if (wanted !== all) this.release(all);
        return wanted;
      },
    };
  }

  /** The block's lines are void from now on. */
  release({ text }: Pick<Block, "text">): void {
    if (this.#own.has(text)) release(text);
  }

  #sifted(all: RowBytes, tail: RowTail): RowBytes {
    const rowsMax = SIFTED_SHARE * all.rows + 1;
    let [best, sieves]: [RowBytes, Uint8Array[]] = [all, []];
    // The first block tells which is the rarest.
    for (const needle of this.#sieves) {
      const find = (from: number) => this.#search.indexOf(all.text, needle, from);
      const sifted = siftRows(all.text, { find, rowsMax: Math.min(rowsMax, best.rows), tail });
      if (sifted !== undefined) [best, sieves] = [sifted, [needle]];
    }
    this.#sieves = sieves;
    const has = (needle: Uint8Array) => this.#search.indexOf(best.text, needle, 0) >= 0;
    return this.#needles.every((some) => some.some(has)) ? best : NO_ROWS;
  }
}
