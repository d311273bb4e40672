/** Tests that Loki's complete `-print-config-stderr` output loads, including undocumented keys. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { loadConfig } from "./load.ts";

/** The start-up log must stay readable. */
const MAX_WARNINGS = 20;

for (const version of ["2.9.1", "3.7.6"]) {
  test(`the configuration that Loki ${version} prints is read, with few warnings`, async () => {
    const file = new URL(`../../fixtures/config/printed-${version}.yaml.gz`, import.meta.url);
    const { warnings } = await loadConfig({
      args: ["-config.file=x.yaml", "-verify-config"],
      readFile: async () => gunzipSync(readFileSync(file)).toString(),
      env: {},
    });
    assert.ok(warnings.length <= MAX_WARNINGS, warnings.join("\n"));
    for (const warning of warnings) assert.ok(warning.length < 600, warning);
  });
}
