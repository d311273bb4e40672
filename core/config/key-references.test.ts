/**
 * Checks that every setting mentioned in the source exists, so that messages never name a wrong
 * key.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { AGENT_KEY_TREE as AGENT } from "../agent/config/config.ts";
import { KEYS, keysIn } from "./keys.ts";

const ROOT = resolve(import.meta.dirname, "../..");

/** Returns "a", "a.b" and "a.b.c" for "a.b.c". */
function listPathPrefixes(path: string): string[] {
  const names = path.split(".");
  return names.map((_, index) => names.slice(0, index + 1).join("."));
}

test("every setting mentioned in the source exists", () => {
  const keys = [...KEYS.keys()];
  // The agent's configuration shares some block names with Loki's.
  const definedPaths = new Set(
    [...keys, ...[...keysIn(AGENT)].map(({ path }) => path)].flatMap(listPathPrefixes),
  );
  const blocks = [
    ...new Set(keys.filter((path) => path.includes(".")).map((path) => path.split(".")[0])),
  ];
  // Match a dotted path that starts with a block name. Its last part must have an underscore, which
  // excludes ordinary property accesses.
  const keyPattern = new RegExp(
    `\\b(?:${blocks.join("|")})(?:\\.[a-z][a-z0-9_]*)*\\.[a-z][a-z0-9]*_[a-z0-9_]*`,
    "g",
  );
  const missing: string[] = [];
  for (const folder of ["core", "cmd", "adapters"]) {
    for (const name of readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })) {
      // Skip the key definitions, where partial paths and flags look like keys.
      if (folder === "core" && /^config[\\/]/.test(name)) continue;
      if (!name.endsWith(".ts") || name.endsWith(".test.ts")) continue;
      const text = readFileSync(join(ROOT, folder, name), "utf8");
      for (const [key] of text.matchAll(keyPattern)) {
        if (!definedPaths.has(key)) missing.push(`${folder}/${name}: ${key}`);
      }
    }
  }
  assert.deepEqual(missing, []);
});
