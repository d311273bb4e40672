/**
 * Lets queries find flushed chunks that are not yet visible in the index, by asking the ingesters
 * for their keys. Loki's ingesters drop a chunk from memory long before other processes see it in
 * an index.
 */

import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { groupBy } from "../../../model/maps.ts";
import { addWarning } from "../../../model/stats.ts";
import type { LogSource, ReadHints, Select, StreamSpans } from "../../../ports/log-source.ts";
import { storedChunks } from "../../../ports/log-source.ts";
import { parseChunkKey } from "../../chunk/keys.ts";
import type { Buckets } from "../objects/buckets.ts";
import { type ChunkIdentity, chunkId } from "../segments/keys.ts";
import { asUnreadableError } from "../unreadable.ts";

interface IngesterChunksOptions {
  readonly buckets: Buckets;
  /** The index of the buckets, local or behind a gateway. */
  readonly index: LogSource;
  /**
   * Asks the ingesters for the keys of their matching flushed chunks. The result may contain
   * duplicates.
   */
  readonly names: (select: Select) => Promise<readonly string[]>;
}

/**
 * Wraps `index` so that `streams` also returns a span (a readable chunk handle) for each reported
 * chunk that the index lacks.
 */
export function withIngesterChunks({
  buckets,
  index,
  names: listChunkKeys,
}: IngesterChunksOptions): LogSource {
  async function streams(select: Select, hints?: ReadHints): Promise<StreamSpans[]> {
    const [found, keys] = await Promise.all([index.streams(select, hints), listChunkKeys(select)]);
    if (keys.length === 0) return found;
    const reported = [...new Set(keys)].flatMap((key) => parseChunkKey(key) ?? []);
    const tenantChunks = reported.filter(({ tenant }) => tenant === select.tenant);
    const indexed = groupBy(found, ({ stream }) => stream.fingerprint);
    const byStream = groupBy(tenantChunks, ({ fingerprint }) => fingerprint);
    const additional = Array.from(byStream, async ([fingerprint, chunks]) => {
      const existing = indexed.get(fingerprint) ?? [];
      const stored = existing.flatMap(({ spans }) => storedChunks(spans));
      const ids = new Set(stored.map(chunkId));
      const refs = chunks
        .map(toUnsizedRef)
        .filter((ref) => !ids.has(chunkId({ fingerprint, ref })));
      if (refs.length === 0) return [];
      const stream =
        existing.at(-1)?.stream ??
        (await readStreamFromChunks(buckets, select, { fingerprint, refs }));
      return stream ? [{ stream, spans: buckets.spans(select, stream, refs) }] : [];
    });
    return found.concat((await Promise.all(additional)).flat());
  }

  return {
    streams,
    labelNames: (select) => index.labelNames(select),
    labelValues: (select, name) => index.labelValues(select, name),
    series: (select) => index.series(select),
    // Count only uploaded index files. The ingesters, including one in this process, count the
    // remaining chunks themselves.
    volume: (select) => index.volume({ ...select, uploadedOnly: true }),
  };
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
