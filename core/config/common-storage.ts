/** `common.storage`: one place for chunks, index and rules. */
import type { Config } from "./config.ts";
import { KEYS, keysBelow } from "./keys.ts";
import type { Item, Value } from "./value.ts";

interface Store {
  /** What `common.storage` calls it, and the ruler. */
  readonly common: string;
  /** What `storage_config` calls it. */
  readonly storage: string;
  /** Of these one is set where the store is meant: a printed configuration has the defaults of all stores. */
  readonly places?: readonly string[];
}

const STORES: readonly Store[] = [
  { common: "s3", storage: "aws" },
  { common: "gcs", storage: "gcs", places: ["bucket_name"] },
  { common: "azure", storage: "azure", places: ["account_name", "connection_string"] },
  { common: "swift", storage: "swift", places: ["container_name", "auth_url"] },
  { common: "bos", storage: "bos", places: ["bucket_name"] },
];

const FILESYSTEM = "common.storage.filesystem";

export function applyCommonStorage(
  config: Config,
  set: (path: string, value: Value) => void,
  problems: string[],
): void {
  const onDisk = !config.isDefaultBelow(FILESYSTEM);
  const chosen = STORES.filter((store) => isMeant(config, store));
  if (chosen.length + (onDisk ? 1 : 0) > 1) {
    problems.push(
      "too many storage configs provided in the common config, please only define one storage backend",
    );
    return;
  }
  if (onDisk) {
    set("storage_config.filesystem.directory", config.text(`${FILESYSTEM}.chunks_directory`));
    set("ruler.storage.type", "local");
    set("ruler.storage.local.directory", config.text(`${FILESYSTEM}.rules_directory`));
    return;
  }
  for (const { common, storage } of chosen) {
    set("ruler.storage.type", common);
    const copies = [
      [`common.storage.${common}`, `storage_config.${storage}`],
      [`common.storage.${common}`, `ruler.storage.${common}`],
      ["common.storage.hedging", "storage_config.hedging"],
    ] as const;
    for (const [source, target] of copies) copyBelow(config, set, { source, target });
  }
}

function isMeant(config: Config, { common, places }: Store): boolean {
  const path = `common.storage.${common}`;
  if (places === undefined) return !config.isDefaultBelow(path);
  // A store without a client is a block whose keys nobody knows.
  const block = KEYS.has(path) ? ((config.value(path) ?? {}) as Item) : undefined;
  const textAt = (place: string) => (block ? block[place] : config.value(`${path}.${place}`));
  return places.some((place) => (textAt(place) ?? "") !== "");
}

function copyBelow(
  config: Config,
  set: (path: string, value: Value) => void,
  { source, target }: { source: string; target: string },
): void {
  for (const { path } of keysBelow(source)) {
    const value = config.value(path);
    const to = target + path.slice(source.length);
    if (value !== undefined && KEYS.has(to)) set(to, value);
  }
}
