/**
 * Checks that a `--store` address holds Loki data, so that a mistyped path is an error instead of
 * looking like an empty bucket.
 */
import { stat } from "node:fs/promises";
import { STATE_PREFIX } from "../../core/storage/compactor/keys.ts";
import { readChunkName } from "../../core/storage/repair/chunk-name.ts";
import type { PeriodStore } from "./store-config.ts";

/** Throws if none of the stores contains an index or a chunk. */
export async function assertBucketExists(stores: readonly PeriodStore[]): Promise<void> {
  const problems: string[] = [];
  for (const store of stores) {
    const problem = (await folderProblem(store)) ?? (await contentProblem(store));
    // One store suffices: a schema's other stores may be new or already expired.
    if (problem === undefined) return;
    problems.push(`${store.name}: ${problem}${dataDirectoryHint(store)}`);
  }
  throw new Error(problems.join("; "));
}

function dataDirectoryHint({ dataDir }: PeriodStore): string {
  if (dataDir === undefined) return "";
  return `; if the server of ${dataDir} uses another store, name it with --store or --config.file`;
}

/** Throws if a store's path is unusable. A missing folder is fine, since it will be created. */
export async function assertCanBeWritten(stores: readonly PeriodStore[]): Promise<void> {
  for (const store of stores) {
    const problem = await folderProblem(store);
    if (problem !== undefined && problem !== NO_FOLDER)
      throw new Error(`${store.name}: ${problem}`);
  }
}

/**
 * The search for a chunk stops after this many objects, and the store is then assumed to be valid.
 */
const MAX_LISTED_OBJECTS = 20_000;
const NO_FOLDER = "no such folder";

async function folderProblem({ folder }: PeriodStore): Promise<string | undefined> {
  if (folder === undefined) return undefined;
  try {
    return (await stat(folder)).isDirectory() ? undefined : "is a file, not a bucket's folder";
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT") return NO_FOLDER;
    if (code === "ENOTDIR") return "a parent of this path is a file";
    throw error;
  }
}

async function contentProblem(store: PeriodStore): Promise<string | undefined> {
  const { objects, indexObjects, indexPrefix } = store;
  const { folders } = await (indexObjects ?? objects).folders(indexPrefix);
  if (folders.length > 0) return undefined;
  let listed = 0;
  for await (const { key } of objects.list("")) {
    // The compactor's own objects remain after retention has removed all chunks.
    const isKnown = key.startsWith(STATE_PREFIX) || readChunkName(key) !== undefined;
    if (isKnown || ++listed === MAX_LISTED_OBJECTS) return undefined;
  }
  return "holds no index and no chunks";
}
