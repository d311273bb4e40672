/** Sets newer keys from older ones that mean the same. These values stand above the file and the flags. */
import { printGoDuration } from "../lib/go/duration.ts";
import { releaseOf } from "./compatibility.ts";
import type { Config } from "./config.ts";
import { KEYS, type Key } from "./keys.ts";
import { objectStoreLayer } from "./object-store.ts";
import { type Layer, sameValue, type Value } from "./value.ts";

const TIMEOUT = "limits_config.query_timeout";
const ENGINE_TIMEOUT = "querier.engine.timeout";
const LOOK_BACK = "chunk_store_config.max_look_back_period";

export function lateLayer(config: Config): { layer: Layer; warnings: readonly string[] } {
  const layer = new Map<string, Value>(objectStoreLayer(config));
  const warnings: string[] = [];
  // Loki 3.x has only the one.
  const isAlone = releaseOf(config) === "3" && config.isDefault(ENGINE_TIMEOUT);
  if (config.isDefault(TIMEOUT) && !isAlone) {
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
 * A warning for each reason why keys that are set have no effect here, and for each that is on its way out. A default
 * that is written down asks for nothing: a dumped configuration has all of them.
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
    if (value === undefined || asksForNothing(key, value)) continue;
    if (note.ignored !== undefined) {
      const paths = ignored.get(note.ignored);
      if (paths === undefined) ignored.set(note.ignored, [path]);
      else paths.push(path);
    }
    if (note.deprecated !== undefined) warnings.push(`${path} is deprecated: ${note.deprecated}`);
  }
  return [...[...ignored].map(([why, paths]) => withoutEffect(paths, why)), ...warnings];
}

const NAMES_MAX = 5;

/** A file that was printed by Loki may set hundreds. */
export function withoutEffect(paths: readonly string[], why: string): string {
  const more = paths.length - NAMES_MAX;
  const names = `${paths.slice(0, NAMES_MAX).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
  return `${names} ${paths.length === 1 ? "has" : "have"} no effect: ${why}`;
}

/** Whether a value is what a key has without being set. */
export function asksForNothing({ initial }: Key, value: Value): boolean {
  return sameValue(value, initial) || (initial === undefined && isNothing(value)) || isOff(value);
}

/** What a printed configuration has where nothing is set and there is no default. */
function isNothing(value: Value): boolean {
  if (typeof value === "string") return /^(0(ns|s)?)?$/.test(value);
  return typeof value === "object" ? Object.values(value).every(isNothing) : !value;
}

/** `{}` and `{enabled: false}`, as charts write them for parts that nobody asked for. */
function isOff(value: Value): boolean {
  if (typeof value !== "object" || Array.isArray(value)) return false;
  const block = value as { readonly [key: string]: Value };
  return Object.keys(block).length === 0 || (block["enabled"] ?? block["enable"]) === false;
}
