/**
 * Selects which Loki release's defaults apply. Unless `compatibility: "3"` is set, they are those
 * of Loki 2.9.1, so that switching to lokits does not change stream labels. There are two
 * exceptions: the built-in configuration enables the features of Grafana's Logs Drilldown,
 * and a few defaults are inferred from the file if `compatibility` is unset.
 */
import { quote } from "../lib/go/quote.ts";
import { Config } from "./config.ts";
import { KEYS } from "./keys.ts";
import { activePeriod } from "./validate.ts";
import type { Layer, Value } from "./value.ts";

const PATTERNS_KEY = "pattern_ingester.enabled";
const METADATA_KEY = "limits_config.allow_structured_metadata";
const VOLUMES_KEY = "limits_config.volume_enabled";
const DISCOVERY_KEYS = ["limits_config.discover_service_name", "limits_config.discover_log_levels"];

/** The Drilldown feature that each key enables. */
const DRILLDOWN_FEATURES: Readonly<Record<string, string>> = {
  "limits_config.discover_service_name": "service names",
  "limits_config.discover_log_levels": "levels",
  [VOLUMES_KEY]: "volumes",
  [METADATA_KEY]: "structured metadata",
  [PATTERNS_KEY]: "patterns",
};

/**
 * The settings that Drilldown needs, each at its Loki 3 default (`loki3Default` in the key definition).
 * Patterns have no such default, but Loki's sample files enable them.
 */
export const DRILLDOWN_LAYER: Layer = new Map(
  Object.keys(DRILLDOWN_FEATURES).map((path) => [path, KEYS.get(path)?.loki3Default ?? true]),
);

/** Applies the defaults of Loki 3 if `compatibility` selects them. */
export function applyCompatibility(
  config: Config,
  set: (path: string, value: Value) => void,
  problems: string[],
): void {
  const configured = config.text("compatibility");
  const release = readCompatibilityRelease(config);
  if (release === undefined)
    problems.push(`compatibility is ${quote(configured)}, want "2" or "3"`);
  if (release !== "3") return;
  for (const { path, loki3Default } of KEYS.values())
    if (loki3Default !== undefined) set(path, loki3Default);
  set(PATTERNS_KEY, true);
  // Older chunk formats cannot store metadata, and Loki 3 would not start with it.
  const schema = config.items("schema_config.configs").at(-1)?.["schema"];
  if (schema !== "v13") set(METADATA_KEY, false);
}

export interface InferredDefaults {
  readonly layer: Layer;
  readonly warnings: readonly string[];
}

export const NOTHING_INFERRED: InferredDefaults = { layer: new Map(), warnings: [] };

/**
 * Infers which Loki 3 defaults to enable when `compatibility` is not set. Structured metadata and
 * volumes do not affect labels, so schema v13 is enough to enable them. Service name and level
 * discovery add labels, so they are enabled only if the file has Loki 3 keys and no Loki 2 keys.
 * Limits and targets are never affected.
 */
export function inferDefaults(
  file: Layer,
  overrides: readonly Layer[],
  nowMs: number | undefined,
): InferredDefaults {
  const layers = [...overrides, file];
  const isSet = (path: string) => layers.some((layer) => layer.has(path));
  if (isSet("compatibility")) return NOTHING_INFERRED;
  const periods = new Config(layers).items("schema_config.configs");
  // Only the current and future periods count.
  const schemas = periods
    .slice(Math.max(0, activePeriod(periods, nowMs)))
    .map(({ schema }) => schema);
  const loki3Key = [...file.keys()].find(isOnlyInLoki3);
  const loki2Key = [...file.keys()].find(isOnlyInLoki2);
  const isLoki3 = loki3Key !== undefined && loki2Key === undefined;

  const enabled = isLoki3 ? [...DISCOVERY_KEYS] : [];
  if (isLoki3 || schemas.includes("v13")) enabled.push(VOLUMES_KEY);
  // Chunks of an older schema would drop the metadata.
  if (schemas.every((schema) => schema === "v13")) enabled.push(METADATA_KEY);
  const layer = new Map(enabled.map((path) => [path, KEYS.get(path)!.loki3Default!]));

  // Loki 3 starts on an older schema only if metadata is turned off.
  const suitsLoki3 = schemas.includes("v13") || isSet(METADATA_KEY);
  const hasKeysOfBoth = loki2Key !== undefined && loki3Key !== undefined;
  const hasKeysOfNeither = loki2Key === undefined && loki3Key === undefined;
  const isAmbiguous = hasKeysOfBoth || (hasKeysOfNeither && suitsLoki3);
  if (!isAmbiguous || DISCOVERY_KEYS.every(isSet)) return { layer, warnings: [] };
  const reason =
    loki2Key === undefined
      ? "the file suits both Loki 2 and Loki 3"
      : `the file has keys of both Loki 2 (${loki2Key}) and Loki 3 (${loki3Key})`;
  const warning = `${reason}, so service_name and detected_level are not added by default; set compatibility (LOKITS_COMPATIBILITY) to "3" for the defaults of Loki 3, or to "2" for those of Loki 2, which reject structured metadata`;
  return { layer, warnings: [warning] };
}

/**
 * Blocks that Loki 3 added. They reuse the key definitions of older blocks, so their keys lack the
 * `addedInLoki3` mark.
 */
const LOKI_3_BLOCKS = [
  /^query_range\.(volume|instant_metric|series|label)_results_cache\./,
  /^frontend_worker\.query_(frontend|scheduler)_grpc_client\./,
  /^analytics\.tls_config\./,
];

function isOnlyInLoki3(path: string): boolean {
  // Documented since Loki 3, but 2.9 accepts it.
  if (path === "chunk_store_config.l2_chunk_cache_handoff") return false;
  const { addedInLoki3, onlyInReleases = "" } = KEYS.get(path)!.metadata;
  return (
    addedInLoki3 ||
    onlyInReleases.startsWith("3") ||
    LOKI_3_BLOCKS.some((block) => block.test(path))
  );
}

function isOnlyInLoki2(path: string): boolean {
  // Deprecated, but still common in files for Loki 3.
  if (path === "ruler.remote_write.client") return false;
  const { removedInLoki3, onlyInReleases = "" } = KEYS.get(path)!.metadata;
  return removedInLoki3 || /^[12]/.test(onlyInReleases);
}

/**
 * Returns the major version, such as `3` for 3, 3.7 and v3, or undefined for an unknown release.
 */
export function readCompatibilityRelease(config: Config): string | undefined {
  return /^v?([23])(\.[\d.]*)?$/.exec(config.text("compatibility"))?.[1];
}

/**
 * Returns whether a sample's hash includes its labels as well as its line, as in Loki 3.6 and
 * later. Returns undefined unless `compatibility` names a minor version.
 */
export function hashesSampleLabels(config: Config): boolean | undefined {
  const [, major, minor] = /^v?([23])\.(\d+)/.exec(config.text("compatibility")) ?? [];
  return minor === undefined ? undefined : major === "3" && Number(minor) >= 6;
}

/**
 * Describes the Drilldown features that are off by default. Returns undefined if there are none.
 */
export function describeMissingDrilldownFeatures(
  config: Config,
  isSet: (path: string) => boolean,
): string | undefined {
  const missing = Object.entries(DRILLDOWN_FEATURES).filter(([path]) => {
    const value = config.value(path);
    return !isSet(path) && (value === false || (Array.isArray(value) && value.length === 0));
  });
  if (missing.length === 0) return undefined;
  const features = missing.map(
    ([path, feature]) => `${feature} (${path.replace("limits_config.", "")})`,
  );
  return `Logs Drilldown misses ${features.join(", ")}; compatibility: "3" gives all defaults of Loki 3`;
}
