/**
 * Loads the serverless worker's configuration from its LOKITS_CONFIG variable, which holds the same
 * YAML as a server's configuration file.
 */
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import { type LoadedConfig, loadConfig } from "../../core/config/load.ts";
import type { Schema } from "../../core/model/schema.ts";
import { readSchemaConfig } from "../../core/server/settings/schema-config.ts";
import { type Bindings, createBindingReader, getTextBinding } from "./bindings.ts";

const CONFIG_BINDING = "LOKITS_CONFIG";

/**
 * Appended to a configuration without `schema_config` so that it passes validation. The real schema
 * is then detected from the bucket.
 */
const PLACEHOLDER_SCHEMA = `
schema_config:
  configs: [{from: 1970-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}]
`;

export interface EdgeConfig {
  readonly loaded: LoadedConfig;
  /** Undefined if the schema must be discovered from the bucket. */
  readonly schema: Schema | undefined;
}

/**
 * Loads the configuration, or the defaults if there is none. Throws ConfigError if it is invalid.
 */
export async function loadEdgeConfig(bindings: Bindings): Promise<EdgeConfig> {
  const text = getTextBinding(bindings, CONFIG_BINDING);
  const hasSchema = text !== undefined && /^schema_config:/m.test(text);
  const read = createBindingReader(bindings);
  const loaded = await loadConfig({
    args: text === undefined ? [] : ["-config.file", CONFIG_BINDING],
    readFile: async (name) =>
      name === CONFIG_BINDING && !hasSchema ? `${text}\n${PLACEHOLDER_SCHEMA}` : await read(name),
    env: {},
    nowMs: clock.nowMs(),
  });
  return { loaded, schema: hasSchema ? readSchemaConfig(loaded.config) : undefined };
}
