/**
 * Checks the example values in docs/examples/helm, with which Grafana's own Helm charts for Loki
 * deploy lokits instead.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { VERSION } from "../../../cmd/platform/version.ts";
import { loadConfig } from "../../../core/config/load.ts";

const readExample = (name: string) =>
  readFileSync(join(import.meta.dirname, "../../../docs/examples", name), "utf8");

test("the values name this release's image", () => {
  for (const chart of ["loki", "loki-distributed"])
    assert.equal(parse(readExample(`helm/${chart}.yaml`)).loki.image.tag, VERSION);
});

test("the environment variables enable Loki 3's defaults and the admin route that the chart's hook calls", async () => {
  const variables: { name: string; value: string }[] = parse(readExample("helm/loki.yaml")).write
    .extraEnv;
  const { config } = await loadConfig({
    args: ["-config.file=../../fixtures/config/newer-chart.yaml", "-target=write"],
    readFile: async (name) => readExample(name),
    env: Object.fromEntries(variables.map(({ name, value }) => [name, value])),
    nowMs: Date.now(),
  });
  assert.equal(config.bool("limits_config.discover_log_levels"), true);
  assert.equal(config.text("server.admin_routes"), "open");
});

test("the values turn off the workloads that lokits does not need", () => {
  const values = parse(readExample("helm/loki.yaml"));
  for (const role of ["bloomBuilder", "bloomGateway", "bloomPlanner"])
    assert.equal(values[role].replicas, 0);
  const distributedValues = parse(readExample("helm/loki-distributed.yaml"));
  for (const block of [values.loki.ui, values.tableManager, distributedValues.tableManager])
    assert.equal(block.enabled, false);
});
