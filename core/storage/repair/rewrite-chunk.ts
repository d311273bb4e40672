import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { ChunkBuilder } from "../chunk/builder.ts";
import { type ChunkTable, readBlock, readSymbols, readTable } from "../chunk/decode.ts";
import type { ChunkObject } from "../chunk/object.ts";
import type { DeleteCounts, StreamDeletes } from "../deletes/filter.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import type { ChunkLocation } from "../store/sink.ts";

/**
 * - `unchanged`: no line matched.
 * - `absent`: the chunk is not in the store.
 * - `emptied`: every line matched.
 * - `rewritten`: some lines matched, and `object` is the chunk without them.
 */
export type RewriteResult =
  | { readonly kind: "unchanged" }
  | { readonly kind: "absent" }
  | { readonly kind: "emptied"; readonly counts: DeleteCounts }
  | {
      readonly kind: "rewritten";
      readonly counts: DeleteCounts;
      readonly ref: ChunkRef;
      readonly object: Uint8Array;
    };

/**
 * Builds a copy of a chunk without the lines that `deletes` match; the caller stores it. The output
 * is deterministic, so a retry after a crash produces the same object. Throws Corrupt if a part
 * of the chunk that it needs is unreadable.
 */
export async function rewriteChunk(
  location: ChunkLocation,
  deletes: StreamDeletes,
  deps: {
    readonly chunks: Pick<ChunkStore, "get">;
    readonly codecs: Codecs;
    readonly signal?: AbortSignal;
  },
): Promise<RewriteResult> {
  const object = await deps.chunks.get(location, deps.signal);
  return object ? await rewriteObject(object, deletes, deps.codecs) : { kind: "absent" };
}

/** Like `rewriteChunk`, for a chunk that has been read. */
export async function rewriteObject(
  object: ChunkObject,
  deletes: StreamDeletes | undefined,
  codecs: Codecs,
): Promise<Exclude<RewriteResult, { kind: "absent" }>> {
  if (deletes === undefined) return { kind: "unchanged" };
  const matching = await findMatchingDeletes(object.chunk, [deletes], codecs);
  if (matching.length === 0) return { kind: "unchanged" };

  const table = readTable(object.chunk);
  const symbols = readSymbols(object.chunk, table, codecs);
  const counts: DeleteCounts = new Map();
  const builder = startCopy(table, codecs);
  for (const meta of table.blocks) {
    const block = readBlock(object.chunk, table, meta, symbols, codecs);
    builder.appendBlock(deletes.apply(block, counts));
  }
  if (builder.rows === 0) return { kind: "emptied", counts };
  const copy = await builder.closeAs(object);
  return { kind: "rewritten", counts, ref: copy.ref, object: copy.object };
}

/** Returns a builder without size limits, so that a copy keeps the original's block boundaries. */
export function startCopy({ format, encoding }: ChunkTable, codecs: Codecs): ChunkBuilder {
  return new ChunkBuilder({ format: format >= 4 ? 4 : 3, encoding, codecs });
}

/** Returns the candidates that match at least one line of the chunk. Throws Corrupt. */
export async function findMatchingDeletes(
  chunk: Uint8Array,
  candidates: readonly StreamDeletes[],
  codecs: Codecs,
): Promise<StreamDeletes[]> {
  const table = readTable(chunk);
  let symbols: readonly string[] | undefined;
  const matching = new Set<StreamDeletes>();
  for (const meta of table.blocks) {
    const undecided = candidates.filter(
      (deletes) => !matching.has(deletes) && deletes.touches(meta.minTime, meta.maxTime),
    );
    if (undecided.length === 0) continue;
    symbols ??= readSymbols(chunk, table, codecs);
    const block = readBlock(chunk, table, meta, symbols, codecs);
    for (const deletes of undecided)
      if (deletes.apply(block).rows < block.rows) matching.add(deletes);
  }
  return [...matching];
}
