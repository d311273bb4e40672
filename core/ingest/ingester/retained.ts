/**
 * Chunks that an index file in the store names, and that memory still has: for `chunk_retain_period`, until other processes see
 * that file.
 */
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Ingester } from "./ingester.ts";
import type { ChunkOfStream } from "./put-chunk.ts";

interface IndexedChunk extends ChunkOfStream {
  readonly indexedMs: number;
}

export interface Releasing {
  readonly pacer: Pacer;
  /** Told of each stream that has no chunk left. */
  empty(stream: ChunkOfStream): void;
}

export class RetainedChunks {
  readonly #ingester: Ingester;
  /** First stored first. */
  readonly #chunks: IndexedChunk[] = [];

  constructor(ingester: Ingester) {
    this.#ingester = ingester;
  }

  add(stored: ChunkOfStream, indexedMs: number): void {
    this.#chunks.push({ ...stored, indexedMs });
  }

  /** Lets go of those whose time is over. One call at a time. */
  async release({ pacer, empty }: Releasing): Promise<void> {
    const { settings, clock } = this.#ingester.parts;
    const nowMs = clock.nowMs();
    const oldest = nowMs - settings.chunkRetainPeriodMs;
    const seen = nowMs - settings.indexSeenMs;
    let count = 0;
    for (const retained of this.#chunks) {
      const { stream, chunk, indexedMs } = retained;
      if (chunk.flushedMs! > oldest || indexedMs > seen) break;
      count++;
      stream.removeChunk(chunk);
      // No query finds it any more; those that did have a loan of its blocks, or have them for good.
      for (const block of chunk.builder.blocks) block.release();
      stream.held = undefined;
      if (stream.chunks.length === 0) empty(retained);
      await pacer.step();
    }
    this.#chunks.splice(0, count);
  }
}
