/** Tests the limits that the default server derives from its memory budget. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Config } from "./config.ts";
import { loadConfig } from "./load.ts";

const MB = 2 ** 20;
const KEYS = [
  "ingestion_rate_mb",
  "ingestion_burst_size_mb",
  "per_stream_rate_limit",
  "max_global_streams_per_user",
  "max_query_series",
];
const LOKI_DEFAULTS = [4, 6, 3 * MB, 5000, 500];

function load(budgetMb: number, file = "{}", args: string[] = []) {
  const options = { readFile: async () => file, env: {}, memoryBudgetBytes: budgetMb * MB };
  return loadConfig({ ...options, args: ["-config.file=x", ...args] });
}

const read = (config: Config) => KEYS.map((key) => config.number(`limits_config.${key}`));

test("the limits grow with the memory budget, and are never below Loki's", async () => {
  assert.deepEqual(read((await load(8)).config), [4, 6, 3 * MB, 5000, 819]);
  assert.deepEqual(read((await load(400)).config), [50, 200, 50 * MB, 40_960, 40_960]);
  const large = await load(16_000);
  assert.deepEqual(read(large.config), [2000, 8000, 2000 * MB, 250_000, 250_000]);
  assert.match(await large.text("all"), /max_global_streams_per_user: 250000/);
});

test("configured limits stay, even at Loki's values, and the burst follows a configured rate", async () => {
  const file = "limits_config: {ingestion_rate_mb: 4, max_global_streams_per_user: 5000}";
  const { config } = await load(400, file, ["-querier.max-query-series=0"]);
  assert.deepEqual(read(config), [4, 16, 50 * MB, 5000, 0]);
  const overrides = new Map([["limits_config.ingestion_rate_mb", 1]]);
  assert.deepEqual(read((await load(400)).withOverrides(overrides)), [
    1,
    6,
    50 * MB,
    40_960,
    40_960,
  ]);
});

test("a file with schema_config has Loki's limits", async () => {
  const file = `storage_config: {filesystem: {directory: d}}
schema_config: {configs: [{from: 2023-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: i_, period: 24h}}]}`;
  assert.deepEqual(read((await load(400, file)).config), LOKI_DEFAULTS);
});
