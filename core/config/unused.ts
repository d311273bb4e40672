/**
 * Warns, once per block, about settings of features that lokits does not have. The keys are still
 * parsed and checked, so that Loki's files load unchanged.
 */
import type { Config } from "./config.ts";
import { KEYS } from "./keys.ts";
import { formatNoEffectWarning, isDefaultOrDisabled } from "./legacy-aliases.ts";
import { UNUSED } from "./unused-blocks.ts";
import type { UnusedBlock } from "./unused-entry.ts";
import { type Layer, sameValue } from "./value.ts";

/** Ignoring these would break every request or lift a restriction. The values say what to do instead. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  "server.proxy_protocol_enabled":
    "turn off the PROXY protocol at the load balancer, and use X-Forwarded-For with server.trusted_proxies",
  "querier.per_request_limits_enabled":
    "X-Loki-Query-Limits would restrict nothing, so set query limits per tenant",
  "limits_config.policy_override_limits":
    "the limits of a policy would not be enforced, so set ingestion limits per tenant",
};

/** These stop a server. Commands that only read a file's storage settings are not affected. */
export function unsupportedProblems(config: Config): readonly string[] {
  return Object.entries(UNSUPPORTED).flatMap(([path, advice]) => {
    const value = config.value(path);
    if (value === undefined || isDefaultOrDisabled(KEYS.get(path)!, value)) return [];
    return [`${path} is not supported and must be removed: ${advice}`];
  });
}

/** Why a key has no effect here; undefined when it has one. */
export function findUnusedReason(path: string): string | undefined {
  return UNUSED.find((block) => covers(block, path))?.why;
}

function covers({ paths, except = [] }: UnusedBlock, path: string): boolean {
  return (
    paths.some((block) => isWithin(path, block)) && !except.some((block) => isWithin(path, block))
  );
}

/** Returns a warning for each unused block that has a non-default value. */
export function unusedWarnings(config: Config, set: readonly Layer[]): readonly string[] {
  // Keys with an `ignored` note get their own warning.
  const explicitKeys = [...KEYS.values()].filter(
    ({ path, note }) => note.ignored === undefined && set.some((layer) => layer.has(path)),
  );
  return UNUSED.flatMap((block) => {
    const ineffective = explicitKeys.filter(
      ({ path }) => covers(block, path) && requestsMissingFeature(config, path),
    );
    if (ineffective.length === 0) return [];
    const paths = ineffective.map(({ path }) => path);
    return [formatNoEffectWarning(paths, block.why)];
  });
}

/** A trailing `*` matches by prefix. */
function isWithin(path: string, block: string): boolean {
  if (block.endsWith("*")) return path.startsWith(block.slice(0, -1));
  return path === block || path.startsWith(`${block}.`);
}

/**
 * Reports whether the value requests behaviour that lokits lacks. For some keys even Loki's default
 * does.
 */
function requestsMissingFeature(config: Config, path: string): boolean {
  if (path === "compactor.shared_store") {
    const periods = config.items("schema_config.configs");
    const shared = config.text(path);
    return shared !== "" && periods.some(({ object_store: store }) => store !== shared);
  }
  if (path.startsWith("internal_server.") && !config.bool("internal_server.enable")) return false;
  if (path === "analytics.reporting_enabled") return config.bool(path);
  if (path.endsWith("replication_factor")) return config.number(path) > 1;
  if (path.endsWith("kvstore.store")) return config.text(path) !== "inmemory";
  const key = KEYS.get(path)!;
  const value = config.value(path);
  if (value === undefined || isDefaultOrDisabled(key, value)) return false;
  // A file printed by Loki 3.x has its defaults. For a boolean, that value is the only possible
  // request.
  return key.type === "bool" || !sameValue(value, key.newer);
}
