/** Recognizes a server's data directory, which users take for its store. */
import { existsSync, readdirSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { STATE_PREFIX } from "../../core/storage/compactor/keys.ts";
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

/** In a store, `wal` may be the folder of a tenant. */
function isDataDirectory(folder: string): boolean {
  try {
    return readdirSync(join(folder, "wal")).some((name) => WAL_ENTRY.test(name));
  } catch (error) {
    // A WAL that may not be read must not pass for none.
    return (error as NodeJS.ErrnoException).code === "EACCES";
  }
}
