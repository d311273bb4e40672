/** Tests the warnings for retention periods that are set while retention is disabled. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Config } from "./config.ts";
import { loadConfig } from "./load.ts";
import { readOverrides } from "./overrides.ts";
import { ineffectiveOverrideWarnings } from "./retention-warnings.ts";

const SCHEMA = `
schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: index_, period: 24h}}
`;
const STREAM = "retention_stream: [{selector: '{a=\"b\"}', period: 24h}]";
const OFF = "compactor.retention_enabled is false";

function testWarnings(text: string, expected: readonly string[]): void {
  test(`${text} causes a warning: ${expected.length > 0}`, async () => {
    const readFile = async () => text + SCHEMA;
    const { warnings } = await loadConfig({ args: ["-config.file=x"], readFile, env: {} });
    assert.deepEqual(
      warnings.filter((warning) => warning.includes("nothing")),
      expected,
    );
  });
}

testWarnings("limits_config: {retention_period: 720h}", [
  `limits_config.retention_period 720h deletes nothing: ${OFF}`,
]);
testWarnings("limits_config: {retention_period: 4w}", [
  `limits_config.retention_period 672h deletes nothing: ${OFF}`,
]);
testWarnings(`limits_config: {${STREAM}}`, [
  `limits_config.retention_stream deletes nothing: ${OFF}`,
]);
testWarnings(`limits_config: {retention_period: 1d, ${STREAM}}`, [
  `limits_config.retention_period 24h, limits_config.retention_stream delete nothing: ${OFF}`,
]);
testWarnings("limits_config: {retention_period: 0s}", []);
testWarnings("limits_config: {retention_period: 1d}\ncompactor: {retention_enabled: true}", []);

test("ineffective retention overrides cause a single warning", () => {
  const text = `overrides: {a: {retention_period: 48h}, b: {ingestion_rate_mb: 1}, c: {${STREAM}}}`;
  const { limits } = readOverrides([{ name: "o.yaml", text }]);
  const off = new Config([]);
  assert.deepEqual(ineffectiveOverrideWarnings(off, limits), [
    `limits_config.retention_period 48h of tenant a and of 1 more deletes nothing: ${OFF}`,
  ]);
  const on = new Config([new Map([["compactor.retention_enabled", true]])]);
  assert.deepEqual(ineffectiveOverrideWarnings(on, limits), []);
});
