/** Opens an object store for a test in the way that a server does, from a `storage_config` block. */
import { openNamedStore } from "../../cmd/stores/named-store.ts";
import { loadConfig } from "../../core/config/load.ts";
import type { ObjectStore } from "../../core/ports/object-store.ts";

export async function openConfiguredStore(type: string, storage: object): Promise<ObjectStore> {
  const period = {
    from: "2020-01-01",
    store: "tsdb",
    object_store: type,
    schema: "v13",
    index: { prefix: "index_", period: "24h" },
  };
  const text = JSON.stringify({ schema_config: { configs: [period] }, storage_config: storage });
  const { config } = await loadConfig({
    args: ["-config.file=x"],
    readFile: async () => text,
    env: {},
  });
  return (await openNamedStore(config, type)).objects;
}
