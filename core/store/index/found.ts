/** What one index file, or what is not in a file yet, has for a question. */
import type { ChunkColumns } from "../../index/chunk-columns.ts";
import type { StreamId } from "../../model/block.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { StreamVolume } from "../../ports/log-source.ts";

export interface IndexedSeries {
  readonly stream: StreamId;
  readonly chunks: readonly ChunkRef[];
}

/** The end is not part of it. */
export interface IndexWindow {
  readonly fromMs: number;
  readonly throughMs: number;
  /** As `Select.wholeKb`. */
  readonly wholeKb?: boolean;
}

export interface Found {
  /** Whether each stream is there once. */
  readonly distinct: boolean;
  isEmpty(): boolean;
  /** Adds the chunks of the stream at this place of `streams()` to columns. */
  gather(at: number, chunks: ChunkColumns): void;
  streams(): StreamId[];
  series(): IndexedSeries[];
  volumes(): StreamVolume[];
  names(): Iterable<string>;
}
