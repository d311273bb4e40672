/**
 * Decodes the blocks of a query task, with two optimizations. Rows that lack the literals required
 * by the query's filters are dropped before the block is parsed. Decompression buffers are reused,
 * because page faults on new buffers take a third of the decoding time.
 */

import { release } from "../../../lib/bytes/release.ts";
import { searchBytes } from "../../../lib/bytes/search.ts";
import { utf8 } from "../../../lib/bytes/text.ts";
import type { Block } from "../../../model/block.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { BlockCodecs } from "../../../storage/chunk/decode.ts";
import type { RowTail } from "../../../storage/chunk/decode-rows.ts";
import { prefilterRows, type RowBytes } from "../../../storage/chunk/prefilter.ts";
import type { LiteralSet } from "../plan/predicate.ts";

const NO_ROWS: RowBytes = { text: new Uint8Array(0), rows: 0 };

/**
 * Wraps the codecs for one task. A line can match the query only if it contains at least one
 * literal from each set in `literals`.
 */
export class BlockDecoder {
  /**
   * Codecs with both optimizations applied. Their `prefilter` hook drops rows between decompression and
   * parsing. Use them only to decode the rows of blocks.
   */
  readonly codecs: BlockCodecs;
  readonly #literals: readonly (readonly Uint8Array[])[];
  /** Literals that every line must contain and that may still be selective. */
  #prefilters: readonly Uint8Array[];
  /**
   * The buffers that this decoder allocated and may release. Other buffers belong to an ingester or
   * a chunk.
   */
  readonly #ownedBuffers = new WeakSet<Uint8Array>();

  constructor({ codecs }: { codecs: Codecs }, literals: readonly LiteralSet[]) {
    this.#literals = literals.map((texts) => texts.map((text) => utf8(text)));
    this.#prefilters = this.#literals.flatMap((literalSet) =>
      literalSet.length === 1 && literalSet[0]!.length > 0 ? literalSet : [],
    );
    this.codecs = {
      ...codecs,
      decompress: (encoding, bytes, options) => {
        const text = codecs.decompress(encoding, bytes, options);
        if (text.buffer !== bytes.buffer) this.#ownedBuffers.add(text);
        return text;
      },
      prefilter: (allRows, tail) => {
        if (!FAST_PATHS.blockPrefilter.isEnabled) return allRows;
        const candidates = this.#filterRows(allRows, tail);
        if (candidates === allRows) return allRows;
        FAST_PATHS.blockPrefilter.uses++;
        this.release(allRows);
        return candidates;
      },
    };
  }

  /** Releases the block's buffer for reuse. Its lines must not be read afterwards. */
  release({ text }: Pick<Block, "text">): void {
    if (this.#ownedBuffers.has(text)) release(text);
  }

  #filterRows(allRows: RowBytes, tail: RowTail): RowBytes {
    const maxRows = FAST_PATHS.blockPrefilter.thresholds.maxRowFraction * allRows.rows + 1;
    let best: RowBytes = allRows;
    let prefilters: Uint8Array[] = [];
    // Try every candidate literal on the first block, and keep only the most selective for later
    // blocks.
    for (const literal of this.#prefilters) {
      const find = (from: number) => searchBytes(allRows.text, literal, from);
      const filtered = prefilterRows(allRows.text, {
        find,
        maxRows: Math.min(maxRows, best.rows),
        tail,
      });
      if (filtered !== undefined) {
        best = filtered;
        prefilters = [literal];
      }
    }
    this.#prefilters = prefilters;
    const has = (literal: Uint8Array) => searchBytes(best.text, literal, 0) >= 0;
    return this.#literals.every((literalSet) => literalSet.some(has)) ? best : NO_ROWS;
  }
}
