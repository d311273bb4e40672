/**
 * Cuts a long chunk into days when its first lines expire. A chunk expires with its last line, so the
 * first line of an imported month would otherwise stay a month too long. Each table of the chunk
 * replaces it with the lines of its own day.
 */
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { Corrupt } from "../../model/errors.ts";
import { DAY_MS, isBolt, periodAt, type Schema } from "../../model/schema.ts";
import { msToNs } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { openChunk } from "../repair/open-chunk.ts";
import { reencode } from "../repair/reencode.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import type { ChunkLocation } from "../store/sink.ts";
import type { Table } from "../tsdb/table.ts";

export interface ChunkSlice {
  /** Undefined if the chunk has no line in the table. */
  readonly slice: { readonly ref: ChunkRef; readonly object: Uint8Array } | undefined;
  countEarlierLines(): Promise<number>;
}

/**
 * All tables of a chunk must come to the same decision. Those of another period may be in another
 * store, and the file names of a BoltDB index do not show that a table has such a chunk.
 */
export function needsSlicing(
  { fromMs, throughMs }: ChunkRef,
  cutoffMs: number,
  schema: Schema,
): boolean {
  if (fromMs >= cutoffMs || throughMs - fromMs <= DAY_MS) return false;
  const period = periodAt(schema, fromMs);
  return period !== undefined && period === periodAt(schema, throughMs) && !isBolt(period);
}

/** Throws Corrupt if the chunk is missing or damaged. */
export async function sliceChunk(
  location: ChunkLocation,
  table: Table,
  deps: { readonly chunks: ChunkStore; readonly codecs: Codecs; readonly signal?: AbortSignal },
): Promise<ChunkSlice> {
  const { chunks, codecs, signal } = deps;
  const bytes = await chunks.readRange(location, undefined, signal);
  if (bytes === undefined) throw new Corrupt("no such object");
  const chunk = await openChunk(bytes, codecs);
  if (chunk.checksum !== location.ref.checksum)
    throw new Corrupt("its content does not match its key");
  const format = chunk.table.format >= 4 ? 4 : 3;
  const cut = async (fromMs: number, endMs: number) => {
    const window = { from: msToNs(fromMs), to: msToNs(endMs) };
    const target = { tenant: chunk.tenant, format, encoding: undefined, ...window } as const;
    const result = await reencode({ chunk, bytes, hasValidChecksum: true }, target, codecs);
    if (result.blockErrors.length > 0) throw new Corrupt(result.blockErrors[0]!);
    return result;
  };
  const { ref, object } = await cut(table.fromMs, table.throughMs + 1);
  return {
    slice: ref && object && { ref, object },
    countEarlierLines: async () => (await cut(location.ref.fromMs, table.fromMs)).linesIn,
  };
}
