/**
 * Keeps indexed chunks readable for `chunk_retain_period`, and until other processes can see their
 * index file.
 */

import type { Clock } from "../../ports/clock.ts";
import type { Meter } from "../../ports/meter.ts";
import type { RecentLines } from "../recent/recent-lines.ts";
import type { Chunk, Stream } from "./active-stream.ts";
import type { InstanceMap } from "./instance.ts";
import type { IngesterSettings } from "./settings.ts";

/**
 * Between the release of a chunk and its stored segment, queries must scan its text, which slows the
 * builder further. Streams that began together are due together, and their segments take minutes. The
 * wait must be shorter than the hour for which processed deletes stay filters.
 */
const MAX_SEGMENT_WAIT_MS = 30 * 60_000;

export interface RetainedChunksDeps {
  readonly lines: RecentLines<Stream>;
  readonly instances: InstanceMap;
  readonly settings: IngesterSettings;
  readonly clock: Clock;
  readonly meter: Meter;
}

export class RetainedChunks {
  readonly #deps: RetainedChunksDeps;
  /** When each chunk was indexed, by the monotonic clock. */
  readonly #indexedMs = new Map<Chunk, number>();

  constructor(deps: RetainedChunksDeps) {
    this.#deps = deps;
  }

  add(chunk: Chunk, indexedMs: number): void {
    const { chunkRetainPeriodMs, indexVisibilityDelayMs } = this.#deps.settings;
    chunk.indexed = true;
    chunk.flushedMs ??= indexedMs;
    chunk.expiresMs = Math.max(
      chunk.flushedMs + chunkRetainPeriodMs,
      indexedMs + indexVisibilityDelayMs,
    );
    this.#indexedMs.set(chunk, indexedMs);
  }

  /**
   * Releases the expired chunks, and returns whether there were any. With `awaitsSegments`, one that
   * has rows in an indexed part stays until its stored segment is written.
   */
  release({ awaitsSegments }: { awaitsSegments: boolean }): boolean {
    const { lines, clock } = this.#deps;
    const nowMs = clock.ticksMs();
    const indexedPart = awaitsSegments ? lines.parts.findLast(({ index }) => index) : undefined;
    const countBefore = this.#indexedMs.size;
    for (const [chunk, indexedMs] of this.#indexedMs) {
      const waits = chunk.segment?.isQueued && chunk.firstPart <= (indexedPart?.number ?? -1);
      if (chunk.expiresMs! > nowMs || (waits && indexedMs + MAX_SEGMENT_WAIT_MS > nowMs)) continue;
      // New queries cannot find the chunk, and running ones have a view of its rows.
      this.#indexedMs.delete(chunk);
      lines.chunks.delete(chunk.key);
      const { chunks } = chunk.stream;
      chunks.splice(chunks.indexOf(chunk), 1);
      if (chunks.length === 0) this.#remove(chunk.stream);
    }
    return this.#indexedMs.size < countBefore;
  }

  /** Removes the streams of which no line was ever accepted. */
  removeEmptyStreams(): void {
    for (const instance of this.#deps.instances)
      for (const stream of instance.streams()) if (stream.chunks.length === 0) this.#remove(stream);
  }

  #remove(stream: Stream): void {
    const { instances, meter } = this.#deps;
    const { tenant } = stream;
    instances.get(tenant)!.remove(stream);
    meter.count("loki_ingester_streams_removed_total", 1, { tenant });
  }
}
