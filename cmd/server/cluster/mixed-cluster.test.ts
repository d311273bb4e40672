/**
 * Tests how lokits responds to Loki processes in a cluster that runs both programs. The expected
 * shards and hashes were recorded from Loki.
 */
import assert from "node:assert/strict";
import { readdir, readFile, rm } from "node:fs/promises";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { callServerStream, callUnary } from "../../../core/cluster/rpc/call.ts";
import { asTenant, LOKITS_QUERIER_KEY, MERGING } from "../../../core/cluster/rpc/call-metadata.ts";
import { INDEX_GATEWAY, QUERIER } from "../../../core/cluster/rpc/methods.ts";
import { msToNs } from "../../../core/model/time.ts";
import type { RpcPeer } from "../../../core/ports/rpc.ts";
import { inProcessCluster } from "../../testing/in-process-cluster.ts";
import { pushLines } from "../../testing/process.ts";

/** Call options that make a gRPC request appear to come from a Loki querier. */
const AS_LOKI = asTenant("fake");
/** Call options that identify the caller as a lokits querier. */
const AS_LOKITS = asTenant("fake", { metadata: { [LOKITS_QUERIER_KEY]: MERGING } });
const FIRST_LINE_MS = Date.now() - 120_000;
const RANGE_MS = { from: FIRST_LINE_MS - 1000, through: FIRST_LINE_MS + 1000 };
const RANGE_NS = { start: msToNs(RANGE_MS.from), end: msToNs(RANGE_MS.through) };
const ALL_STREAMS = '{app=~".+"}';
const TSDB_SETTINGS = {
  common: { replication_factor: 1 },
  compactor: { retention_enabled: false },
};
const BOLT_SETTINGS = {
  ...TSDB_SETTINGS,
  schema_config: {
    configs: [
      {
        from: "2020-01-01",
        store: "boltdb-shipper",
        object_store: "filesystem",
        schema: "v11",
        index: { prefix: "index_", period: "24h" },
      },
    ],
  },
};

function pushTenLines(url: string, app: string, lineLength = 0): Promise<void> {
  return pushLines(
    url,
    { app },
    Array.from({ length: 10 }, (_, lineIndex) => [
      msToNs(FIRST_LINE_MS) + BigInt(lineIndex),
      `line ${lineIndex} plain`.padEnd(lineLength, "."),
    ]),
  );
}

async function querySamples(peer: RpcPeer, overrides: object = {}) {
  const request = {
    selector: `sum(count_over_time(${ALL_STREAMS}[1h]))`,
    ...RANGE_NS,
    ...overrides,
  };
  const responses = await Array.fromAsync(
    callServerStream(peer, QUERIER.samples, request, AS_LOKI),
  );
  return responses.flatMap(({ series }) => series.flatMap((one) => one.samples));
}

async function queryLineCount(
  peer: RpcPeer,
  caller = AS_LOKI,
  overrides: object = {},
): Promise<number> {
  const responses = await Array.fromAsync(
    callServerStream(
      peer,
      QUERIER.query,
      { selector: ALL_STREAMS, ...RANGE_NS, ...overrides },
      caller,
    ),
  );
  return responses.flatMap(({ streams }) => streams.flatMap(({ entries }) => entries)).length;
}

const flush = (url: string) => fetch(`${url}/flush`, { method: "POST" });

async function findFiles(folder: string, pattern: RegExp): Promise<string[]> {
  return (await readdir(folder, { recursive: true }))
    .filter((name) => pattern.test(name))
    .map((name) => `${folder}/${name}`);
}

test("with boltdb-shipper, querier, ingester and index gateway shard as Loki does", async () => {
  // The shard, out of 16, to which Loki assigns each stream.
  const shardByApp = { a: 2, b: 3, c: 2, d: 5, e: 11, f: 3, g: 8, h: 1 };
  await using cluster = await inProcessCluster(["all"], BOLT_SETTINGS);
  const url = await cluster.start("all", { target: "all,index-gateway" });
  const peer = cluster.dial("all");
  for (const app of Object.keys(shardByApp)) await pushTenLines(url, app);
  await flush(url);
  for (let index = 0; index < 16; index++) {
    const shard = `${index}_of_16`;
    const expected = Object.entries(shardByApp)
      .filter(([, appShard]) => appShard === index)
      .map(([app]) => app);
    const get = async (path: string, params: Record<string, string>) =>
      (
        await fetch(
          `${url}/loki/api/v1/${path}?${new URLSearchParams({ ...params, shards: shard })}`,
        )
      ).text();
    // Extracts the app names. HTTP responses have them under "app", and gRPC label pairs under
    // "value".
    const apps = (json: string) =>
      Array.from(json.matchAll(/"(?:app|value)":"(\w)"/g), ([, app]) => app).sort();
    const responses = [
      await get("query", { query: `count_over_time(${ALL_STREAMS}[30m])` }),
      await get("series", { "match[]": ALL_STREAMS }),
      JSON.stringify(
        await callUnary(peer, QUERIER.series, { ...RANGE_NS, shards: [shard] }, AS_LOKI),
      ),
      JSON.stringify(
        await callUnary(
          peer,
          INDEX_GATEWAY.series,
          { ...RANGE_MS, matchers: `{app=~".+", __cortex_shard__="${shard}"}` },
          AS_LOKI,
        ),
      ),
    ];
    for (const response of responses) assert.deepEqual(apps(response), expected, response);
    assert.equal((await querySamples(peer, { shards: [shard] })).length, 10 * expected.length);
  }
});

test("sample hashes match those of the Loki release named by the compatibility setting", async () => {
  const lineOnly = 8664174787276302308n;
  const withLabels = 15556455501041674668n;
  for (const [compatibility, hash] of [
    ["3.5.8", lineOnly],
    ["3.6", withLabels],
    ["3", withLabels],
  ] as const) {
    await using cluster = await inProcessCluster(["write"], { ...TSDB_SETTINGS, compatibility });
    await pushTenLines(await cluster.start("write"), "a");
    // The plan's content is irrelevant. Its presence marks the request as coming from Loki 3.
    const [first] = await querySamples(cluster.dial("write"), { plan: Uint8Array.of(1) });
    assert.equal(first?.hash, hash, compatibility);
  }
});

for (const [index, settings, localCopyPattern] of [
  ["tsdb", TSDB_SETTINGS, /^index\/multitenant\/index_\d+\/.+\.tsdb$/],
  ["boltdb-shipper", BOLT_SETTINGS, /^[\w-]+\/index_\d+\/\d+$/],
] as const) {
  test(`an uploaded ${index} file stays on disk for Loki, and is not uploaded again`, async () => {
    await using cluster = await inProcessCluster(["write"], settings);
    const url = await cluster.start("write");
    await pushTenLines(url, "a");
    await flush(url);
    await cluster.stop("write");
    const inBucket = () => findFiles(`${cluster.folder}/store/index`, /\.gz$/);
    const [stored] = await inBucket();
    const content = gunzipSync(await readFile(stored!));
    // Remove the file from the bucket, so that a second upload would show.
    await rm(stored!);
    await cluster.start("write");
    const [kept] = await findFiles(`${cluster.folder}/write`, localCopyPattern);
    assert.deepEqual(await readFile(kept!), content);
    assert.deepEqual(await inBucket(), []);
  });
}

test("an ingester gives Loki queriers the labels and sizes of recently flushed chunks, and with -target=all also their lines", async () => {
  await using cluster = await inProcessCluster(["write"], TSDB_SETTINGS);
  const assertIndexed = async () => {
    const peer = cluster.dial("write");
    const request = { matchers: ALL_STREAMS, ...RANGE_MS, limit: 10 };
    assert.deepEqual(await callUnary(peer, QUERIER.stats, request, AS_LOKI), {
      streams: 1,
      chunks: 1,
      // The index stores sizes in whole KiB, so the 10,000 pushed bytes count as 10 KiB.
      bytes: 10240,
      entries: 10,
      sizes: undefined,
    });
    assert.deepEqual((await callUnary(peer, QUERIER.volume, request, AS_LOKI)).volumes, [
      { name: '{app="a"}', volume: 10240 },
    ]);
    assert.deepEqual((await callUnary(peer, QUERIER.volume, request, AS_LOKITS)).volumes, []);
    assert.deepEqual((await callUnary(peer, QUERIER.label, RANGE_NS, AS_LOKI)).values, ["app"]);
    assert.deepEqual(
      (await callUnary(peer, QUERIER.label, { ...RANGE_NS, name: "app", values: true }, AS_LOKI))
        .values,
      ["a"],
    );
  };
  // Restarts without the WAL, so that only flushed data remains.
  const restart = async (target: string) => {
    await cluster.stop("write");
    await rm(`${cluster.folder}/write/wal`, { recursive: true });
    return await cluster.start("write", { target });
  };
  const first = await cluster.start("write");
  await pushTenLines(first, "a", 1000);
  await flush(first);
  await assertIndexed();
  await restart("write");
  assert.equal(await queryLineCount(cluster.dial("write")), 0);
  await assertIndexed();

  const url = await restart("all");
  const peer = cluster.dial("write");
  assert.equal(await queryLineCount(peer), 10);
  assert.equal((await querySamples(peer)).length, 10);
  // A lokits querier reads flushed chunks from the store itself.
  assert.equal(await queryLineCount(peer, AS_LOKITS), 0);
  assert.equal(
    await queryLineCount(peer, AS_LOKI, {
      deletes: [{ selector: '{app="a"} |= "line 3"', ...RANGE_NS }],
    }),
    9,
  );

  await assert.rejects(queryLineCount(peer, AS_LOKI, { selector: "{" }));
  const metrics = await (await fetch(`${url}/metrics`)).text();
  const query = 'loki_request_duration_seconds_count{method="gRPC",route="/logproto.Querier/Query"';
  // Since the last restart, three line queries succeeded and one was invalid.
  assert.ok(metrics.includes(`${query},status_code="success",ws="false"} 3\n`));
  assert.ok(metrics.includes(`${query},status_code="400",ws="false"} 1\n`));
  assert.match(metrics, /^loki_objstore_bucket_operations_total\{operation="get"\} [1-9]/m);
  assert.match(metrics, /^loki_objstore_bucket_operation_failures_total\{operation="get"\} 0$/m);
});

test("a frontend shards queries on TSDB periods but not on boltdb-shipper periods", async () => {
  for (const [settings, isSharded] of [
    [TSDB_SETTINGS, true],
    [BOLT_SETTINGS, false],
  ] as const) {
    await using cluster = await inProcessCluster(["all", "query-frontend"], settings);
    const querier = await cluster.start("all", { frontend_worker: { frontend_address: "" } });
    await pushTenLines(querier, "a", 1000);
    const url = await cluster.start("query-frontend", {
      frontend: { downstream_url: querier },
      // The 10 kB of lines exceed this size, so they need several shards.
      limits_config: { tsdb_max_bytes_per_shard: "4KB" },
    });
    const query = new URLSearchParams({ query: `sum(count_over_time(${ALL_STREAMS}[5m]))` });
    const { data } = JSON.parse(await (await fetch(`${url}/loki/api/v1/query?${query}`)).text());
    assert.deepEqual([data.result[0].value[1], data.stats.summary.shards > 0], ["10", isSharded]);
  }
});
