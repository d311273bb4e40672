/** Tests that renamed settings are accepted under both their old and new names. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Environment } from "./expand.ts";
import { loadConfig } from "./load.ts";

async function loadStorage(yaml: string, args: string[] = [], env: Environment = {}) {
  const readFile = async () => `storage_config: {${yaml}}`;
  const { config, warnings } = await loadConfig({
    args: ["-config.file=x", ...args],
    readFile,
    env,
  });
  assert.deepEqual(warnings, []);
  const enabled = config.bool("storage_config.index_segments");
  const cacheBytes = config.bytes("storage_config.index_segment_cache_bytes");
  assert.equal(config.bool("storage_config.skip_files"), enabled);
  assert.equal(config.bytes("storage_config.skip_cache_bytes"), cacheBytes);
  return { enabled, cacheBytes };
}

test("index segment settings take either name in files, flags and variables", async () => {
  const results = await Promise.all([
    loadStorage("index_segments: false, index_segment_cache_bytes: 1KB"),
    loadStorage("skip_files: false, skip_cache_bytes: 1KB"),
    loadStorage("", ["-store.index-segments=false", "-store.skip-cache-bytes=1KB"]),
    loadStorage("", ["-store.skip-files=false", "-store.index-segment-cache-bytes=1KB"]),
    loadStorage("", [], {
      LOKITS_STORE_INDEX_SEGMENTS: "false",
      LOKITS_STORE_SKIP_CACHE_BYTES: "1KB",
    }),
  ]);
  for (const result of results) assert.deepEqual(result, { enabled: false, cacheBytes: 1024 });
});

test("a flag overrides the file under either name", async () => {
  assert.ok((await loadStorage("index_segments: false", ["-store.skip-files=true"])).enabled);
  assert.ok((await loadStorage("skip_files: false", ["-store.index-segments=true"])).enabled);
});

test("when a file has both names, the current one wins unless it has its default", async () => {
  const yaml =
    "index_segments: true, skip_files: false, index_segment_cache_bytes: 1KB, skip_cache_bytes: 2KB";
  assert.deepEqual(await loadStorage(yaml), { enabled: false, cacheBytes: 1024 });
});

test("overrides-exporter accepts the older name of the overrides file setting", async () => {
  const args = ["-target=overrides-exporter", "-limits.per-user-override-config=overrides.yaml"];
  const { overrideFiles } = await loadConfig({ args, readFile: async () => undefined, env: {} });
  assert.deepEqual(overrideFiles, ["overrides.yaml"]);
});
