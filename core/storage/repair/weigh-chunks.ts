/**
 * Finds what chunks weigh that an index names without saying it, as Loki's older index does: the tables of blocks in the
 * chunks have it. Of a large chunk only its beginning and its end are read.
 */
import { utf8Size } from "../../lib/bytes/text.ts";
import { mapConcurrent } from "../../lib/concurrency/map-concurrent.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { readSymbols, readTable } from "../chunk/decode.ts";
import { locateChunk, openObject } from "../chunk/object.ts";
import type { ChunkStore } from "../store/chunks/chunks.ts";
import type { ChunkPlace } from "../store/sink.ts";
import type { TenantSeries } from "./index-walk.ts";
import { refOf } from "./open-chunk.ts";

export interface WeighParts {
  readonly chunks: ChunkStore;
  readonly codecs: Codecs;
  readonly signal?: AbortSignal | undefined;
  /** Told of chunks that are gone or damaged: they stay without a weight. */
  readonly onUnread?: (place: ChunkPlace, what: string) => void;
  readonly onChunk?: () => void;
}

/** Chunks that are looked at at a time. */
const WIDTH = 32;
/** What is read of a chunk at first: small ones are whole in it. */
const HEAD_BYTES = 8 * 1024;
/** The end of a chunk, with the table of blocks of all but odd ones. */
const TAIL_BYTES = 8 * 1024;

/** The same series; of their chunks those that have a weight keep it. */
export async function weighSeries(
  series: readonly TenantSeries[],
  parts: WeighParts,
): Promise<TenantSeries[]> {
  const places = series.flatMap(({ tenant, fingerprint, chunks }) =>
    chunks.map((ref) => ({ tenant, fingerprint, ref })),
  );
  const weighed = await mapConcurrent(places, WIDTH, async (place) => {
    parts.signal?.throwIfAborted();
    return place.ref.entries > 0 ? place.ref : await weigh(place, parts);
  });
  let next = 0;
  return series.map((one) => ({ ...one, chunks: one.chunks.map(() => weighed[next++]!) }));
}

async function weigh(place: ChunkPlace, parts: WeighParts): Promise<ChunkRef> {
  const { onChunk, onUnread } = parts;
  try {
    const ref = await read(place, parts);
    if (ref === undefined) onUnread?.(place, "there is no such object");
    return ref ?? place.ref;
  } catch (error) {
    if (!(error instanceof Corrupt)) throw error;
    onUnread?.(place, error.message);
    return place.ref;
  } finally {
    onChunk?.();
  }
}

async function read(place: ChunkPlace, parts: WeighParts): Promise<ChunkRef | undefined> {
  const { chunks, signal } = parts;
  const part = (offset: number, size: number) => chunks.part(place, { offset, size }, signal);
  const head = await part(0, HEAD_BYTES);
  if (head === undefined) return undefined;
  const known = locateChunk(head);
  if (known !== undefined) {
    const { offset, size } = known;
    const end = offset + size;
    if (end <= head.length) return await refOfChunk(place, head.subarray(offset, end), parts);
    const tail = await part(end - TAIL_BYTES, TAIL_BYTES);
    if (tail?.length === TAIL_BYTES) {
      // Damage shows here too: then the whole chunk says what it is. What lies between is zeros, which no checksum takes for a table of blocks.
      const chunk = new Uint8Array(size);
      chunk.set(head.subarray(offset));
      chunk.set(tail.subarray(Math.max(0, TAIL_BYTES - size)), Math.max(0, size - TAIL_BYTES));
      const ref = await refOfChunk(place, chunk, parts).catch((error: unknown) => {
        if (!(error instanceof Corrupt)) throw error;
      });
      if (ref !== undefined) return ref;
    }
  }
  const whole = await chunks.part(place, undefined, signal);
  if (whole === undefined) return undefined;
  return await refOfChunk(place, openObject(whole).chunk, parts);
}

async function refOfChunk(
  { tenant, fingerprint, ref }: ChunkPlace,
  chunk: Uint8Array,
  { codecs }: WeighParts,
): Promise<ChunkRef> {
  const table = readTable(chunk);
  const symbols = await readSymbols(chunk, table, codecs);
  const symbolBytes = symbols.reduce((sum, symbol) => sum + utf8Size(symbol), 0);
  const found = { tenant, fingerprint, ...ref, labels: [], chunk, table, symbols, symbolBytes };
  return await refOf(found, codecs);
}
