/** Recognizes a server's data directory, which users take for its store. */
import { createHash } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { DiskObjectStore } from "../../adapters/disk/object-store.ts";
import { MIGRATED_PREFIX, STATE_PREFIX } from "../../core/storage/compactor/keys.ts";
import { listKeys } from "../../core/storage/store/objects/list-keys.ts";
import type { OpenedStore } from "./remote-opener.ts";
import { openStore } from "./store.ts";

const WAL_ENTRY = /^(\d{8}|checkpoint\.\d+|identity\.json)$/;

export interface CommandStore extends OpenedStore {
  /** The data directory that the store is, or is part of. */
  readonly dataDir?: string;
  /** Whether the address named that directory and not only its store. */
  readonly isDataDirNamed?: boolean;
}

/** Opens the value of a command's `--store`. A data directory stands for its `chunks` folder. */
export async function openCommandStore(address: string): Promise<CommandStore> {
  const store = await openStore(address);
  const { folder } = store;
  if (folder === undefined) return store;
  if (basename(folder) === "chunks" && isDataDirectory(dirname(folder)))
    return { ...store, dataDir: dirname(folder) };
  if (!isDataDirectory(folder)) return store;
  const chunks = join(folder, "chunks");
  const isStoreItself = existsSync(join(folder, STATE_PREFIX)) || !existsSync(chunks);
  const opened = isStoreItself ? store : await openStore(chunks);
  return { ...opened, dataDir: folder, isDataDirNamed: true };
}

/**
 * Returns the key that says, in another store, that the directory's logs were migrated to it. It
 * changes with the index, so it says nothing about lines that are flushed afterwards.
 */
export async function getMigrationKey(dataDir: string): Promise<string> {
  const keys = await listKeys(new DiskObjectStore(join(dataDir, "chunks")), "index/");
  return MIGRATED_PREFIX + createHash("sha256").update(keys.join("\n")).digest("hex");
}

/** In a store, `wal` may be the folder of a tenant. */
function isDataDirectory(folder: string): boolean {
  try {
    return readdirSync(join(folder, "wal")).some((name) => WAL_ENTRY.test(name));
  } catch (error) {
    // A WAL that may not be read must not pass for none.
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}
