/**
 * Loki 2 and Loki 3 have different defaults, notably for the features that Grafana's Logs Drilldown
 * app needs. These tests check which apply: the `compatibility` setting chooses, and without it
 * they are inferred from the file's schema version and keys.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { describeMissingDrilldownFeatures } from "./compatibility.ts";
import { type LoadedConfig, loadConfig } from "./load.ts";

function schema(version: string): string {
  return `
schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: ${version}, index: {prefix: index_, period: 24h}}
`;
}

async function load(text: string, version = "v13"): Promise<LoadedConfig> {
  const readFile = async () => text + schema(version);
  return await loadConfig({ args: ["-config.file=x"], readFile, env: {} });
}

const SERVICE_NAME_KEY = "limits_config.discover_service_name";

function missingFeatures({ config, isSet }: LoadedConfig): string {
  return describeMissingDrilldownFeatures(config, isSet) ?? "";
}

test("an older schema keeps 2.9.1's defaults and lists the missing Drilldown features", async () => {
  const loaded = await load("", "v12");
  assert.deepEqual(loaded.config.list(SERVICE_NAME_KEY), []);
  assert.equal(
    missingFeatures(loaded),
    'Logs Drilldown misses service names (discover_service_name), levels (discover_log_levels), volumes (volume_enabled), structured metadata (allow_structured_metadata), patterns (pattern_ingester.enabled); compatibility: "3" gives all defaults of Loki 3',
  );
  // A feature that the file turns off explicitly is not reported as missing.
  assert.doesNotMatch(
    missingFeatures(await load("limits_config: {volume_enabled: false}")),
    /volumes/,
  );
});

for (const release of ["3", '"3"', "3.7", "v3"]) {
  test(`compatibility: ${release} applies the defaults of Loki 3, and the file overrides them`, async () => {
    const loaded = await load(`compatibility: ${release}\nlimits_config: {max_line_size: 1MB}\n`);
    const { config } = loaded;
    // Loki 3 tries 13 labels by default as the source of `service_name`.
    assert.equal(config.list(SERVICE_NAME_KEY).length, 13);
    assert.equal(config.number("limits_config.max_label_names_per_series"), 15);
    assert.equal(config.bytes("limits_config.max_line_size"), 2 ** 20);
    assert.equal(config.ms("limits_config.query_timeout"), 60_000);
    assert.ok(config.bool("pattern_ingester.enabled"));
    assert.equal(missingFeatures(loaded), "");
    assert.deepEqual(loaded.warnings, []);
  });
}

test("structured metadata stays off with a schema that lacks it", async () => {
  const { config } = await load("compatibility: 3", "v12");
  assert.equal(config.bool("limits_config.allow_structured_metadata"), false);
});

test("an unknown compatibility release is rejected", async () => {
  await assert.rejects(load("compatibility: 4"), {
    message: 'compatibility is "4", want "2" or "3"',
  });
});

test("the default server enables the features of Drilldown", async () => {
  const fresh = await loadConfig({
    args: [],
    readFile: async () => undefined,
    env: {},
    enablesDrilldown: true,
  });
  assert.equal(missingFeatures(fresh), "");
  // The default server does not take Loki 3's stricter limits.
  assert.equal(fresh.config.bytes("limits_config.max_line_size"), 0);
});

/**
 * Returns the enabled features as space-separated words, plus "warning" if loading warned that the
 * Loki release is ambiguous.
 */
function listEnabledFeatures({ config, warnings }: LoadedConfig): string {
  const states = {
    metadata: config.bool("limits_config.allow_structured_metadata"),
    volumes: config.bool("limits_config.volume_enabled"),
    services: config.list(SERVICE_NAME_KEY).length > 0,
    levels: config.bool("limits_config.discover_log_levels"),
    warning: warnings.some((text) => /service_name.*compatibility/.test(text)),
  };
  return Object.entries(states)
    .flatMap(([name, isOn]) => (isOn ? name : []))
    .join(" ");
}

const ALL_FEATURES = "metadata volumes services levels";
const LOKI_3_ONLY_YAML = "pattern_ingester: {enabled: false}\n";
const LOKI_2_ONLY_YAML = "compactor: {shared_store: filesystem}\n";

// Each row has the file's settings, its schema version and the features that must be on.
for (const [text, version, expected] of [
  ["", "v13", "metadata volumes warning"],
  ["", "v12", ""],
  ["limits_config: {allow_structured_metadata: false}", "v12", "warning"],
  ["limits_config: {allow_structured_metadata: false, volume_enabled: false}", "v13", "warning"],
  [LOKI_3_ONLY_YAML, "v13", ALL_FEATURES],
  ["bloom_compactor: {enabled: false}", "v13", ALL_FEATURES],
  ["query_range: {series_results_cache: {cache: {default_validity: 1h}}}", "v13", ALL_FEATURES],
  [`${LOKI_3_ONLY_YAML}ruler: {remote_write: {client: {url: "http://a"}}}`, "v13", ALL_FEATURES],
  ["limits_config: {discover_service_name: []}", "v13", "metadata volumes levels"],
  [LOKI_3_ONLY_YAML, "v12", "volumes services levels"],
  [LOKI_2_ONLY_YAML, "v13", "metadata volumes"],
  [LOKI_2_ONLY_YAML + LOKI_3_ONLY_YAML, "v13", "metadata volumes warning"],
  [`${LOKI_3_ONLY_YAML}compatibility: 2`, "v13", ""],
] as const) {
  test(`${JSON.stringify(text)} with schema ${version} gives: ${expected}`, async () => {
    const loaded = await load(text, version);
    assert.equal(listEnabledFeatures(loaded), expected);
    // Targets and limits keep the defaults of Loki 2 in every case.
    assert.equal(loaded.config.bool("legacy_read_target"), true);
    assert.equal(loaded.config.bytes("limits_config.max_line_size"), 0);
  });
}

test("metadata is accepted only once the v13 period has begun", async () => {
  const text = `${schema("v12")}    - {from: 2024-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: i_, period: 24h}}`;
  const loadOnDay = (day: string) =>
    loadConfig({
      args: ["-config.file=x"],
      readFile: async () => text,
      env: {},
      nowMs: Date.parse(day),
    });
  assert.equal(listEnabledFeatures(await loadOnDay("2023-12-31")), "volumes warning");
  assert.equal(listEnabledFeatures(await loadOnDay("2024-01-01")), "metadata volumes warning");
});

test("a Loki 3 key does not enable label discovery in a file without a schema", async () => {
  const loaded = await loadConfig({
    args: ["-config.file=x"],
    readFile: async () => LOKI_3_ONLY_YAML,
    env: {},
  });
  assert.equal(listEnabledFeatures(loaded), "metadata volumes");
});
