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
import { openConfigured } from "../stores/store-config.ts";
import { writeDefaultsMarker } from "./defaults-marker.ts";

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
    if (isReadOnly) return { owner, periods: origin.periods, warnings };
    try {
      if (isNewFolder) await writeDefaultsMarker(dataDir);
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

function describeUnreadTables(tables: readonly string[]): string[] {
  if (tables.length === 0) return [];
  return [
    `${tables.length} of the bucket's index tables, such as ${tables[0]}, do not fit its schema and are not read; describe them in a schema_config`,
  ];
}
