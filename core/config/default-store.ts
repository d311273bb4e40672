/** Which object store the default server uses: without `schema_config`, the one that is configured. */

import type { Config } from "./config.ts";
import { ConfigError } from "./config-error.ts";
import { KEYS } from "./keys.ts";

const BLOCKS = {
  s3: "aws",
  gcs: "gcs",
  azure: "azure",
  bos: "bos",
  cos: "cos",
  alibabacloud: "alibabacloud",
  swift: "swift",
};

export interface DefaultStore {
  /** As in `object_store` of a schema. */
  readonly name: string;
  /** Configured in `common.storage`, so it also holds the rules. */
  readonly isCommon: boolean;
}

/**
 * Returns undefined for the local disk. Throws ConfigError if the choice is ambiguous without a
 * schema.
 */
export function configuredStore(config: Config): DefaultStore | undefined {
  const isConfigured = (path: string) =>
    KEYS.has(path) ? !config.isDefault(path) : !config.isDefaultBelow(path);
  const stores = Object.entries(BLOCKS).flatMap(([name, block]) => {
    const isCommon = isConfigured(`common.storage.${name}`);
    return isCommon || isConfigured(`storage_config.${block}`) ? [{ name, isCommon }] : [];
  });
  const isAmbiguous =
    stores.length + Number(isConfigured("storage_config.filesystem")) > 1 ||
    isConfigured("storage_config.named_stores") ||
    config.bool("storage_config.use_thanos_objstore");
  if (!isAmbiguous) return stores[0];
  const text =
    "invalid schema config: must specify at least one schema configuration to use several stores, named_stores or use_thanos_objstore";
  throw new ConfigError("values", text, [{ text }]);
}
