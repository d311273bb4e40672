/** Tests reloading tenant overrides: the effective limits, log lines and metrics. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { testServices } from "../../../fixtures/http/fakes.ts";
import { loadConfig } from "../../config/load.ts";
import { sha256 } from "../../lib/bytes/digest.ts";
import { checkTenant } from "../../model/tenant.ts";
import type { Logger } from "../../ports/logger.ts";
import { SimClock, settle } from "../../sim/clock.ts";
import { createHttpApp } from "../routes/app.ts";
import { Metrics } from "../telemetry/metrics.ts";
import { runLimitsReloadLoop } from "./reload-limits.ts";
import { TenantLimits } from "./tenant-limits.ts";

const CONFIG = `storage_config: {filesystem: {directory: ./data}}
schema_config:
  configs:
    - {from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v12, index: {prefix: loki_index_, period: 24h}}
limits_config: {max_line_size: 8, discover_log_levels: false, shard_streams: {enabled: true}}
`;

async function load(extraConfig = "") {
  const readFile = async () => CONFIG + extraConfig;
  return await loadConfig({ args: ["-config.file=c.yaml"], readFile, env: {}, nowMs: 1.7e12 });
}

/** Starts the reload loop on a fake overrides file, which a test changes by setting `file.text`. */
async function setup(initialOverrides: string, extraConfig = "runtime_config: {file: o.yaml}\n") {
  const file = { text: initialOverrides };
  const limits = new TenantLimits(await load(extraConfig), async () => file.text);
  await limits.reload();
  const clock = new SimClock();
  const meter = new Metrics();
  const logged: string[] = [];
  const logger: Logger = {
    log: (level, text, fields) =>
      void logged.push(
        `${level} ${text}${fields?.["err"] === undefined ? "" : `: ${fields["err"]}`}`,
      ),
  };
  const controller = new AbortController();
  void runLimitsReloadLoop(limits, {
    intervalMs: 10_000,
    clock,
    logger,
    meter,
    signal: controller.signal,
  });
  await settle();
  const pushed: string[] = [];
  const pusher = {
    push: async (_: unknown, streams: readonly { labelText: string }[]) =>
      void pushed.push(...streams.map(({ labelText }) => labelText)),
  };
  const app = createHttpApp(testServices({ limits, clock, pusher, metrics: new Metrics() }));
  const push = async (
    tenant: string,
    line: string,
    labels: Record<string, string> = { app: "x" },
  ) => {
    const values = [[String(clock.now()), line]];
    const response = await app.request("/loki/api/v1/push", {
      method: "POST",
      headers: { "Content-Type": "application/json", "X-Scope-OrgID": tenant },
      body: JSON.stringify({ streams: [{ stream: labels, values }] }),
    });
    return { status: response.status, text: await response.text() };
  };
  const metrics = () =>
    meter
      .print()
      .split("\n")
      .filter((line) => line.startsWith("loki_runtime"));
  return { file, clock, limits, logged, push, metrics, stop: () => controller.abort() };
}

/** Polls, because a reload does real asynchronous work outside the simulated clock. */
async function until(condition: () => boolean): Promise<void> {
  for (let attempt = 0; attempt < 10_000 && !condition(); attempt++)
    await new Promise(setImmediate);
  assert.ok(condition());
}

test("a reloaded limit applies to the next push of that tenant only", async () => {
  const { file, clock, limits, push, logged, metrics, stop } = await setup(
    "overrides: {a: {max_line_size: 9}}",
  );
  // This 9-byte line exceeds the base limit of 8, so it needs an override.
  const status = async (tenant: string) => (await push(tenant, "123456789")).status;
  assert.deepEqual([await status("a"), await status("b")], [204, 400]);
  file.text = "overrides: {b: {max_line_size: 9}}";
  // The file is reloaded every ten seconds.
  await clock.advance(9999);
  assert.deepEqual([await status("a"), await status("b")], [204, 400]);
  await clock.advance(1);
  await until(() => limits.forTenant(checkTenant("b")).maxLineSize === 9);
  assert.deepEqual([await status("a"), await status("b")], [400, 204]);
  assert.deepEqual(logged, []);
  const texts = ["overrides: {a: {max_line_size: 9}}", file.text];
  const [oldHash, newHash] = await Promise.all(texts.map(async (text) => sha256(text).toHex()));
  assert.deepEqual(metrics().toSorted(), [
    ...[
      `loki_runtime_config_hash{sha256="${oldHash}"} 0`,
      `loki_runtime_config_hash{sha256="${newHash}"} 1`,
    ].sort(),
    "loki_runtime_config_last_reload_successful 1",
  ]);
  stop();
});

test("an invalid file is logged and ignored until it is corrected", async () => {
  const { file, clock, limits, push, logged, metrics, stop } = await setup(
    "overrides: {a: {max_line_size: 9}}",
  );
  file.text = "overrides: {a: {max_line_size: many}}";
  await clock.advance(10_000);
  await until(() => logged.length > 0);
  assert.equal((await push("a", "123456789")).status, 204);
  assert.match(
    logged.join("\n"),
    /^warn overrides not reloaded: .*o\.yaml: yaml: unmarshal errors/s,
  );
  assert.ok(metrics().includes("loki_runtime_config_last_reload_successful 0"));
  file.text = "overrides: {a: {max_line_size: 7}}";
  await clock.advance(10_000);
  await until(() => limits.forTenant(checkTenant("a")).maxLineSize === 7);
  assert.equal((await push("a", "12345678")).status, 400);
  assert.ok(metrics().includes("loki_runtime_config_last_reload_successful 1"));
  stop();
});

test("a warning about an ineffective override is logged once", async () => {
  const text = "overrides: {a: {ingestion_rate_strategy: local}, b: }";
  const { clock, limits, logged, stop } = await setup(text);
  const want = [
    "warn limits_config.ingestion_rate_strategy of tenant a has no effect: one strategy applies to all tenants",
    "warn the overrides of tenant b are empty and skipped",
  ];
  assert.deepEqual(logged.toSorted(), want);
  assert.equal(limits.forTenant(checkTenant("a")).ingestionRateStrategy, "global");
  await clock.advance(60_000);
  assert.equal(logged.length, want.length);
  stop();
});

test("per_tenant_override_config works as a legacy alias of runtime_config.file", async () => {
  const text = "overrides: {a: {max_line_size: 9}}";
  const { push, stop } = await setup(text, "");
  // Without either key there is no file.
  assert.equal((await push("a", "123456789")).status, 400);
  stop();
  const args = ["-config.file=c.yaml", "-limits.per-user-override-config=o.yaml"];
  const config = await loadConfig({ args, readFile: async () => CONFIG, env: {}, nowMs: 1.7e12 });
  const legacyLimits = new TenantLimits(config, async () => text);
  await legacyLimits.reload();
  assert.equal(legacyLimits.forTenant(checkTenant("a")).maxLineSize, 9);
});

test("overrides configure policies, field discovery and time sharding", async () => {
  const { push, limits, stop } = await setup(`overrides:
  a:
    policy_stream_mapping:
      finance: [{selector: '{team="money"}', priority: 2}, {selector: '{team=~"m.*", app="x"}'}]
    policy_enforced_labels: {finance: [zone], "*": [team]}
    block_ingestion_policy_until: {finance: 2023-11-15}
    discover_generic_fields: {fields: {org: [org_id, orgId]}}
    shard_streams: {time_sharding_enabled: true, time_sharding_ignore_recent: 1h}
`);
  const tenantLimits = limits.forTenant(checkTenant("a"));
  assert.deepEqual(tenantLimits.discoverFields, [{ name: "org", names: ["org_id", "orgId"] }]);
  assert.equal(tenantLimits.shardStreams.timeShardsAfterMs, 3_600_000);
  assert.deepEqual(await push("a", "l", { team: "money" }), {
    status: 400,
    text: "missing required labels 'zone' for user 'a' for stream '{service_name=\"unknown_service\", team=\"money\"}' (policy: 'finance'); see limits_config.enforced_labels\n",
  });
  // This stream matches the second selector of `finance`, which is still blocked (status 260).
  assert.equal((await push("a", "l", { team: "many", app: "x", zone: "z" })).status, 260);
  assert.equal((await push("a", "l", { team: "other" })).status, 204);
  assert.match((await push("a", "l")).text, /'team' .*\(policy: ''\)/);
  stop();
});

test("invalid policies and fields are rejected with the name of their key", async () => {
  const assertRejected = async (text: string, want: RegExp) => {
    const { limits, file, stop } = await setup("");
    file.text = `overrides: {a: {${text}}}`;
    await assert.rejects(limits.reload(), want);
    stop();
  };
  await assertRejected(
    "policy_stream_mapping: [a]",
    /tenant a: limits_config.policy_stream_mapping is \["a"\], want a block of names/,
  );
  await assertRejected(
    "policy_stream_mapping: {p: x}",
    /policy_stream_mapping.p is "x", want a list of selectors/,
  );
  await assertRejected(
    "policy_stream_mapping: {p: [{selector: '{'}]}",
    /invalid labels matchers: /,
  );
  await assertRejected(
    "policy_stream_mapping: {p: [{priority: 1}]}",
    /want a selector and a priority/,
  );
  await assertRejected(
    "policy_stream_mapping: {p: [{selector: '{a=\"b\"}', priority: high}]}",
    /priority is "high", want a number/,
  );
  await assertRejected(
    "policy_enforced_labels: {p: zone}",
    /policy_enforced_labels.p is "zone", want a list of names/,
  );
  await assertRejected(
    "block_ingestion_policy_until: {p: soon}",
    /block_ingestion_policy_until of p is "soon", want a time in RFC 3339/,
  );
  await assertRejected(
    "discover_generic_fields: {fields: {f: 3}}",
    /discover_generic_fields.fields.f is 3, want a list of names/,
  );
});
