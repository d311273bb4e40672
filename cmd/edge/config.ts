/** Loads the worker's configuration, in the server's format, from the LOKITS_CONFIG binding. */
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import { type LoadedConfig, loadConfig } from "../../core/config/load.ts";
import type { Schema } from "../../core/model/schema.ts";
import { readSchemaConfig } from "../../core/server/settings/schema-config.ts";
import { type Bindings, createBindingReader, getTextBinding } from "./bindings.ts";

const NAME = "LOKITS_CONFIG";

/** Satisfies validation when the real schema is discovered from the bucket. */
const PLACEHOLDER_SCHEMA = `
schema_config:
  configs: [{from: 1970-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}]
`;

export interface EdgeConfig {
  readonly loaded: LoadedConfig;
  /** Undefined if the schema must be discovered from the bucket. */
  readonly schema: Schema | undefined;
}

/** Throws ConfigError. */
export async function loadEdgeConfig(bindings: Bindings): Promise<EdgeConfig> {
  const text = getTextBinding(bindings, NAME);
  const hasSchema = text !== undefined && /^schema_config:/m.test(text);
  const read = createBindingReader(bindings);
  const loaded = await loadConfig({
    args: text === undefined ? [] : ["-config.file", NAME],
    readFile: async (name) =>
      name === NAME && !hasSchema ? `${text}\n${PLACEHOLDER_SCHEMA}` : await read(name),
    env: {},
    nowMs: clock.nowMs(),
  });
  return { loaded, schema: hasSchema ? readSchemaConfig(loaded.config) : undefined };
}
