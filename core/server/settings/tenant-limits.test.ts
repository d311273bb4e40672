/** Tests that every key of `limits_config` is either enforced or warns that it has no effect. */

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { Config } from "../../config/config.ts";
import { keysBelow } from "../../config/keys.ts";
import { loadConfig } from "../../config/load.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { checkTenant } from "../../model/tenant.ts";
import { readTenantSettings } from "../../ruler/settings.ts";
import { limitsFrom, TenantLimits } from "./tenant-limits.ts";

const ROOT = resolve(import.meta.dirname, "../../..");

/** Keys that are not tenant limits, and the files that read them. */
const READ_ELSEWHERE: Readonly<Record<string, string>> = {
  per_tenant_override_config: "core/config/load.ts",
  per_tenant_override_period: "cmd/server/config.ts",
};

/** Records which keys are read. */
class RecordingConfig extends Config {
  readonly readPaths = new Set<string>();

  override value(path: string) {
    this.readPaths.add(path);
    return super.value(path);
  }
}

test("every key is either read or marked as ignored", async () => {
  // The ruler reads some limits only when these features are on.
  const config = new RecordingConfig([
    new Map(
      Object.entries({
        "ruler.remote_write.enabled": true,
        "ruler.sharding_strategy": "shuffle-sharding",
      }),
    ),
  ]);
  limitsFrom(config);
  readTenantSettings(config);
  const problems: string[] = [];
  for (const { path, metadata } of keysBelow("limits_config")) {
    const key = path.slice("limits_config.".length);
    const file = READ_ELSEWHERE[key];
    const isRead =
      file === undefined
        ? config.readPaths.has(path)
        : (await readFile(join(ROOT, file), "utf8")).includes(path);
    // A key must be either read or ignored, but not both.
    if (isRead === (metadata.ignored !== undefined)) {
      problems.push(`${path} is ${isRead ? "read and noted as without effect" : "not read"}`);
    }
  }
  assert.deepEqual(problems, []);
});

test("a key without effect gives one warning when it is set", async () => {
  const text = `${BASE}limits_config: {ruler_remote_write_queue_capacity: 5, cardinality_limit: 7}\n`;
  const { warnings } = await load(text);
  assert.deepEqual(
    warnings.filter((warning) => /limits_config\.(ruler|card)/.test(warning)),
    [
      "limits_config.cardinality_limit has no effect: it applies only to index types older than TSDB; see max_query_series",
      "limits_config.ruler_remote_write_queue_capacity has no effect: samples are queued on disk and sent in order",
    ],
  );
});

test("overrides apply per tenant and key, and an invalid reload keeps them", async () => {
  const loaded = await load(`${BASE}limits_config: {max_line_size: 1KB, ingestion_rate_mb: 2}
runtime_config: {file: overrides.yaml}
`);
  let overrides = `overrides:
  a:
    ingestion_rate_mb: 1.5
    shard_streams: {enabled: true, desired_rate: 1MB}
    block_ingestion_until: 2026-11-23T10:00
    enforced_labels: [team]
    query_ready_index_num_days: 3
`;
  const limits = new TenantLimits(loaded, async () => overrides);
  await limits.reload();
  const a = limits.forTenant(checkTenant("a"));
  const b = limits.forTenant(checkTenant("b"));
  assert.deepEqual([a.ingestionRateBytes, a.maxLineSize], [1.5 * 2 ** 20, 1024]);
  assert.deepEqual([b.ingestionRateBytes, b.maxLineSize], [2 * 2 ** 20, 1024]);
  assert.deepEqual(a.shardStreams, { enabled: true, loggingEnabled: false, desiredRate: 2 ** 20 });
  assert.equal(a.blockIngestionUntilMs, Date.UTC(2026, 10, 23, 10));
  assert.deepEqual([a.enforcedLabels, b.enforcedLabels], [["team"], []]);
  assert.equal(limits.maxQueryReadyIndexDays, 3);
  overrides = "overrides: {a: {block_ingestion_until: soon}}\n";
  await assert.rejects(limits.reload(), /override for tenant a: block_ingestion_until is "soon"/);
  assert.equal(limits.forTenant(checkTenant("a")), a, "a file that is wrong changes nothing");
});

test("OTLP attribute rules are validated", async () => {
  const otlp = (text: string) => `${BASE}limits_config: {otlp_config: ${text}}\n`;
  const assertRejected = (text: string, want: RegExp) => assert.rejects(load(otlp(text)), want);
  await assertRejected(
    "{scope_attributes: [{action: index_label, attributes: [a]}]}",
    /otlp_config.scope_attributes has the action "index_label", want structured_metadata, drop/,
  );
  await assertRejected("{scope_attributes: [{action: drop}]}", /neither attributes nor a regex/);
  await assertRejected("{scope_attributes: [{actoin: drop}]}", /actoin/);
  const loaded = await load(otlp('{scope_attributes: [{action: drop, regex: "("}]}'));
  assert.throws(
    () => limitsFrom(loaded.config),
    /otlp_config.scope_attributes has an invalid regex/,
  );
  const customLimits = limitsFrom(
    (
      await load(
        otlp("{resource_attributes: {attributes_config: [{action: drop, attributes: [x]}]}}"),
      )
    ).config,
  );
  assert.deepEqual(customLimits.otlp.resource, [
    ...DEFAULT_LIMITS.otlp.resource,
    { action: "drop", attributes: ["x"], regex: "" },
  ]);
});

const BASE = `storage_config: {filesystem: {directory: ./data}}
schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v12, index: {prefix: loki_index_, period: 24h}}
`;

async function load(text: string) {
  const args = ["-config.file=config.yaml"];
  return await loadConfig({ args, readFile: async () => text, env: {}, nowMs: 1_700_000_000_000 });
}
