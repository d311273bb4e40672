/**
 * Tests `index/shards`, which divides a query's streams into parts (shards) of a target size. A
 * shard is a range of fingerprints, the 64-bit hashes of stream labels. The last test covers the
 * routes that show a tenant its limits.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";
import { createTestApp, sendRequest, TEXT_CONTENT_TYPE } from "../../../fixtures/http/test-app.ts";
import { splitIntoShards } from "./shards-routes.ts";

const stats = (bytes: number) => ({ streams: 8, chunks: 16, bytes, entries: 100 });

test("splitIntoShards() covers every fingerprint with shards of at most the target size", () => {
  for (const { bytes, target, count } of [
    { bytes: 0, target: 100, count: 1 },
    { bytes: 100, target: 100, count: 1 },
    { bytes: 101, target: 100, count: 2 },
    // Ten shards would do, but the count is always a power of two.
    { bytes: 1000, target: 100, count: 16 },
  ]) {
    const shards = splitIntoShards(stats(bytes), target);
    assert.equal(shards.length, count);
    assert.equal(shards[0]!.min, 0n);
    assert.equal(shards.at(-1)!.max, 2n ** 64n - 1n);
    for (const [index, { min }] of shards.entries()) {
      if (index > 0) assert.equal(min, shards[index - 1]!.max + 1n);
    }
    assert.ok(shards.every(({ stats }) => stats.bytes <= target));
  }
});

test("splitIntoShards() caps the number of shards", () => {
  assert.equal(splitIntoShards(stats(2 ** 50), 1).length, 65_536);
});

test("index/shards returns bounds and sizes", async () => {
  const server = await new InMemoryServer().start();
  await server.push({ app: "x" }, [[1, "a".repeat(1000)]]);
  const getShards = async (params: Record<string, string>) => {
    const response = await server.get("index/shards", params);
    return [response.status, await response.text()];
  };
  const [status, text] = await getShards({ query: '{app="x"}' });
  assert.equal(status, 200);
  // One shard covers all fingerprints, from 0 to 2^64 - 1.
  assert.match(
    text as string,
    /^\{"shards":\[\{"bounds":\{"min":0,"max":18446744073709551615\},"stats":\{"streams":1,"chunks":1,"bytes":\d+,"entries":1\}\}\]\}\n$/,
  );
  // 1000 bytes need two shards, which meet at 2^63.
  const [, two] = await getShards({ query: '{app="x"}', targetBytesPerShard: "600" });
  assert.match(two as string, /"max":9223372036854775807\}.*"min":9223372036854775808,/);
  assert.deepEqual(await getShards({ query: '{app="x"}', targetBytesPerShard: "none" }), [
    400,
    "targetBytesPerShard must be a positive value",
  ]);
  assert.equal((await getShards({ query: "" }))[0], 400);
});

test("a tenant sees its limits, as JSON and as YAML", async () => {
  const limitsPage = {
    getAll: (tenant: string) => ({ volume_enabled: tenant === "a", retention_period: "0s" }),
    getPublished: (tenant: string) => ({ volume_enabled: tenant === "a" }),
  };
  const app = createTestApp({ limitsPage }, { authEnabled: true });
  const headers = { "X-Scope-OrgID": "a" };
  const { status, type, text } = await sendRequest(app, "/loki/api/v1/drilldown-limits", {
    headers,
  });
  assert.deepEqual([status, type], [200, "application/json"]);
  assert.deepEqual(JSON.parse(text), {
    limits: { volume_enabled: true },
    pattern_ingester_enabled: false,
    version: "2.9.1",
  });
  assert.deepEqual(await sendRequest(app, "/config/tenant/v1/limits", { headers }), {
    status: 200,
    type: TEXT_CONTENT_TYPE,
    text: "volume_enabled: true\nretention_period: 0s\n",
  });
  assert.deepEqual(await sendRequest(app, "/config/tenant/v1/limits"), {
    status: 401,
    type: TEXT_CONTENT_TYPE,
    text: "no org id\n",
  });
  assert.equal((await sendRequest(createTestApp(), "/loki/api/v1/drilldown-limits")).status, 404);
});
