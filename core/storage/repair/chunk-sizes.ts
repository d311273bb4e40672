/**
 * Fills in the chunk sizes and entry counts that a BoltDB index does not record. They are read from
 * the table of blocks at the end of each chunk, so only the head and tail of a large chunk are
 * fetched.
 */
import { utf8Size } from "../../lib/bytes/text.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt, ignoreCorrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { readSymbols, readTable } from "../chunk/decode.ts";
import { locateChunk, openObject } from "../chunk/object.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import type { ChunkLocation } from "../store/sink.ts";
import type { TenantSeries } from "./index-walk.ts";
import { computeChunkRef } from "./open-chunk.ts";

export interface ChunkSizeDeps {
  readonly chunks: ChunkStore;
  readonly codecs: Codecs;
  readonly signal?: AbortSignal | undefined;
  /** Called for each missing or corrupt chunk, whose size stays unknown. */
  readonly onUnreadable?: (location: ChunkLocation, reason: string) => void;
  readonly onChunk?: () => void;
}

const CONCURRENT_READS = 32;
/** The size of the first read, which covers a small chunk entirely. */
const HEAD_BYTES = 8 * 1024;
/** The size of the tail read, which almost always covers the block table. */
const TAIL_BYTES = 8 * 1024;

/** Returns the series with their missing chunk sizes filled in. */
export async function fillChunkSizes(
  series: readonly TenantSeries[],
  deps: ChunkSizeDeps,
): Promise<TenantSeries[]> {
  const locations = series.flatMap(({ tenant, fingerprint, chunks }) =>
    chunks.map((ref) => ({ tenant, fingerprint, ref })),
  );
  const refs = await mapConcurrent(locations, CONCURRENT_READS, async (location) => {
    deps.signal?.throwIfAborted();
    return location.ref.entries > 0 ? location.ref : await measureChunk(location, deps);
  });
  // `refs` is in the order of the flattened chunks, so it is handed back to the series in sequence.
  let next = 0;
  return series.map((stream) => ({ ...stream, chunks: stream.chunks.map(() => refs[next++]!) }));
}

async function measureChunk(location: ChunkLocation, deps: ChunkSizeDeps): Promise<ChunkRef> {
  const { onChunk, onUnreadable } = deps;
  try {
    const ref = await fetchChunkRef(location, deps);
    if (ref === undefined) onUnreadable?.(location, "there is no such object");
    return ref ?? location.ref;
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    onUnreadable?.(location, error.message);
    return location.ref;
  } finally {
    onChunk?.();
  }
}

async function fetchChunkRef(
  location: ChunkLocation,
  deps: ChunkSizeDeps,
): Promise<ChunkRef | undefined> {
  const { chunks, signal } = deps;
  const readRange = (offset: number, size: number) =>
    chunks.readRange(location, { offset, size }, signal);
  const head = await readRange(0, HEAD_BYTES);
  if (head === undefined) return undefined;
  const extent = locateChunk(head);
  if (extent !== undefined) {
    const { offset, size } = extent;
    const end = offset + size;
    if (end <= head.length) return await parseChunkRef(location, head.subarray(offset, end), deps);
    const tail = await readRange(end - TAIL_BYTES, TAIL_BYTES);
    if (tail?.length === TAIL_BYTES) {
      // The unread middle is zero-filled. If it is needed, or the chunk is corrupt, a checksum
      // fails and the whole chunk is fetched.
      const chunk = new Uint8Array(size);
      chunk.set(head.subarray(offset));
      const tailBytesInChunk = Math.min(size, TAIL_BYTES);
      chunk.set(tail.subarray(TAIL_BYTES - tailBytesInChunk), size - tailBytesInChunk);
      const ref = await parseChunkRef(location, chunk, deps).catch(ignoreCorrupt);
      if (ref !== undefined) return ref;
    }
  }
  const whole = await chunks.readRange(location, undefined, signal);
  if (whole === undefined) return undefined;
  return await parseChunkRef(location, openObject(whole).chunk, deps);
}

async function parseChunkRef(
  { tenant, fingerprint, ref }: ChunkLocation,
  chunk: Uint8Array,
  { codecs }: ChunkSizeDeps,
): Promise<ChunkRef> {
  const table = readTable(chunk);
  const symbols = await readSymbols(chunk, table, codecs);
  const symbolBytes = symbols.reduce((sum, symbol) => sum + utf8Size(symbol), 0);
  const openedChunk = {
    tenant,
    fingerprint,
    ...ref,
    // The labels do not affect the size or the entry count.
    labels: [],
    chunk,
    table,
    symbols,
    symbolBytes,
  };
  return await computeChunkRef(openedChunk, codecs);
}
