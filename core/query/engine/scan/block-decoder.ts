/**
 * Decodes the blocks of a task. Rows without the required literals are dropped before they are
 * split, and each buffer is released for reuse after reading: page faults cost a third of decoding.
 */
import { release } from "../../../lib/bytes/release.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import type { Block } from "../../../model/block.ts";
import type { ByteSearch } from "../../../ports/byte-search.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { BlockCodecs } from "../../../storage/chunk/decode.ts";
import type { RowTail } from "../../../storage/chunk/decode-rows.ts";
import { prefilterRows, type RowBytes } from "../../../storage/chunk/prefilter.ts";
import type { LiteralSet } from "../plan/predicate.ts";

const NO_ROWS: RowBytes = { text: new Uint8Array(0), rows: 0 };
/** A literal that is in a larger share of the rows is not used as a prefilter. */
const PREFILTER_SHARE = 1 / 8;

export class BlockDecoder {
  /** For the text of blocks, and nothing else. */
  readonly codecs: BlockCodecs;
  readonly #search: ByteSearch;
  readonly #literals: readonly (readonly Uint8Array[])[];
  /** Literals that every line must contain and that may still be selective. */
  #prefilters: readonly Uint8Array[];
  /** Buffers decompressed here. All others belong to an ingester or a chunk. */
  readonly #own = new WeakSet<Uint8Array>();

  constructor(
    { codecs, search }: { codecs: Codecs; search: ByteSearch },
    literals: readonly LiteralSet[],
  ) {
    this.#search = search;
    this.#literals = literals.map((texts) => texts.map((text) => utf8(text)));
    this.#prefilters = this.#literals.flatMap((some) =>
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
        const wanted = this.#filtered(all, tail);
        if (wanted !== all) this.release(all);
        return wanted;
      },
    };
  }

  /** Invalidates the block's lines. */
  release({ text }: Pick<Block, "text">): void {
    if (this.#own.has(text)) release(text);
  }

  #filtered(all: RowBytes, tail: RowTail): RowBytes {
    const rowsMax = PREFILTER_SHARE * all.rows + 1;
    let best: RowBytes = all;
    let prefilters: Uint8Array[] = [];
    // The first block tells which is the rarest.
    for (const literal of this.#prefilters) {
      const find = (from: number) => this.#search.indexOf(all.text, literal, from);
      const filtered = prefilterRows(all.text, {
        find,
        rowsMax: Math.min(rowsMax, best.rows),
        tail,
      });
      if (filtered !== undefined) [best, prefilters] = [filtered, [literal]];
    }
    this.#prefilters = prefilters;
    const has = (literal: Uint8Array) => this.#search.indexOf(best.text, literal, 0) >= 0;
    return this.#literals.every((some) => some.some(has)) ? best : NO_ROWS;
  }
}
