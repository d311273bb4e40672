/**
 * Chunks that an index file in the store names, and that memory still has: for `chunk_retain_period`, until other processes see
 * that file.
 */
import type { Pacer } from "../concurrency/pacer.ts";
import type { Ingester } from "./ingester.ts";
import type { ChunkOfStream } from "./put-chunk.ts";

interface IndexedChunk extends ChunkOfStream {
  readonly indexedMs: number;
  /** Of memory. */
  readonly bytes: number;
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
  #bytes = 0;

  constructor(ingester: Ingester) {
    this.#ingester = ingester;
  }

  add(stored: ChunkOfStream, indexedMs: number): void {
    const bytes = stored.chunk.builder.memoryBytes;
    this.#chunks.push({ ...stored, indexedMs, bytes });
    this.#bytes += bytes;
  }

  /** Lets go of those whose time is over. One call at a time. */
  async release({ pacer, empty }: Releasing): Promise<void> {
    const { settings, clock, released } = this.#ingester.parts;
    const nowMs = clock.nowMs();
    const [oldest, seen] = [nowMs - settings.chunkRetainPeriodMs, nowMs - settings.indexSeenMs];
    const before = this.#bytes;
    let count = 0;
    for (const retained of this.#chunks) {
      const { stream, chunk, indexedMs, bytes } = retained;
      if (chunk.flushedMs! > oldest || indexedMs > seen) break;
      count++;
      this.#bytes -= bytes;
      const at = stream.chunks.indexOf(chunk);
      if (at >= 0) stream.chunks.splice(at, 1);
      // No query finds it any more; those that did have a loan of its blocks, or have them for good.
      for (const block of chunk.builder.blocks) block.release();
      stream.held = undefined;
      if (stream.chunks.length === 0) empty(retained);
      await pacer.step();
    }
    this.#chunks.splice(0, count);
    if (before > this.#bytes) released?.(before - this.#bytes);
  }
}
