/**
 * Which Loki the defaults are of. They are those of 2.9.1, so that no upgrade changes anybody's labels;
 * `compatibility: "3"` gives those of 3.x. What Grafana's Logs Drilldown lives on is on from the first start of a
 * server that was begun without a file: nobody's labels change there.
 */
import { quote } from "../golang/quote.ts";
import type { Config } from "./config.ts";
import { KEYS } from "./keys.ts";
import type { Layer, Value } from "./value.ts";

const PATTERNS = "pattern_ingester.enabled";

/** What Drilldown shows by each key. */
const DRILLDOWN: Readonly<Record<string, string>> = {
  "limits_config.discover_service_name": "service names",
  "limits_config.discover_log_levels": "levels",
  "limits_config.volume_enabled": "volumes",
  "limits_config.allow_structured_metadata": "structured metadata",
  [PATTERNS]: "patterns",
};

/** 3.x's values of what Drilldown lives on. Loki's own files for 3.x turn patterns on. */
export const DRILLDOWN_LAYER: Layer = new Map(
  Object.keys(DRILLDOWN).map((path) => [path, KEYS.get(path)?.newer ?? true]),
);

/** The defaults that `compatibility` asks for, where they are others than ours. */
export function applyCompatibility(
  config: Config,
  set: (path: string, value: Value) => void,
  problems: string[],
): void {
  const given = config.text("compatibility");
  const release = releaseOf(config);
  if (release === undefined) problems.push(`compatibility is ${quote(given)}, want "2" or "3"`);
  if (release !== "3") return;
  for (const { path, newer } of KEYS.values()) if (newer !== undefined) set(path, newer);
  set(PATTERNS, true);
  // Older chunks have no place for it, and Loki 3.x does not start then.
  const schema = config.items("schema_config.configs").at(-1)?.["schema"];
  if (schema !== "v13") set("limits_config.allow_structured_metadata", false);
}

/** `3` of 3, 3.7 and v3; undefined when it is no release that we know. */
export function releaseOf(config: Config): string | undefined {
  return /^v?([23])(\.[\d.]*)?$/.exec(config.text("compatibility"))?.[1];
}

/** Loki hashes a sample's labels with its line since 3.6. Undefined unless `compatibility` has a minor version. */
export function hashesSampleLabels(config: Config): boolean | undefined {
  const [, major, minor] = /^v?([23])\.(\d+)/.exec(config.text("compatibility")) ?? [];
  return minor === undefined ? undefined : major === "3" && Number(minor) >= 6;
}

/** What Drilldown misses because of defaults, in a sentence; undefined when it misses nothing that nobody set. */
export function drilldownMisses(
  config: Config,
  isSet: (path: string) => boolean,
): string | undefined {
  const missing = Object.entries(DRILLDOWN).filter(([path]) => {
    const value = config.value(path);
    return !isSet(path) && (value === false || (Array.isArray(value) && value.length === 0));
  });
  if (missing.length === 0) return undefined;
  const parts = missing.map(([path, part]) => `${part} (${path.replace("limits_config.", "")})`);
  return `Logs Drilldown misses ${parts.join(", ")}; compatibility: "3" gives all defaults of Loki 3`;
}
