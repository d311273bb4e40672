/**
 * Tests that a prefixed view of an object store behaves like a separate store and hides neighboring
 * keys.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { objectStoreContract } from "../../../ports/object-store.contract.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { prefixedStore } from "./prefixed.ts";

objectStoreContract("prefixed", async () => {
  const underlying = new MemoryObjectStore();
  for (const key of ["a/", "logs/b", "logs/prod", "logs/prod0", "z"]) {
    await underlying.put(key, new Uint8Array(1));
  }
  return prefixedStore(underlying, "logs/prod/");
});

test("prefixedStore() keeps its objects below the prefix", async () => {
  const underlying = new MemoryObjectStore();
  await prefixedStore(underlying, "logs/prod/").put("fake/a", new Uint8Array(2));
  assert.deepEqual(await Array.fromAsync(underlying.list("")), [
    { key: "logs/prod/fake/a", size: 2 },
  ]);
});
