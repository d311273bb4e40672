/** A worker's configuration: the daemon's, as the text that is bound as LOKITS_CONFIG. */
import { workerClock as clock } from "../../adapters/runtime/web/clock.ts";
import { type LoadedConfig, loadConfig } from "../../core/config/load.ts";
import type { Schema } from "../../core/model/schema.ts";
import { readSchemaConfig } from "../../core/server/settings/schema-config.ts";
import { type Bindings, readerOf, textOf } from "./bindings.ts";

const NAME = "LOKITS_CONFIG";

/** Stands for one that is found out from the bucket. */
const ANY_SCHEMA = `
schema_config:
  configs: [{from: 1970-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}]
`;

export interface EdgeConfig {
  readonly loaded: LoadedConfig;
  /** Undefined when the bucket is to say it. */
  readonly schema: Schema | undefined;
}

/** Throws ConfigError. */
export async function loadEdgeConfig(bindings: Bindings): Promise<EdgeConfig> {
  const text = textOf(bindings, NAME);
  const hasSchema = text !== undefined && /^schema_config:/m.test(text);
  const read = readerOf(bindings);
  const loaded = await loadConfig({
    args: text === undefined ? [] : ["-config.file", NAME],
    readFile: async (name) =>
      name === NAME && !hasSchema ? `${text}\n${ANY_SCHEMA}` : await read(name),
    env: {},
    nowMs: clock.nowMs(),
  });
  return { loaded, schema: hasSchema ? readSchemaConfig(loaded.config) : undefined };
}
