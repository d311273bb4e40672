/** Fuzzes valid files with small edits. Each must load or fail with ConfigError. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import * as fc from "fast-check";
import { ConfigError } from "./config-error.ts";
import { loadConfig } from "./load.ts";
import { readOverrides } from "./overrides.ts";

const VALID_CONFIG = readFileSync(
  new URL("../../fixtures/config/seed-rendered.yaml", import.meta.url),
  "utf8",
);

const YAML_SYNTAX = [
  "",
  " ",
  "\n",
  "\t",
  ":",
  "- ",
  "[",
  "]",
  "{",
  "}",
  "&a",
  "*a",
  "<<: ",
  "|",
  ">",
  "#",
  "---\n",
];
const UNUSUAL_TOKENS = [
  '"',
  "'",
  "~",
  "!!binary ",
  "%YAML",
  `$${"{X}"}`,
  "\u0000",
  "\ufeff",
  "\ud800",
  "é",
  "1e999",
  "0x",
];
const UNUSUAL_VALUES = [
  "-1",
  ".inf",
  ".nan",
  "9".repeat(400),
  "2023-99-99",
  "1h1h",
  "1y2w",
  "yes",
  "__proto__",
  "constructor",
];
const FRAGMENTS = [...YAML_SYNTAX, ...UNUSUAL_TOKENS, ...UNUSUAL_VALUES];

const change = fc.record({
  relativePosition: fc.double({ min: 0, max: 1, noNaN: true }),
  deletedLength: fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 60 })),
  inserted: fc.constantFrom(...FRAGMENTS),
});

function mutate(
  text: string,
  changes: readonly { relativePosition: number; deletedLength: number; inserted: string }[],
) {
  for (const { relativePosition, deletedLength, inserted } of changes) {
    const start = Math.floor(relativePosition * text.length);
    text = text.slice(0, start) + inserted + text.slice(start + deletedLength);
  }
  return text;
}

test("a mutated configuration loads or fails with ConfigError", async () => {
  await fc.assert(
    fc.property(fc.array(change, { minLength: 1, maxLength: 4 }), async (changes) => {
      const readFile = async () => mutate(VALID_CONFIG, changes);
      const args = ["-config.file=x.yaml"];
      const loaded = await loadConfig({ args, readFile, env: {} }).catch((error) => {
        assert.ok(error instanceof ConfigError, error);
      });
      // A configuration that loads must also print.
      const text = await loaded?.text("all");
      assert.ok(text === undefined || text.length > 0);
    }),
    { seed: 20261123, numRuns: 150 },
  );
});

const OVERRIDES =
  "overrides:\n  a: {ingestion_rate_mb: 10, retention_stream: [{selector: '{a=\"b\"}', period: 24h}]}\n  b:\nconfigs: {a: {log_push_request: yes}}\ndefault: {}\n";

test("mutated overrides load or fail with ConfigError", async () => {
  await fc.assert(
    fc.property(fc.array(change, { minLength: 1, maxLength: 4 }), (changes) => {
      try {
        readOverrides([{ name: "o.yaml", text: mutate(OVERRIDES, changes) }]);
      } catch (error) {
        assert.ok(error instanceof ConfigError, String(error));
      }
    }),
    { seed: 20261123, numRuns: 500 },
  );
});
