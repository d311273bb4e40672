/**
 * Reads the exact size of small chunks: an index knows whole KiB, so a stream of a few lines would weigh nothing
 * or twice as much. Where a question is about few chunks, the small ones among them are looked at, each once.
 */

import type { CacheRegion } from "../../cache/cache.ts";
import { readTable } from "../../chunk/decode.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Away, Corrupt } from "../../model/errors.ts";
import type { IndexedSeries } from "../index/found.ts";
import { SMALL_BYTES } from "../index/weigh.ts";
import type { ChunkPlace } from "../sink.ts";
import type { ChunkStore } from "./chunks.ts";

/** Chunks of a question that are looked at; of more the sums are right enough. */
export const LOOKED_AT_MAX = 64;
const CACHE_BYTES = 1 << 20;
const ENTRY_BYTES = 128;

export class SmallChunks {
  readonly #chunks: ChunkStore;
  /** KiB by place. */
  readonly #known: CacheRegion<number>;

  constructor(chunks: ChunkStore) {
    this.#chunks = chunks;
    this.#known = chunks.memory.region("chunk_sizes", { maxBytes: CACHE_BYTES });
  }

  /** The same chunks, the small ones with a size that is no whole number of KiB. */
  async exact(
    { stream, chunks }: IndexedSeries,
    of: {
      readonly tenant: string;
      readonly signal?: AbortSignal | undefined;
      /** As `Select.wholeKb`: what the index has then stands, unless it is nothing. */
      readonly wholeKb?: boolean | undefined;
    },
  ): Promise<IndexedSeries> {
    const { tenant, signal, wholeKb } = of;
    const { fingerprint } = stream;
    const sized = chunks.map(async (ref): Promise<ChunkRef> => {
      if (ref.kb * 1024 >= SMALL_BYTES || (wholeKb && ref.kb > 0)) return ref;
      return { ...ref, kb: await this.#kbOf({ tenant, fingerprint, ref }, signal) };
    });
    return { stream, chunks: await Promise.all(sized) };
  }

  async #kbOf(place: ChunkPlace, signal: AbortSignal | undefined): Promise<number> {
    const { tenant, fingerprint, ref } = place;
    const key = `${tenant} ${fingerprint} ${ref.fromMs} ${ref.checksum}`;
    let kb = this.#known.get(key);
    if (kb !== undefined) return kb;
    try {
      kb = (await this.#read(place, signal)) ?? ref.kb;
    } catch (error) {
      // The index knows it well enough until the store is back.
      if (error instanceof Away) return ref.kb;
      throw error;
    }
    this.#known.set(key, kb, ENTRY_BYTES);
    return kb;
  }

  /** Undefined for a chunk that is gone or damaged: whoever reads its lines is told of that. */
  async #read(place: ChunkPlace, signal: AbortSignal | undefined): Promise<number | undefined> {
    try {
      const object = await this.#chunks.get(place, signal);
      if (object === undefined) return undefined;
      const { blocks } = readTable(object.chunk);
      return blocks.reduce((sum, { uncompressedSize }) => sum + uncompressedSize, 0) / 1024;
    } catch (error) {
      if (error instanceof Corrupt) return undefined;
      throw error;
    }
  }
}
