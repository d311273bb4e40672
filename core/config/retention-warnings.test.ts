/** Tests the warnings for retention periods that are set while retention is disabled, or are short. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Config } from "./config.ts";
import { loadConfig } from "./load.ts";
import { readOverrides } from "./overrides.ts";
import { ineffectiveOverrideWarnings, shortRetentionWarnings } from "./retention-warnings.ts";

const SCHEMA = `
schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
`;
const STREAM_RETENTION = "retention_stream: [{selector: '{a=\"b\"}', period: 24h}]";
const DISABLED_REASON = "compactor.retention_enabled is false";

function testWarnings(text: string, expected: readonly string[]): void {
  test(`${text} causes ${expected.length > 0 ? "a" : "no"} warning`, async () => {
    const readFile = async () => text + SCHEMA;
    const { warnings } = await loadConfig({ args: ["-config.file=x"], readFile, env: {} });
    assert.deepEqual(
      warnings.filter((warning) => warning.includes("nothing")),
      expected,
    );
  });
}

testWarnings("limits_config: {retention_period: 720h}", [
  `limits_config.retention_period 720h deletes nothing: ${DISABLED_REASON}`,
]);
testWarnings("limits_config: {retention_period: 4w}", [
  `limits_config.retention_period 672h deletes nothing: ${DISABLED_REASON}`,
]);
testWarnings(`limits_config: {${STREAM_RETENTION}}`, [
  `limits_config.retention_stream deletes nothing: ${DISABLED_REASON}`,
]);
testWarnings(`limits_config: {retention_period: 1d, ${STREAM_RETENTION}}`, [
  `limits_config.retention_period 24h, limits_config.retention_stream delete nothing: ${DISABLED_REASON}`,
]);
testWarnings("limits_config: {retention_period: 0s}", []);
testWarnings("limits_config: {retention_period: 1d}\ncompactor: {retention_enabled: true}", []);

test("ineffective retention overrides cause a single warning", () => {
  const text = `overrides: {a: {retention_period: 48h}, b: {ingestion_rate_mb: 1}, c: {${STREAM_RETENTION}}}`;
  const { limits } = readOverrides([{ name: "o.yaml", text }]);
  const retentionDisabled = new Config([]);
  assert.deepEqual(ineffectiveOverrideWarnings(retentionDisabled, limits), [
    `limits_config.retention_period 48h of tenant a and of 1 more deletes nothing: ${DISABLED_REASON}`,
  ]);
  const retentionEnabled = new Config([new Map([["compactor.retention_enabled", true]])]);
  assert.deepEqual(ineffectiveOverrideWarnings(retentionEnabled, limits), []);
});

for (const [period, expected] of [
  ["6m", /is 6 minutes, less than a day.* for 6 months write 180d$/],
  ["1h", /is 1 hour, less than a day/],
  ["90s", /is 90 seconds, less than a day/],
  ["24h", /^$/],
  ["0", /^$/],
] as const) {
  test(`--retention ${period} is spelled out only if it is under a day`, async () => {
    const readFile = async () => undefined;
    const { warnings, config } = await loadConfig({
      args: ["--retention", period],
      readFile,
      env: {},
    });
    assert.match(warnings.join(), expected);
    const text = `overrides: {a: {retention_period: "${period}"}}`;
    assert.match(
      shortRetentionWarnings(config, readOverrides([{ name: "o.yaml", text }]).limits).join(),
      expected,
    );
  });
}
