/** Adapts a default server's start to what its bucket already holds. */

import { resolve } from "node:path";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import type { Config } from "../../core/config/config.ts";
import { withTimeout } from "../../core/lib/concurrency/timeout.ts";
import { Unavailable } from "../../core/model/errors.ts";
import { runtime } from "../platform/runtime.ts";
import {
  type BucketOrigin,
  inspectBucket,
  readOrigin,
  recordOrigin,
} from "../stores/bucket-origin.ts";
import { combineIndexes, findIndexPrefixes, isTopLevel } from "../stores/index-prefixes.ts";
import type { OpenedStore } from "../stores/remote-opener.ts";
import { openConfigured } from "../stores/store-config.ts";
import { writeDirectoryMarker } from "./directory-marker.ts";

/** A server must start during an outage of its store, so it does not wait longer for a request. */
const REQUEST_TIMEOUT = { clock: runtime.clock, ms: 5000 };

export interface ExistingBucket extends Pick<BucketOrigin, "periods"> {
  /** "unknown" if the bucket could not be read. */
  readonly owner: "lokits" | "other" | "unknown";
  readonly warnings: readonly string[];
}

/** `isNewFolder` says that the data directory was empty when lokits first used it. */
export async function examineExistingBucket(
  config: Config,
  { isNewFolder, isReadOnly }: { readonly isNewFolder: boolean; readonly isReadOnly: boolean },
): Promise<ExistingBucket> {
  const dataDir = config.text("common.path_prefix");
  const store = (await openConfigured(config, { maxAttempts: 2 })).stores[0]!;
  const isOwnFolder = isNewFolder && store.folder === resolve(dataDir, "chunks");
  // A bucket that was restored into the data directory brings its record along.
  if (isOwnFolder && (await readOrigin(store.objects)) === undefined)
    return { owner: "lokits", periods: [], warnings: [] };
  // A copy of the record keeps the schema for a start during an outage.
  const localCopy = new DiskObjectStore(resolve(dataDir));
  try {
    const recorded = await withTimeout(REQUEST_TIMEOUT, (signal) =>
      readOrigin(store.objects, { signal }),
    );
    const { unreadTables = [], ...origin } = await inspectBucket(store, recorded);
    const warnings = describeUnreadTables(unreadTables);
    const owner = origin.isForeign ? "other" : "lokits";
    if (isReadOnly || origin.isForeign) {
      const all = await examineOtherIndexes(store, origin, isReadOnly);
      warnings.push(...all.warnings);
      if (isReadOnly) return { owner, periods: all.periods, warnings };
    }
    try {
      if (isNewFolder) await writeDirectoryMarker(dataDir);
      await withTimeout(REQUEST_TIMEOUT, (signal) =>
        recordOrigin(store.objects, origin, { signal }),
      );
      if (store.folder === undefined) await recordOrigin(localCopy, origin);
    } catch (error) {
      warnings.push(`failed to record the bucket's schema: ${(error as Error).message}`);
    }
    return { owner, periods: origin.periods, warnings };
  } catch (error) {
    // A read-only server has nothing to offer without its bucket.
    if (isReadOnly || !(error instanceof Unavailable)) throw error;
    const copy = await readOrigin(localCopy);
    const warning = `the bucket cannot be read, so the default schema is assumed; if another program wrote it, restart when it can: ${error.message}`;
    return { owner: "unknown", periods: copy?.periods ?? [], warnings: copy ? [] : [warning] };
  }
}

/** A server that writes only names the other indexes, because a guess must not choose where lines go. */
async function examineOtherIndexes(
  store: OpenedStore & { readonly indexPrefix: string },
  origin: BucketOrigin,
  isReadOnly: boolean,
): Promise<Omit<ExistingBucket, "owner">> {
  const main = origin.periods[0]?.pathPrefix ?? store.indexPrefix;
  const others: string[] = [];
  const warnings: string[] = [];
  try {
    for (const parent of [main, ""])
      for await (const prefix of findIndexPrefixes(store.objects, parent))
        if (prefix !== main && !prefix.startsWith("lokits/")) others.push(prefix);
  } catch (error) {
    // A role may be limited to some prefixes.
    warnings.push(
      `only the index in ${main} is read, as no other could be looked for: ${(error as Error).message}`,
    );
    return { periods: origin.periods, warnings };
  }
  const readable = isReadOnly ? others.filter(isTopLevel) : [];
  const periods =
    readable.length > 0 ? await combineIndexes(store, [main, ...readable]) : origin.periods;
  for (const prefix of new Set(others))
    if (!periods.some(({ pathPrefix }) => pathPrefix === prefix))
      warnings.push(
        `the index in ${prefix} is not read; if Loki uses it, pass Loki's -config.file`,
      );
  return { periods, warnings };
}

function describeUnreadTables(tables: readonly string[]): string[] {
  if (tables.length === 0) return [];
  return [
    `${tables.length} of the bucket's index tables, such as ${tables[0]}, do not fit its schema and are not read; describe them in a schema_config`,
  ];
}
