/**
 * Finds the lines of a chunk that delete requests match, and builds a copy of the chunk without
 * them. Only one block of the chunk is decoded at a time.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import { nsToMs, nsToMsCeil } from "../../model/time.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { ChunkBuilder } from "../chunk/builder.ts";
import { type ChunkTable, readBlock, readSymbols, readTable } from "../chunk/decode.ts";
import { type ChunkObject, encodeObject } from "../chunk/object.ts";
import type { DeleteCounts, StreamDeletes } from "../deletes/filter.ts";
import type { ChunkStore } from "../store/chunks/chunk-store.ts";
import { roundToKb } from "../store/index/estimate-volume.ts";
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
  const symbols = await readSymbols(object.chunk, table, codecs);
  const counts: DeleteCounts = new Map();
  const builder = startCopy(table, codecs);
  for (const meta of table.blocks) {
    const block = await readBlock(object.chunk, table, meta, symbols, codecs);
    const rest = deletes.apply(block, counts);
    for (let row = 0; row < rest.rows; row++) builder.append(rest, row);
    if (rest.rows > 0) builder.cut();
  }
  if (builder.rows === 0) return { kind: "emptied", counts };
  return { kind: "rewritten", counts, ...(await encodeCopy(object, builder)) };
}

/** Returns a builder without size limits, so that a copy keeps the original's block boundaries. */
export function startCopy({ format, encoding }: ChunkTable, codecs: Codecs): ChunkBuilder {
  return new ChunkBuilder({
    format: format >= 4 ? 4 : 3,
    encoding,
    blockSize: Number.POSITIVE_INFINITY,
    targetSize: 0,
    codecs,
  });
}

/** Returns the object and index entry of the builder's lines, in the stream of `object`. */
export async function encodeCopy(
  object: ChunkObject,
  builder: ChunkBuilder,
): Promise<{ ref: ChunkRef; object: Uint8Array }> {
  const chunk = await builder.close();
  const { minTime, maxTime } = builder.bounds();
  const fromMs = nsToMs(minTime);
  const throughMs = nsToMsCeil(maxTime);
  const bytes = encodeObject({ ...object, fromMs, throughMs, chunk });
  const ref: ChunkRef = {
    fromMs,
    throughMs,
    checksum: crc32c(bytes),
    kb: roundToKb(builder.uncompressedSize),
    entries: builder.rows,
  };
  return { ref, object: bytes };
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
    symbols ??= await readSymbols(chunk, table, codecs);
    const block = await readBlock(chunk, table, meta, symbols, codecs);
    for (const deletes of undecided)
      if (deletes.apply(block).rows < block.rows) matching.add(deletes);
  }
  return [...matching];
}
