/** Retention that is asked for and deletes nothing, since the compactor has it off: people find out when a disk is full. */
import { printPromDuration } from "../lib/go/duration.ts";
import type { Config } from "./config.ts";
import type { Layer, Value } from "./value.ts";

const HOUR_NS = 3_600_000_000_000n;
const KEYS = ["limits_config.retention_period", "limits_config.retention_stream"];

/** `limits_config.retention_period 720h deletes nothing: compactor.retention_enabled is false` */
export function silentRetention(config: Config): readonly string[] {
  return told(
    config,
    KEYS.flatMap((path) => asked(path, config.value(path))),
  );
}

/** The same of the overrides of tenants, in one line. */
export function silentOverrides(
  config: Config,
  tenants: ReadonlyMap<string, Layer>,
): readonly string[] {
  const [first, ...others] = [...tenants].flatMap(([tenant, layer]) => {
    const keys = KEYS.flatMap((path) => asked(path, layer.get(path)));
    return keys.length === 0 ? [] : [`${keys.join(", ")} of tenant ${tenant}`];
  });
  if (first === undefined) return [];
  const more = others.length === 0 ? "" : ` and of ${others.length} more`;
  return told(config, [first + more]);
}

function told(config: Config, asked: readonly string[]): readonly string[] {
  if (asked.length === 0 || config.bool("compactor.retention_enabled")) return [];
  const verb = asked.length === 1 ? "deletes" : "delete";
  return [`${asked.join(", ")} ${verb} nothing: compactor.retention_enabled is false`];
}

function asked(path: string, value: Value | undefined): string[] {
  if (typeof value === "bigint") {
    // Hours are how most people write it.
    const text = value % HOUR_NS === 0n ? `${value / HOUR_NS}h` : printPromDuration(value);
    return value > 0n ? [`${path} ${text}`] : [];
  }
  return Array.isArray(value) && value.length > 0 ? [path] : [];
}
