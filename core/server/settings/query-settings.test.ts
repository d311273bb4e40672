/**
 * Tests that query and push settings, written as Loki documents them, take effect in the HTTP API.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InMemoryServer } from "../../../fixtures/http/in-memory-server.ts";
import { loadConfig } from "../../config/load.ts";
import { httpSettings } from "./http-settings.ts";
import { limitsFrom } from "./tenant-limits.ts";

const MIB = 2 ** 20;
const BASE = `auth_enabled: false
common: {path_prefix: data, storage: {filesystem: {chunks_directory: chunks}}}
schema_config: {configs: [{from: 2020-01-01, store: tsdb, object_store: filesystem, schema: v13, index: {prefix: i_, period: 24h}}]}
`;

async function startServerWithConfig(text: string): Promise<InMemoryServer> {
  const loaded = await loadConfig({
    args: ["-config.file=a"],
    env: {},
    readFile: async () => BASE + text,
  });
  return await new InMemoryServer({
    limits: limitsFrom(loaded.config),
    http: httpSettings(loaded),
  }).start();
}

test("blocked_queries takes comma-separated types and query tags", async () => {
  const server = await startServerWithConfig(`limits_config:
  blocked_queries:
    - {pattern: '.*payroll.*', regex: true, types: "filter,limited"}
    - {types: metric, query_tags: {source: grafana, Panel: 7}}`);
  for (const [query, tags, status] of [
    ['{a="payroll"}', "", 400],
    ['rate({a="payroll"}[1m])', "", 200],
    // The second rule blocks a metric query only if it has both tags, in any letter case.
    ['rate({a="b"}[1m])', "Source=Grafana", 200],
    ['rate({a="b"}[1m])', "x=y,Source=Grafana, panel=7", 400],
    ['{a="b"}', "Source=Grafana,panel=7", 200],
  ] as const) {
    const response = await server.get("query_range", { query }, { "X-Query-Tags": tags });
    assert.equal(response.status, status, `${query} ${tags}`);
  }
  await assert.rejects(
    startServerWithConfig("limits_config: {blocked_queries: [{query_tags: a}]}"),
    /query_tags/,
  );
});

test("with compatibility 3, volume_range has its points at the ends of steps", async () => {
  const server = await startServerWithConfig('compatibility: "3"');
  await server.push(
    { a: "b" },
    Array.from({ length: 30 }, (_, second) => [second, "line"] as const),
  );
  const range = { query: '{a="b"}', start: "1700000000", end: "1700000030", step: "10" };
  const { data } = (await (await server.get("index/volume_range", range)).json()) as {
    data: { result: { values: [number][] }[] };
  };
  // Each point is one millisecond before the next step, except the last, which is at the end of the
  // range.
  assert.deepEqual(
    data.result[0]!.values.map(([time]) => time),
    [1700000009.999, 1700000019.999, 1700000030],
  );
});

test("default push limits fit the memory limit, and explicit ones stay", async () => {
  const pushLimitsMiB = async (memoryMiB: number, ...args: string[]) => {
    const http = httpSettings(
      await loadConfig({ args, env: {}, readFile: async () => undefined }),
      memoryMiB * MIB,
    );
    return {
      body: http.maxPushBytes / MIB,
      decompressed: http.maxDecompressedPushBytes / MIB,
      inFlight: http.maxInflightPushBytes / MIB,
    };
  };
  // A body may take an eighth of the memory, and all bodies together half of it.
  assert.deepEqual(await pushLimitsMiB(256), { body: 32, decompressed: 32, inFlight: 128 });
  assert.deepEqual(await pushLimitsMiB(256, `-distributor.max-recv-msg-size=${64 * MIB}`), {
    body: 64,
    decompressed: 32,
    inFlight: 128,
  });
  // With ample memory the defaults apply, and the in-flight limit caps the decompressed size.
  assert.deepEqual(await pushLimitsMiB(65_536, "-compatibility=3"), {
    body: 100,
    decompressed: 512,
    inFlight: 512,
  });
});

test("a request with more than 10,000 parameters is rejected", async () => {
  const params = Object.fromEntries(Array.from({ length: 10_001 }, (_, index) => [index, ""]));
  const response = await (await startServerWithConfig("")).get("labels", params);
  assert.match(await response.text(), /too many parameters, the limit is 10000/);
});
