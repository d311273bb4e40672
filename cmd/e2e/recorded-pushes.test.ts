/**
 * Checks that lokits handles OpenTelemetry (OTLP) pushes as Loki does. Each recording has a push,
 * the limits that Loki ran with, its response and the lines that it stored. Replaying the push must
 * give the same outcome, unless it is listed in `PUSH_DIFFERENCES`.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../core/config/load.ts";
import type { Limits } from "../../core/model/limits.ts";
import { limitsFrom } from "../../core/server/settings/tenant-limits.ts";
import { PUSH_DIFFERENCES } from "../../fixtures/api/push-differences.ts";
import { readRecords } from "../../fixtures/api/records.ts";
import { type PushRecord, replayPush } from "../../fixtures/api/replay-push.ts";
import { InMemoryServer } from "../../fixtures/http/in-memory-server.ts";

/** The limits that Loki ran with during the recording. */
const RECORDED_LIMITS = {
  allow_structured_metadata: true,
  reject_old_samples: false,
  max_query_length: 0,
  discover_log_levels: true,
  ingestion_rate_mb: 100,
  ingestion_burst_size_mb: 100,
  discover_service_name: [
    "service",
    "app",
    "application",
    "app_name",
    "name",
    "app_kubernetes_io_name",
    "container",
    "container_name",
    "k8s_container_name",
    "component",
    "workload",
    "job",
    "k8s_job_name",
  ],
};

const SCHEMA = {
  configs: [
    {
      from: "1970-01-01",
      store: "tsdb",
      object_store: "filesystem",
      schema: "v13",
      index: { prefix: "index_", period: "24h" },
    },
  ],
};

async function loadLimits(overrides: PushRecord["limits"]): Promise<Limits> {
  const limits = { ...RECORDED_LIMITS, ...overrides };
  const text = JSON.stringify({ schema_config: SCHEMA, limits_config: limits });
  const loaded = await loadConfig({
    args: ["-config.file=recorded.yaml"],
    env: {},
    readFile: async () => text,
  });
  return limitsFrom(loaded.config);
}

test("push responses and stored lines match Loki's, except for the listed differences", async () => {
  const records = readRecords<PushRecord>("otlp");
  // Each record gets its own tenant, and thus its own limits.
  const tenants: Record<string, Limits> = {};
  for (const [index, { limits }] of records.entries())
    tenants[`t${index}`] = await loadLimits(limits);
  const server = await new InMemoryServer({ tenants, http: { authEnabled: true } }).start();
  const unexpected: string[] = [];
  const differing = new Set<string>();
  for (const [index, record] of records.entries()) {
    const difference = await replayPush(server, `t${index}`, record);
    if (difference === undefined) continue;
    differing.add(record.name);
    if (!(record.name in PUSH_DIFFERENCES)) unexpected.push(`${record.name}: ${difference}`);
  }
  assert.deepEqual(unexpected, []);
  // Every listed difference must still occur.
  assert.deepEqual([...differing].sort(), Object.keys(PUSH_DIFFERENCES).sort());
});
