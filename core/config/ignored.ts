/**
 * Reports settings that are ignored or deprecated. Ignored keys are still parsed and
 * checked, so that Loki's files load unchanged.
 */
import { Config } from "./config.ts";
import { KEYS, type Key } from "./keys.ts";
import { type Layer, sameValue, type Value } from "./value.ts";

/** Returns one warning for each reason why set keys are ignored, and one for each deprecated key. */
export function ignoredAndDeprecatedWarnings(
  layers: readonly Layer[],
  keys: Iterable<Key> = KEYS.values(),
): readonly string[] {
  const config = new Config(layers);
  const ignored: { path: string; reason: string }[] = [];
  const deprecations: string[] = [];
  for (const key of keys) {
    const { path, metadata } = key;
    const value = layers.find((layer) => layer.has(path))?.get(path);
    if (value === undefined || !requestsFeature(key, value, config)) continue;
    if (metadata.ignored !== undefined) ignored.push({ path, reason: metadata.ignored });
    if (metadata.deprecated !== undefined)
      deprecations.push(`${path} is deprecated: ${metadata.deprecated}`);
  }
  const warnings = [...Map.groupBy(ignored, ({ reason }) => reason)].map(([reason, group]) => {
    const paths = group.map(({ path }) => path);
    return formatNoEffectWarning(paths, reason);
  });
  return [...warnings, ...deprecations];
}

/**
 * Reports whether an explicit value asks for the key's feature. A default usually does not, because
 * a printed configuration contains all of them.
 */
export function requestsFeature(key: Key, value: Value, config: Config): boolean {
  const { path } = key;
  // Tables are compacted in their period's store, so only a different store needs a warning.
  if (path === "compactor.shared_store") {
    const periods = config.items("schema_config.configs");
    return value !== "" && periods.some(({ object_store: store }) => store !== value);
  }
  // The setting that lokits reads instead may already say the same.
  const replacement = path
    .replace(/^compactor\.deletion_mode$/, "limits_config.deletion_mode")
    .replace(/^(frontend_worker)\.query_\w+_grpc_client\.(?=tls_)/, "$1.grpc_client_config.");
  if (replacement !== path && sameValue(value, config.value(replacement))) return false;
  // The settings of a disabled listener ask for nothing.
  if (path.startsWith("internal_server.") && !config.bool("internal_server.enable")) return false;
  // Reporting is on by default, but an explicit `true` asks for reports that are never sent.
  if (path === "analytics.reporting_enabled") return value === true;
  if (isDefaultOrDisabled(key, value)) return false;
  // A configuration printed by Loki 3.x contains that release's defaults, so do not warn about
  // them. Booleans are the exception, because the 3.x default is their only other value.
  return key.type === "bool" || !sameValue(value, key.loki3Default);
}

const MAX_NAMES = 5;

/** Names only the first few, because a configuration may have hundreds of keys or tenants. */
export function listFirstNames(names: readonly string[]): string {
  const omittedCount = names.length - MAX_NAMES;
  return `${names.slice(0, MAX_NAMES).join(", ")}${omittedCount > 0 ? ` and ${omittedCount} more` : ""}`;
}

function formatNoEffectWarning(paths: readonly string[], reason: string): string {
  return `${listFirstNames(paths)} ${paths.length === 1 ? "has" : "have"} no effect: ${reason}`;
}

/**
 * Returns whether the value is the key's default, a zero value of a key without a default, or a
 * disabled block.
 */
function isDefaultOrDisabled({ defaultValue }: Key, value: Value): boolean {
  return (
    sameValue(value, defaultValue) ||
    (defaultValue === undefined && isZeroValue(value)) ||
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
