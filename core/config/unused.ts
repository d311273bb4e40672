/**
 * Blocks of parts that lokits does not have. Their keys are read and checked as Loki's are, so that a
 * configuration works as it is, and whoever sets them is told once a block that nothing comes of it.
 */
import type { Config } from "./config.ts";
import { KEYS } from "./keys.ts";
import { asksForNothing, withoutEffect } from "./late.ts";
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
    if (value === undefined || asksForNothing(KEYS.get(path)!, value)) return [];
    return [`${path} is not supported and must be removed: ${advice}`];
  });
}

/** Why a key has no effect here; undefined when it has one. */
export function unusedWhy(path: string): string | undefined {
  return UNUSED.find((block) => covers(block, path))?.why;
}

function covers({ paths, except = [] }: UnusedBlock, path: string): boolean {
  return (
    paths.some((block) => isWithin(path, block)) && !except.some((block) => isWithin(path, block))
  );
}

/** A warning for each block of which something is set to what is not its default. */
export function unusedWarnings(config: Config, set: readonly Layer[]): readonly string[] {
  // A key that says by itself why it has no effect has its warning.
  const given = [...KEYS.values()].filter(
    ({ path, note }) => note.ignored === undefined && set.some((layer) => layer.has(path)),
  );
  return UNUSED.flatMap((block) => {
    const asked = given.filter(({ path }) => covers(block, path) && asksForMore(config, path));
    if (asked.length === 0) return [];
    const paths = asked.map(({ path }) => path);
    return [withoutEffect(paths, block.why)];
  });
}

/** `server.grpc_*` has every key that begins so. */
function isWithin(path: string, block: string): boolean {
  if (block.endsWith("*")) return path.startsWith(block.slice(0, -1));
  return path === block || path.startsWith(`${block}.`);
}

/** Some defaults of Loki's ask for what is not here already, and the opposite is what we do. */
function asksForMore(config: Config, path: string): boolean {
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
  if (value === undefined || asksForNothing(key, value)) return false;
  // A file that Loki 3.x printed has its defaults. Of a boolean the other value is all that can be asked for.
  return key.type === "bool" || !sameValue(value, key.newer);
}
