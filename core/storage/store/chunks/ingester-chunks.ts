/**
 * Lets queries find flushed chunks that are not yet visible in the index, by asking the ingesters
 * for their keys. Loki's ingesters drop a chunk from memory long before other processes see it in
 * an index.
 */

import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef, FlushedChunk } from "../../../model/chunk-ref.ts";
import { groupBy } from "../../../model/maps.ts";
import { addWarning } from "../../../model/stats.ts";
import { msToNs } from "../../../model/time.ts";
import type { Select, StreamSpans } from "../../../ports/log-source.ts";
import { storedChunks } from "../../../ports/log-source.ts";
import type { Buckets } from "../objects/buckets.ts";
import type { ChunkIdentity } from "../segments/keys.ts";
import { asUnreadableError } from "../unreadable.ts";

interface Reported {
  /** It may have duplicates. */
  readonly flushed: readonly FlushedChunk[];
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
  if (flushed.length === 0) return [];
  const indexed = groupBy(stored, ({ stream }) => stream.fingerprint);
  const inMemory = new Map(recent.map(({ stream }) => [stream.fingerprint, stream]));
  const byStream = groupBy(flushed, ({ fingerprint }) => fingerprint);
  const additional = Array.from(byStream, async ([fingerprint, chunks]) => {
    const existing = indexed.get(fingerprint) ?? [];
    const unindexed = new Map(chunks.map(({ ref }) => [formatRef(ref), ref]));
    const start = msToNs(chunks.reduce((min, { ref }) => Math.min(min, ref.fromMs), Infinity));
    const late = existing.flatMap(({ spans }) => spans.filter(({ maxTime }) => maxTime >= start));
    for (const { ref } of storedChunks(late)) unindexed.delete(formatRef(ref));
    if (unindexed.size === 0) return [];
    const refs = [...unindexed.values()];
    const stream =
      existing.at(-1)?.stream ??
      inMemory.get(fingerprint) ??
      (await readStreamFromChunks(buckets, select, { fingerprint, refs }));
    return stream ? [{ stream, spans: buckets.spans(select, stream, refs) }] : [];
  });
  return (await Promise.all(additional)).flat();
}

function formatRef({ fromMs, throughMs, checksum }: ChunkIdentity["ref"]): string {
  return `${fromMs}:${throughMs}:${checksum}`;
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
