/** Reads the ingesters and the store as one source, since the first read informs the second. */

import { TooManyStreams } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { type LogSource, wrapSource } from "../../ports/log-source.ts";
import { listUnindexedChunks } from "../../storage/store/chunks/ingester-chunks.ts";
import { joinSources } from "../../storage/store/merged-source.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import type { IngestersSource } from "./ingesters-source.ts";
import { joinStreams } from "./unlisted-streams.ts";

/**
 * The store is looked up while the ingesters are, which is like using a listing that is this much
 * older. Ingesters keep their flushed lines for longer than a listing is cached, with time to spare.
 */
const MAX_LEAD_MS = 2000;
/** A snapshot also names the chunks that its ingester has indexed in the last 20 minutes. */
const MAX_SNAPSHOT_LEAD_MS = 60_000;

/** `index` is that of the buckets, local or behind a gateway. */
export function createClusterSource(
  ingesters: IngestersSource,
  store: { readonly buckets: Buckets; readonly index: LogSource; readonly clock: Clock },
): LogSource {
  const { buckets, index, clock } = store;
  const uploaded: LogSource = {
    ...wrapSource((read) => read(index)),
    // Count only uploaded index files. The ingesters, including one in this process, count the
    // remaining chunks themselves.
    volume: (select) => index.volume({ ...select, uploadedOnly: true }),
  };
  return {
    ...joinSources([ingesters, uploaded]),
    async streams(select, hints) {
      const generation = buckets.listingGeneration;
      const startMs = clock.ticksMs();
      const early = index.streams(select, hints);
      early.catch(() => {});
      const read = await ingesters.readWithFlushed(select, hints).catch(async (error) => {
        if (!(error instanceof TooManyStreams)) throw error;
        // The passes must suit both.
        const other = await early.catch((other: unknown) => other);
        throw other instanceof TooManyStreams && other.streams > error.streams ? other : error;
      });
      const { value: recent, flushed } = read;
      const maxLeadMs = read.ignoresPasses ? MAX_LEAD_MS : MAX_SNAPSHOT_LEAD_MS;
      const isValid =
        generation === buckets.listingGeneration && clock.ticksMs() <= startMs + maxLeadMs;
      const stored = await (isValid ? early : index.streams(select, hints)).catch((error) => {
        if (!(error instanceof TooManyStreams && read.ignoresPasses)) throw error;
        return index.streams({ ...select, pass: { ...select.pass!, maxStreams: 0 } }, hints);
      });
      const unindexed = await listUnindexedChunks(buckets, select, { flushed, stored, recent });
      return await joinStreams(stored.concat(unindexed), read, hints);
    },
  };
}

/** The same for the ingester of this process alone. */
export function createStandaloneSource(ingester: LogSource, store: LogSource): LogSource {
  return {
    ...joinSources([ingester, store]),
    async streams(select, hints) {
      const recent = await ingester.streams(select, hints);
      return (await store.streams(select, hints)).concat(recent);
    },
  };
}
