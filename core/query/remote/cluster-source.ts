/** Reads the ingesters and then the store as one source, since the first read informs the second. */

import type { LogSource } from "../../ports/log-source.ts";
import { withIngesterChunks } from "../../storage/store/chunks/ingester-chunks.ts";
import { joinSources } from "../../storage/store/merged-source.ts";
import type { Buckets } from "../../storage/store/objects/buckets.ts";
import type { IngestersSource } from "./ingesters-source.ts";

/** `index` is that of the buckets, local or behind a gateway. */
export function createClusterSource(
  ingesters: IngestersSource,
  store: { readonly buckets: Buckets; readonly index: LogSource },
): LogSource {
  const openStore = (keys: readonly string[]) =>
    withIngesterChunks({ ...store, names: async () => keys });
  return {
    ...joinSources([ingesters, openStore([])]),
    async streams(select, hints) {
      const { value: recent, chunkKeys } = await ingesters.readWithChunkKeys(select, hints);
      // Stored spans come first, because lines with equal timestamps keep the order of their spans.
      return (await openStore(chunkKeys).streams(select, hints)).concat(recent);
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
