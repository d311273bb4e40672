/**
 * Warns about retention periods that delete nothing because the compactor's retention is disabled.
 * Otherwise users notice only when the disk is full.
 */
import { printPromDuration } from "../lib/go/duration.ts";
import type { Config } from "./config.ts";
import type { Layer, Value } from "./value.ts";

const HOUR_NS = 3_600_000_000_000n;
const KEYS = ["limits_config.retention_period", "limits_config.retention_stream"];

/** Returns a warning if the global limits set a retention period while retention is disabled. */
export function ineffectiveRetentionWarnings(config: Config): readonly string[] {
  return formatWarning(
    config,
    KEYS.flatMap((path) => describeSetting(path, config.value(path))),
  );
}

/** Returns one such warning for all tenant overrides. */
export function ineffectiveOverrideWarnings(
  config: Config,
  tenants: ReadonlyMap<string, Layer>,
): readonly string[] {
  const [first, ...others] = [...tenants].flatMap(([tenant, layer]) => {
    const keys = KEYS.flatMap((path) => describeSetting(path, layer.get(path)));
    return keys.length === 0 ? [] : [`${keys.join(", ")} of tenant ${tenant}`];
  });
  if (first === undefined) return [];
  const othersSuffix = others.length === 0 ? "" : ` and of ${others.length} more`;
  return formatWarning(config, [first + othersSuffix]);
}

function formatWarning(config: Config, settings: readonly string[]): readonly string[] {
  if (settings.length === 0 || config.bool("compactor.retention_enabled")) return [];
  const verb = settings.length === 1 ? "deletes" : "delete";
  return [`${settings.join(", ")} ${verb} nothing: compactor.retention_enabled is false`];
}

function describeSetting(path: string, value: Value | undefined): string[] {
  if (typeof value === "bigint") {
    // Prefer hours, which is how most users write a retention period.
    const text = value % HOUR_NS === 0n ? `${value / HOUR_NS}h` : printPromDuration(value);
    return value > 0n ? [`${path} ${text}`] : [];
  }
  return Array.isArray(value) && value.length > 0 ? [path] : [];
}
