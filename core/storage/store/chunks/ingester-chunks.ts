/**
 * Lets queries find flushed chunks that are not yet visible in the index, by asking the ingesters
 * for their keys. Loki's ingesters drop a chunk from memory long before other processes see it in
 * an index.
 */

import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import type { FlushedChunk, FlushedChunks } from "../../../model/flushed-chunks.ts";
import { addWarning } from "../../../model/stats.ts";
import type { Select, StreamSpans } from "../../../ports/log-source.ts";
import { storedChunks } from "../../../ports/log-source.ts";
import type { Buckets } from "../objects/buckets.ts";
import type { ChunkIdentity } from "../segments/keys.ts";
import { asUnreadableError } from "../unreadable.ts";

interface Reported {
  /** It may have duplicates. */
  readonly flushed: FlushedChunks;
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
  const unindexed = Map.groupBy(findUnindexed(flushed, stored), ({ fingerprint }) => fingerprint);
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
 * Returns each flushed chunk that is not among the stored ones, once. They are found by their
 * checksums, in a hash table with open addressing.
 */
export function findUnindexed(
  flushed: FlushedChunks,
  stored: readonly StreamSpans[],
): FlushedChunk[] {
  if (flushed.length === 0) return [];
  const mask = 2 ** Math.ceil(Math.log2(2 * flushed.length)) - 1;
  const slots = new Int32Array(mask + 1).fill(-1);
  const isUnindexed = new Uint8Array(flushed.length);
  let firstMs = Infinity;
  for (let position = 0; position < flushed.length; position++) {
    let slot = flushed.checksum(position) & mask;
    while (slots[slot]! >= 0 && !flushed.haveEqualKeys(slots[slot]!, position))
      slot = (slot + 1) & mask;
    if (slots[slot]! >= 0) continue;
    slots[slot] = position;
    isUnindexed[position] = 1;
    firstMs = Math.min(firstMs, flushed.fromMs(position));
  }
  const markIndexed = (fingerprint: bigint, ref: ChunkRef) => {
    if (ref.fromMs < firstMs) return;
    for (let slot = ref.checksum & mask; slots[slot]! >= 0; slot = (slot + 1) & mask)
      if (flushed.hasKey(slots[slot]!, fingerprint, ref)) isUnindexed[slots[slot]!] = 0;
  };
  for (const { stream, spans } of stored) {
    for (const span of spans) {
      if (span.kind !== "stored") continue;
      for (const ref of span.listRefs?.() ?? storedChunks([span]).map(({ ref }) => ref))
        markIndexed(stream.fingerprint, ref);
    }
  }
  const unindexed: FlushedChunk[] = [];
  for (let position = 0; position < flushed.length; position++)
    if (isUnindexed[position] === 1) unindexed.push(flushed.at(position));
  return unindexed;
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
