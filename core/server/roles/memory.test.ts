import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfig } from "../../config/load.ts";
import { choosePatternBytes } from "./memory.ts";

const MIB = 1 << 20;

test("patterns take at most a quarter of a small budget, unless their limit is set", async () => {
  const load = async (...args: string[]) =>
    (await loadConfig({ args, readFile: async () => "", env: {} })).config;
  assert.equal(choosePatternBytes(await load(), 80 * MIB), 20 * MIB);
  assert.equal(choosePatternBytes(await load(), 4096 * MIB), 128 * MIB);
  const configured = await load("-pattern-ingester.max-memory=64MB");
  assert.equal(choosePatternBytes(configured, 80 * MIB), 64 * MIB);
});
