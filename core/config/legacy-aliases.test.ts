/** Tests the alternative keys that Loki accepts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "./load.ts";

test("overrides-exporter accepts the older name of the overrides file setting", async () => {
  const args = ["-target=overrides-exporter", "-limits.per-user-override-config=overrides.yaml"];
  const { overrideFiles } = await loadConfig({ args, readFile: async () => undefined, env: {} });
  assert.deepEqual(overrideFiles, ["overrides.yaml"]);
});
