/**
 * Maps legacy keys to their replacements, overriding the file and flags, and warns about ignored
 * and deprecated keys.
 */
import { printGoDuration } from "../lib/go/duration.ts";
import { readCompatibilityRelease } from "./compatibility.ts";
import type { Config } from "./config.ts";
import { KEYS, type Key } from "./keys.ts";
import { objectStoreLayer } from "./thanos-objstore.ts";
import { type Layer, sameValue, type Value } from "./value.ts";

const TIMEOUT = "limits_config.query_timeout";
const ENGINE_TIMEOUT = "querier.engine.timeout";
const LOOK_BACK = "chunk_store_config.max_look_back_period";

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

/**
 * Returns a warning for each reason why set keys are ignored, and for each deprecated key. Keys set
 * to their default are skipped, because a printed configuration contains all of them.
 */
export function noteWarnings(
  layers: readonly Layer[],
  keys: Iterable<Key> = KEYS.values(),
): readonly string[] {
  const warnings: string[] = [];
  const ignored = new Map<string, string[]>();
  for (const key of keys) {
    const { path, note } = key;
    const value = layers.find((layer) => layer.has(path))?.get(path);
    if (value === undefined || isDefaultOrDisabled(key, value)) continue;
    if (note.ignored !== undefined) {
      const paths = ignored.get(note.ignored);
      if (paths === undefined) ignored.set(note.ignored, [path]);
      else paths.push(path);
    }
    if (note.deprecated !== undefined) warnings.push(`${path} is deprecated: ${note.deprecated}`);
  }
  return [
    ...[...ignored].map(([reason, paths]) => formatNoEffectWarning(paths, reason)),
    ...warnings,
  ];
}

const NAMES_MAX = 5;

/** A file that was printed by Loki may set hundreds. */
export function formatNoEffectWarning(paths: readonly string[], reason: string): string {
  const more = paths.length - NAMES_MAX;
  const names = `${paths.slice(0, NAMES_MAX).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
  return `${names} ${paths.length === 1 ? "has" : "have"} no effect: ${reason}`;
}

/** Whether a value is what a key has without being set. */
export function isDefaultOrDisabled({ initial }: Key, value: Value): boolean {
  return (
    sameValue(value, initial) ||
    (initial === undefined && isZeroValue(value)) ||
    isDisabledBlock(value)
  );
}

/** Matches the zero values that Loki prints for unset keys without a default. */
function isZeroValue(value: Value): boolean {
  if (typeof value === "string") return /^(0(ns|s)?)?$/.test(value);
  return typeof value === "object" ? Object.values(value).every(isZeroValue) : !value;
}

/** Matches `{}` and `{enabled: false}`, which charts write for disabled components. */
function isDisabledBlock(value: Value): boolean {
  if (typeof value !== "object" || Array.isArray(value)) return false;
  const block = value as { readonly [key: string]: Value };
  return Object.keys(block).length === 0 || (block["enabled"] ?? block["enable"]) === false;
}
