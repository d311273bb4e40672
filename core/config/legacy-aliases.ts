/** Maps legacy keys to their replacements. */
import { printGoDuration } from "../lib/go/duration.ts";
import { readCompatibilityRelease } from "./compatibility.ts";
import type { Config } from "./config.ts";
import { KEYS } from "./keys.ts";
import { objectStoreLayer } from "./thanos-objstore.ts";
import type { Layer, Value } from "./value.ts";

const TIMEOUT = "limits_config.query_timeout";
const ENGINE_TIMEOUT = "querier.engine.timeout";
const LOOK_BACK = "chunk_store_config.max_look_back_period";

const RENAMED_KEYS = [
  { current: "storage_config.index_segments", former: "storage_config.skip_files" },
  {
    current: "storage_config.index_segment_cache_bytes",
    former: "storage_config.skip_cache_bytes",
  },
];

/**
 * Gives the old and new name of a renamed key the same value within one layer, so that a flag
 * overrides the file under either name. If both are set, as in a printed configuration, a
 * non-default value wins.
 */
export function unifyRenamedKeys(layer: Layer): Layer {
  const unified = new Map(layer);
  for (const { current, former } of RENAMED_KEYS) {
    const values = [layer.get(current), layer.get(former)].filter((value) => value !== undefined);
    const chosen = values.find((value) => value !== KEYS.get(current)?.initial) ?? values[0];
    if (chosen !== undefined) unified.set(current, chosen).set(former, chosen);
  }
  return unified;
}

export function resolveLegacyAliases(config: Config): {
  layer: Layer;
  warnings: readonly string[];
} {
  const layer = new Map<string, Value>(objectStoreLayer(config));
  const warnings: string[] = [];
  // Loki 3.x has no engine timeout.
  const ignoresEngineTimeout =
    readCompatibilityRelease(config) === "3" && config.isDefault(ENGINE_TIMEOUT);
  if (config.isDefault(TIMEOUT) && !ignoresEngineTimeout) {
    const timeout = config.value(ENGINE_TIMEOUT) as bigint;
    layer.set(TIMEOUT, timeout);
    if (config.isDefault(ENGINE_TIMEOUT)) {
      warnings.push(
        `global timeout not configured: ${TIMEOUT} has its default, so queries may run ${printGoDuration(timeout)}, as ${ENGINE_TIMEOUT} says; set another value to have it otherwise`,
      );
    }
  }
  if (config.ms(LOOK_BACK) > 0) {
    layer.set("limits_config.max_query_lookback", config.value(LOOK_BACK)!);
  }
  return { layer, warnings };
}
