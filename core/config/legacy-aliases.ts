/**
 * Maps the alternative keys that Loki accepts to those that lokits reads. Values are
 * passed as layers: maps from key paths to the values of one source, such as the file.
 */
import { printGoDuration } from "../lib/go/duration.ts";
import { readCompatibilityRelease } from "./compatibility.ts";
import type { Config } from "./config.ts";
import { translateThanosSettings } from "./thanos-objstore.ts";
import type { Layer, Value } from "./value.ts";

const TIMEOUT_KEY = "limits_config.query_timeout";
const ENGINE_TIMEOUT_KEY = "querier.engine.timeout";
const LOOK_BACK_KEY = "chunk_store_config.max_look_back_period";

/**
 * Translates alternative settings to the ones that lokits reads:
 *
 * - Thanos-style storage blocks set the per-provider blocks.
 * - `querier.engine.timeout` sets `query_timeout`, if that still has its default.
 * - `max_look_back_period` sets `max_query_lookback`.
 */
export function resolveLegacyAliases(config: Config): {
  layer: Layer;
  warnings: readonly string[];
} {
  const layer = new Map<string, Value>(translateThanosSettings(config));
  const warnings: string[] = [];
  // Loki 3.x has no engine timeout.
  const ignoresEngineTimeout =
    readCompatibilityRelease(config) === "3" && config.isDefault(ENGINE_TIMEOUT_KEY);
  if (config.isDefault(TIMEOUT_KEY) && !ignoresEngineTimeout) {
    const timeout = config.value(ENGINE_TIMEOUT_KEY) as bigint;
    layer.set(TIMEOUT_KEY, timeout);
    if (config.isDefault(ENGINE_TIMEOUT_KEY)) {
      warnings.push(
        `global timeout not configured: ${TIMEOUT_KEY} has its default, so queries may run ${printGoDuration(timeout)}, as ${ENGINE_TIMEOUT_KEY} says; set it to override this`,
      );
    }
  }
  if (config.ms(LOOK_BACK_KEY) > 0) {
    layer.set("limits_config.max_query_lookback", config.value(LOOK_BACK_KEY)!);
  }
  return { layer, warnings };
}
