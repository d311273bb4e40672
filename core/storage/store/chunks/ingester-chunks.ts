/**
 * Lets queries find flushed chunks that are not yet visible in the index, by asking the ingesters
 * for their keys. Loki's ingesters drop a chunk from memory long before other processes see it in
 * an index.
 */

import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef, FlushedChunk } from "../../../model/chunk-ref.ts";
import { getOrInsert, groupBy } from "../../../model/maps.ts";
import { addWarning } from "../../../model/stats.ts";
import { msToNs } from "../../../model/time.ts";
import type { Select, StreamSpans } from "../../../ports/log-source.ts";
import { storedChunks } from "../../../ports/log-source.ts";
import type { Buckets } from "../objects/buckets.ts";
import type { ChunkIdentity } from "../segments/keys.ts";
import { asUnreadableError } from "../unreadable.ts";

interface Reported {
  /** It may have duplicates. */
  readonly flushed: Iterable<FlushedChunk>;
  /** What the index and the ingesters have listed. */
  readonly stored: readonly StreamSpans[];
  readonly recent: readonly StreamSpans[];
}

/** Returns a span (a readable chunk handle) for each flushed chunk that the index lacks. */
export async function listUnindexedChunks(
  buckets: Buckets,
  select: Select,
  { flushed, stored, recent }: Reported,
): Promise<StreamSpans[]> {
  const unindexed = groupBy(findUnindexed(flushed, stored), ({ fingerprint }) => fingerprint);
  if (unindexed.size === 0) return [];
  const known = new Map<bigint, StreamId>();
  for (const { stream } of recent.concat(stored))
    if (unindexed.has(stream.fingerprint)) known.set(stream.fingerprint, stream);
  const additional = Array.from(unindexed, async ([fingerprint, chunks]) => {
    const refs = chunks.map(({ ref }) => ref);
    const stream =
      known.get(fingerprint) ??
      (await readStreamFromChunks(buckets, select, { fingerprint, refs }));
    return stream ? [{ stream, spans: buckets.spans(select, stream, refs) }] : [];
  });
  return (await Promise.all(additional)).flat();
}

/**
 * Returns each flushed chunk that is not among the stored ones, once. After a large flush, every
 * replica reports every chunk, so they are found by their checksums and get no other key.
 */
function findUnindexed(flushed: Iterable<FlushedChunk>, stored: readonly StreamSpans[]) {
  const byChecksum = new Map<number, FlushedChunk[]>();
  let firstMs = Infinity;
  for (const chunk of flushed) {
    const { fingerprint, ref } = chunk;
    const same = getOrInsert(byChecksum, ref.checksum | 0, () => []);
    if (indexOfChunk(same, fingerprint, ref) < 0) same.push(chunk);
    firstMs = Math.min(firstMs, ref.fromMs);
  }
  if (byChecksum.size === 0) return [];
  const start = msToNs(firstMs);
  for (const { stream, spans } of stored) {
    for (const { ref } of storedChunks(spans.filter(({ maxTime }) => maxTime >= start))) {
      const same = byChecksum.get(ref.checksum | 0) ?? [];
      const index = indexOfChunk(same, stream.fingerprint, ref);
      if (index >= 0) same.splice(index, 1);
    }
  }
  return [...byChecksum.values()].flat();
}

function indexOfChunk(
  chunks: readonly FlushedChunk[],
  fingerprint: bigint,
  { fromMs, throughMs }: ChunkIdentity["ref"],
): number {
  return chunks.findIndex(
    (chunk) =>
      chunk.ref.fromMs === fromMs &&
      chunk.ref.throughMs === throughMs &&
      chunk.fingerprint === fingerprint,
  );
}

/** Builds a chunk reference from the fields of a key. Keys have no sizes, so those are 0. */
export function toUnsizedRef({ fromMs, throughMs, checksum }: ChunkIdentity["ref"]): ChunkRef {
  return { fromMs, throughMs, checksum, kb: 0, entries: 0 };
}

/** Reads a stream's labels from its chunks. Undefined, with a warning, if none is readable. */
export async function readStreamFromChunks(
  buckets: Buckets,
  { tenant, signal, stats }: Select,
  { fingerprint, refs }: { readonly fingerprint: bigint; readonly refs: readonly ChunkRef[] },
): Promise<StreamId | undefined> {
  for (const ref of refs) {
    const chunks = buckets.findBucket(ref)?.chunks;
    try {
      const object = await chunks?.get({ tenant, fingerprint, ref }, signal);
      if (object !== undefined) return { labels: object.labels, fingerprint };
    } catch (error) {
      addWarning(stats, asUnreadableError(error).message);
    }
  }
  return undefined;
}
