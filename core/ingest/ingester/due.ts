/** Which chunks should leave memory now, and in which order: those that have waited longest go first. */
import type { Pacer } from "../../lib/concurrency/pacer.ts";
import { NS_PER_MS } from "../../model/time.ts";
import type { Ingester } from "./ingester.ts";
import type { Instance } from "./instance.ts";
import type { MemChunk, Stream } from "./stream.ts";

export type FlushReason = "full" | "idle" | "max_age" | "forced";

export interface DueStream {
  readonly instance: Instance;
  readonly stream: Stream;
}

/** Why a chunk should go now; undefined when it should not. */
export function flushReason(
  { settings, clock }: Ingester["parts"],
  chunk: MemChunk,
  force: boolean,
): FlushReason | undefined {
  if (chunk.flushedMs !== undefined || chunk.builder.rows === 0) return undefined;
  if (force) return "forced";
  if (chunk.closed) return "full";
  if (clock.nowMs() - chunk.lastUpdatedMs > settings.chunkIdlePeriodMs) return "idle";
  const { minTime, maxTime } = chunk.builder.bounds();
  if (maxTime - minTime > BigInt(settings.maxChunkAgeMs) * NS_PER_MS) return "max_age";
  return undefined;
}

/** The streams that have chunks to flush. On the way `empty` is told of those that have no chunk at all. */
export async function dueStreams(
  ingester: Ingester,
  { force, pacer, empty }: { force: boolean; pacer: Pacer; empty: (stream: DueStream) => void },
): Promise<DueStream[]> {
  const due: (DueStream & { sinceMs: number })[] = [];
  for (const instance of ingester.instances()) {
    for (const stream of instance.streams()) {
      if (stream.chunks.length === 0) empty({ instance, stream });
      const chunk = stream.chunks.find((one) => flushReason(ingester.parts, one, force));
      if (chunk !== undefined) due.push({ instance, stream, sinceMs: chunk.lastUpdatedMs });
      await pacer.step();
    }
  }
  return due.sort((a, b) => a.sinceMs - b.sinceMs);
}

/** Runs of streams, none much larger than said: after each the index may be uploaded, and memory lets go. */
export function* portionsOf(
  due: readonly DueStream[],
  { size, bytes }: { size: number; bytes: number },
): Generator<readonly DueStream[]> {
  let first = 0;
  let held = 0;
  for (const [index, stream] of due.entries()) {
    held += packedSize(stream);
    if (index + 1 - first < size && held < bytes) continue;
    yield due.slice(first, index + 1);
    [first, held] = [index + 1, 0];
  }
  if (first < due.length) yield due.slice(first);
}

/** Bytes of chunks that the store does not have. */
function packedSize({ stream }: DueStream): number {
  let size = 0;
  for (const chunk of stream.chunks) size += unstoredSize(chunk);
  return size;
}

/** A stream's chunks are stored one after the other. */
export function largestChunk({ stream }: DueStream): number {
  let size = 0;
  for (const chunk of stream.chunks) size = Math.max(size, unstoredSize(chunk));
  return size;
}

function unstoredSize({ builder, flushedMs }: MemChunk): number {
  return flushedMs === undefined ? builder.compressedSize : 0;
}
