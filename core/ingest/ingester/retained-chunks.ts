/**
 * Keeps indexed chunks in memory for `chunk_retain_period`, and until other processes can see their
 * index file.
 */
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Ingester } from "./ingester.ts";
import type { StreamChunk } from "./put-chunk.ts";

interface IndexedChunk extends StreamChunk {
  readonly indexedMs: number;
}

export interface ReleaseOptions {
  readonly pacer: Pacer;
  /** Called for each stream that has no chunk left. */
  empty(stream: StreamChunk): void;
}

export class RetainedChunks {
  readonly #ingester: Ingester;
  /** In flush order. */
  readonly #chunks: IndexedChunk[] = [];

  constructor(ingester: Ingester) {
    this.#ingester = ingester;
  }

  add(stored: StreamChunk, indexedMs: number): void {
    this.#chunks.push({ ...stored, indexedMs });
  }

  /** Releases the expired chunks. Calls must not overlap. */
  async release({ pacer, empty }: ReleaseOptions): Promise<void> {
    const { settings, clock } = this.#ingester.deps;
    const nowMs = clock.nowMs();
    const oldest = nowMs - settings.chunkRetainPeriodMs;
    const seen = nowMs - settings.indexSeenMs;
    let count = 0;
    for (const retained of this.#chunks) {
      const { stream, chunk, indexedMs } = retained;
      if (chunk.flushedMs! > oldest || indexedMs > seen) break;
      count++;
      stream.removeChunk(chunk);
      // New queries cannot find the chunk. Running ones have leased its blocks or own them.
      for (const block of chunk.builder.blocks) block.release();
      stream.summary = undefined;
      if (stream.chunks.length === 0) empty(retained);
      await pacer.step();
    }
    this.#chunks.splice(0, count);
  }
}
