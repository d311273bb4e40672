/**
 * Warns about retention periods that delete nothing because the compactor's retention is disabled.
 * Otherwise users notice only when the disk is full. Also warns about periods so short that their
 * unit is probably a mistake.
 */
import { printPromDuration } from "../lib/go/duration.ts";
import { pluralize } from "../lib/text/pluralize.ts";
import type { Config } from "./config.ts";
import type { Layer, Value } from "./value.ts";

const HOUR_NS = 3_600_000_000_000n;
const UNITS = [
  [HOUR_NS, "hour"],
  [HOUR_NS / 60n, "minute"],
  [HOUR_NS / 3600n, "second"],
] as const;
const PERIOD_KEY = "limits_config.retention_period";
const KEYS = [PERIOD_KEY, "limits_config.retention_stream"];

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

/** Returns a warning for a period under 24 hours in the global limits, or else in `tenants`. */
export function shortRetentionWarnings(
  config: Config,
  tenants?: ReadonlyMap<string, Layer>,
): readonly string[] {
  if (!config.bool("compactor.retention_enabled")) return [];
  const periods = tenants
    ? Array.from(
        tenants,
        ([tenant, layer]) => [` of tenant ${tenant}`, layer.get(PERIOD_KEY)] as const,
      )
    : [["", config.value(PERIOD_KEY)] as const];
  return periods.flatMap(([owner, ns]) => {
    if (typeof ns !== "bigint" || ns <= 0n || ns >= 24n * HOUR_NS) return [];
    const [unitNs, unit] = UNITS.find(([size]) => ns % size === 0n) ?? UNITS.at(-1)!;
    const count = Number(ns) / Number(unitNs);
    const hint =
      unit === "minute"
        ? `; m means minutes, and for ${pluralize(count, "month")} write ${30 * count}d`
        : "";
    return [
      `${PERIOD_KEY}${owner} is ${pluralize(count, unit)}, less than a day: older logs are deleted${hint}`,
    ];
  });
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
