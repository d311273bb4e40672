/**
 * A store with the chunks that its index does not name yet, or not to this process: ingesters know their names. Loki's
 * ingesters forget a chunk's lines once it is stored, long before others see it in an index.
 */

import type { StreamId } from "../../../model/block.ts";
import type { ChunkRef } from "../../../model/chunk-ref.ts";
import { groupBy } from "../../../model/maps.ts";
import { addWarning } from "../../../model/stats.ts";
import type { LogSource, Select, StreamSpans } from "../../../ports/log-source.ts";
import { parseChunkKey } from "../../chunk/keys.ts";
import type { Buckets } from "../objects/buckets.ts";
import { type ChunkIdentity, chunkId } from "../segments/keys.ts";
import { unreadable } from "../unreadable.ts";

interface NamedChunksOptions {
  readonly buckets: Buckets;
  /** The index of the buckets, local or behind a gateway. */
  readonly index: LogSource;
  /** The keys of matching chunks, possibly with duplicates. */
  readonly names: (select: Select) => Promise<readonly string[]>;
}

export function withNamedChunks({ buckets, index, names }: NamedChunksOptions): LogSource {
  async function streams(select: Select): Promise<StreamSpans[]> {
    const [found, keys] = await Promise.all([index.streams(select), names(select)]);
    if (keys.length === 0) return found;
    const named = [...new Set(keys)].flatMap((key) => parseChunkKey(key) ?? []);
    const own = named.filter(({ tenant }) => tenant === select.tenant);
    const indexed = groupBy(found, ({ stream }) => stream.fingerprint);
    const byStream = groupBy(own, ({ fingerprint }) => fingerprint);
    const more = Array.from(byStream, async ([fingerprint, chunks]) => {
      const known = indexed.get(fingerprint) ?? [];
      const stored = known.flatMap(({ spans }) => spans.flatMap((span) => span.stored ?? []));
      const ids = new Set(stored.map(chunkId));
      const refs = chunks.map(refOf).filter((ref) => !ids.has(chunkId({ fingerprint, ref })));
      if (refs.length === 0) return [];
      const stream =
        known.at(-1)?.stream ?? (await streamOfChunks(buckets, select, { fingerprint, refs }));
      return stream ? [{ stream, spans: buckets.spans(select, stream, refs) }] : [];
    });
    return found.concat((await Promise.all(more)).flat());
  }

  return {
    streams,
    labelNames: (select) => index.labelNames(select),
    labelValues: (select, name) => index.labelValues(select, name),
    series: (select) => index.series(select),
    // An ingester in this process is queried like the others, and counts what no index file names.
    volume: (select) => index.volume({ ...select, uploadedOnly: true }),
  };
}

/** A chunk of unknown size. */
export function refOf({ fromMs, throughMs, checksum }: ChunkIdentity["ref"]): ChunkRef {
  return { fromMs, throughMs, checksum, kb: 0, entries: 0 };
}

/** Reads a stream's labels from its chunks. Undefined, with a warning, if none is readable. */
export async function streamOfChunks(
  buckets: Buckets,
  { tenant, signal, stats }: Select,
  { fingerprint, refs }: { readonly fingerprint: bigint; readonly refs: readonly ChunkRef[] },
): Promise<StreamId | undefined> {
  for (const ref of refs) {
    const chunks = buckets.bucketOf(ref)?.chunks;
    try {
      const object = await chunks?.get({ tenant, fingerprint, ref }, signal);
      if (object !== undefined) return { labels: object.labels, fingerprint };
    } catch (error) {
      addWarning(stats, unreadable(error).message);
    }
  }
  return undefined;
}
