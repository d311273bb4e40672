/**
 * Decides which chunks to flush and when: it selects full, idle and old chunks, groups their
 * streams into batches, and triggers early flushes under memory pressure.
 */

import type { Pacer } from "../../lib/concurrency/pacer.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Instance } from "./instance.ts";
import type { IngesterSettings } from "./settings.ts";
import type { FlushReason, MemChunk, Stream } from "./stream.ts";

const STREAMS_PER_STEP = 256;

export interface FlushPolicyDeps {
  readonly settings: IngesterSettings;
  readonly clock: Clock;
}

/** A stream selected for flushing, and the tenant instance that holds it. */
export interface DueStream {
  readonly instance: Instance;
  readonly stream: Stream;
  /**
   * The stream's chunks when a forced flush of replicas began. A replica that reaches the stream
   * after another has closed them would otherwise upload their successors too.
   */
  readonly forcedChunks?: readonly MemChunk[] | undefined;
}

/** Returns why a chunk should be flushed now, or undefined. */
export function flushReason(
  { settings, clock }: FlushPolicyDeps,
  chunk: MemChunk,
  force: boolean,
  nowMs = clock.ticksMs(),
): FlushReason | undefined {
  if (chunk.flushedMs !== undefined || chunk.builder.rows === 0) return undefined;
  if (force) return "forced";
  if (chunk.closed) return chunk.closeReason ?? "full";
  if (nowMs - chunk.lastUpdatedMs > settings.chunkIdlePeriodMs) return "idle";
  if (chunk.builder.lastMs - chunk.builder.firstMs + 1 < settings.maxChunkAgeMs) return undefined;
  const { minTime, maxTime } = chunk.builder.bounds();
  if (Number(maxTime - minTime) > settings.maxChunkAgeMs * 1e6) return "max_age";
  return undefined;
}

/**
 * Returns the streams with chunks to flush, longest waiting first. Calls `onEmptyStream` for each
 * stream that has no chunks.
 *
 * A forced flush has the same order on all replicas. One that reached a stream long after its owner
 * would keep a chunk that the others have released, which every query must compare with the store.
 */
export async function findStreamsToFlush(
  instances: Iterable<Instance>,
  deps: FlushPolicyDeps,
  {
    force,
    pacer,
    onEmptyStream,
  }: { force: boolean; pacer: Pacer; onEmptyStream: (stream: DueStream) => void },
): Promise<DueStream[]> {
  const due: (DueStream & { sinceMs: number })[] = [];
  const nowMs = deps.clock.ticksMs();
  const isShared = force && deps.settings.isReplicated;
  let visited = 0;
  for (const instance of instances) {
    for (const stream of instance.streams()) {
      if (stream.chunks.length === 0) onEmptyStream({ instance, stream });
      const chunk = stream.chunks.find((candidate) => flushReason(deps, candidate, force, nowMs));
      if (chunk !== undefined) {
        const forcedChunks = isShared ? stream.chunks.slice() : undefined;
        due.push({ instance, stream, forcedChunks, sinceMs: chunk.lastUpdatedMs });
      }
      if (++visited % STREAMS_PER_STEP === 0) await pacer.step();
    }
  }
  return isShared
    ? due.sort((a, b) => a.stream.hash32 - b.stream.hash32)
    : due.sort((a, b) => a.sinceMs - b.sinceMs);
}

/**
 * Removes a batch that is limited in streams and in unflushed bytes. After each batch, the index can
 * be uploaded and memory freed, which a list that still had those streams and chunks would prevent.
 */
export function takeFlushBatch(
  due: DueStream[],
  { flushBatchStreams, indexUploadBytes }: IngesterSettings,
): DueStream[] {
  let count = 0;
  let bytes = 0;
  do bytes += unflushedBytes(due[count++]!);
  while (count < Math.min(due.length, flushBatchStreams) && bytes < indexUploadBytes);
  return due.splice(0, count);
}

/** Returns the compressed bytes of the unflushed chunks. */
function unflushedBytes({ stream }: DueStream): number {
  let size = 0;
  for (const chunk of stream.chunks) size += unflushedChunkBytes(chunk);
  return size;
}

/**
 * Returns the compressed size of a stream's largest unflushed chunk. Chunks are flushed one at a
 * time, so this determines the memory needed.
 */
export function largestUnflushedChunkBytes({ stream }: DueStream): number {
  let size = 0;
  for (const chunk of stream.chunks) size = Math.max(size, unflushedChunkBytes(chunk));
  return size;
}

function unflushedChunkBytes({ builder, flushedMs }: MemChunk): number {
  return flushedMs === undefined ? builder.compressedSize : 0;
}

/**
 * A flush also starts at this fraction of the limit, once the oldest full chunk has waited
 * `SUSTAINED_MS`.
 */
const SUSTAINED_SHARE = 1 / 4;
const SUSTAINED_MS = 2000;

/**
 * Decides when to flush full chunks before the next periodic check. A burst is buffered up to a
 * memory limit. Sustained load is flushed in smaller batches, since queries must scan a batch until
 * it is indexed.
 */
export class EarlyFlushTrigger {
  readonly #maxBytes: number;
  readonly #clock: Clock;
  #bytes = 0;
  #sinceMs = 0;

  constructor(maxBytes: number, clock: Clock) {
    this.#maxBytes = maxBytes;
    this.#clock = clock;
  }

  /** Adds the compressed bytes of newly filled chunks. */
  add(bytes: number): void {
    if (this.#bytes === 0 && bytes > 0) this.#sinceMs = this.#clock.ticksMs();
    this.#bytes += bytes;
  }

  shouldFlush(): boolean {
    if (this.#bytes < SUSTAINED_SHARE * this.#maxBytes) return false;
    return this.#bytes >= this.#maxBytes || this.#clock.ticksMs() - this.#sinceMs >= SUSTAINED_MS;
  }

  /** Resets the count when a flush starts. */
  clear(): void {
    this.#bytes = 0;
  }
}
