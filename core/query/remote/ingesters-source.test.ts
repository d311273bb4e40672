/**
 * Compares queries over remote ingesters with queries over one local ingester that has all lines.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { recordedCorpus } from "../../../fixtures/grpc/calls.ts";
import { PUSHER } from "../../cluster/rpc/methods.ts";
import { decodeProto } from "../../ingest/codec/decode-proto.ts";
import { IngesterSource } from "../../ingest/ingester/source.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { DAY_MS } from "../../model/schema.ts";
import { newScanStats } from "../../model/stats.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { LogSource } from "../../ports/log-source.ts";
import type { QueryRequest } from "../../ports/query-service.ts";
import { TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { createCloningWorkers } from "../../server/routes/testing/storage-layouts.ts";
import { settle } from "../../sim/clock.ts";
import { Querier } from "../engine/querier.ts";
import { toPushedStream } from "../engine/scan/memory-scanner.ts";
import { StreamCache } from "./stream-cache.ts";

const START = 1_698_807_600_000_000_000n;
const END = 1_698_809_420_000_000_000n;
const TENANTS = [SINGLE_TENANT];
const signal = new AbortController().signal;

interface SetupOptions {
  readonly sliceBytes?: number;
  /** The `query_ingesters_within` setting. */
  readonly withinMs?: number;
  /** Makes the ingesters behave like Loki's. */
  readonly asLoki?: boolean;
  /**
   * Simulates lines that were flushed to a boltdb-shipper index, which Loki's ingesters omit from
   * their statistics.
   */
  readonly flushedToBolt?: boolean;
  readonly hasMetadata?: boolean;
  /** The size of a metric query's worker tasks. */
  readonly taskBytes?: number;
}

/**
 * Returns zero, one or two metadata pairs for a line, depending on its length. The second pair's
 * name collides with a stream label.
 */
function createMetadata({ length }: string) {
  const pairs = [
    { name: "trace", value: `t${length % 7}` },
    { name: "app", value: "other" },
  ];
  return pairs.slice(0, length % 3);
}

/**
 * Returns two queriers over the same lines: `cluster` reads three remote ingesters, and
 * `singleProcess` reads one local ingester. Successive lines cycle through `replicaSets`.
 */
async function setup(replicaSets: readonly (readonly number[])[], options: SetupOptions = {}) {
  // Some lines are made empty, which protobuf encodes as a missing field.
  const lines = recordedCorpus().map((entry, index) =>
    index % 29 === 5 ? { ...entry, line: "" } : entry,
  );
  const ingesters = new TestIngesters(3, { now: END, ...options });
  const streamCache = new StreamCache();
  const singleIngester = new TestIngesters(1, { now: END });
  const push = async (to: TestIngesters, member: number, { labels, time, line }: Line) => {
    const structuredMetadata = options.hasMetadata ? createMetadata(line) : [];
    const entries = [{ timestamp: time, line, structuredMetadata }];
    const stream = { labels: printLabels(labels), entries };
    const [raw] = decodeProto(PUSHER.push.request.encode({ streams: [stream] }));
    const set = streamCache.fromText(raw!.labelText);
    await to.members[member]!.ingester.push(SINGLE_TENANT, [
      { labels: set.labels, labelText: raw!.labelText, rows: raw!.rows },
    ]);
  };
  for (const [index, line] of lines.entries()) {
    for (const member of replicaSets[index % replicaSets.length]!)
      await push(ingesters, member, line);
    await push(singleIngester, 0, line);
  }
  const { limits, clock } = ingesters;
  const workerOptions = options.taskBytes && {
    taskBytes: options.taskBytes,
    workers: createCloningWorkers(clock),
  };
  const querier = (source: LogSource) =>
    new Querier({
      sources: [source],
      limits: { forTenant: () => limits },
      clock,
      ...workerOptions,
    });
  return {
    ingesters,
    cluster: querier(ingesters.source),
    singleProcess: querier(new IngesterSource(singleIngester.members[0]!.ingester)),
  };
}

type Line = ReturnType<typeof recordedCorpus>[number];

/**
 * The sets of ingesters that successive lines are pushed to. Each line reaches at least two of the
 * three.
 */
const REPLICA_SETS = [
  [0, 1, 2],
  [0, 1],
  [1, 2],
  [0, 2],
] as const;

function createRequest(query: string, options: Partial<QueryRequest> = {}): QueryRequest {
  const range = { kind: "range", start: START, end: END, stepMs: 60_000, interval: 0n } as const;
  return { ...range, query, limit: 100, direction: "backward", ...options } as QueryRequest;
}

const QUERIES = [
  createRequest('{cluster="myeks"}'),
  createRequest('{cluster="myeks"}', { direction: "forward", limit: 30 }),
  createRequest('{app="gateway"} |= "GET" != "cart"'),
  createRequest('{app=~"auth|checkout"} |~ "token|order" | logfmt'),
  createRequest('sum by (app) (count_over_time({cluster="myeks"}[5m]))'),
  createRequest('sum by (level) (rate({app="auth"} | logfmt [10m]))'),
  createRequest('sum(count_over_time({cluster="myeks"} |= "e" [5m]))', { shards: ["1_of_2"] }),
  createRequest('sum(count_over_time({cluster="myeks"}[24h]))'),
  createRequest('topk(2, sum by (app) (bytes_over_time({cluster="myeks"}[5m])))'),
];

const VARIANTS: readonly SetupOptions[] = [
  {},
  { sliceBytes: 40_000 },
  { sliceBytes: 40_000, hasMetadata: true },
  { hasMetadata: true, asLoki: true },
  { sliceBytes: 40_000, hasMetadata: true, asLoki: true },
  { sliceBytes: 10_000, taskBytes: 5000, hasMetadata: true, asLoki: false },
  { sliceBytes: 10_000, taskBytes: 5000, hasMetadata: true, asLoki: true },
];

for (const variant of VARIANTS) {
  test(`a cluster returns the same results as one process: ${JSON.stringify(variant)}`, async () => {
    const { cluster, singleProcess } = await setup(REPLICA_SETS, variant);
    for (const request of QUERIES) {
      const [actual, expected] = [cluster, singleProcess].map((querier) =>
        querier.prepare(TENANTS, request).run(signal),
      );
      assert.deepEqual((await actual!).result, (await expected!).result, request.query);
    }
  });
}

const SELECT_ALL = {
  tenant: SINGLE_TENANT,
  matchers: [{ name: "cluster", op: "=", value: "myeks" } as const],
  from: START,
  through: END,
};

test("byStream puts each stream into one slice, which can be opened repeatedly", async () => {
  const { ingesters } = await setup(REPLICA_SETS, { sliceBytes: 75_000 });
  const found = await ingesters.source.streams(SELECT_ALL, { byStream: true });
  const spans = found.flatMap((stream) => stream.spans);
  assert.equal(spans.length, found.length);
  assert.ok(spans.every((span) => span.kind === "remote"));
  assert.ok(new Set(spans.map(({ slice }) => slice)).size > 1);
  const [first] = await spans[0]!.open();
  const [again] = await spans[0]!.open();
  assert.equal(again!.rows, first!.rows);
});

test("a slice fetched after ingesters may have released it adds a warning", async () => {
  const { ingesters } = await setup(REPLICA_SETS, { sliceBytes: 10_000 });
  const stats = newScanStats();
  const [{ spans } = assert.fail()] = await ingesters.source.streams({ ...SELECT_ALL, stats });
  await spans[0]!.open();
  assert.equal(stats.warnings.length, 0);
  // Ingesters are only guaranteed to keep flushed lines for two minutes.
  await ingesters.clock.advance(121_000);
  await spans[1]!.open();
  assert.match(stats.warnings.join(), /may be missing/);
});

test("a cluster returns the same labels, series and sizes as one process", async () => {
  const { cluster, singleProcess } = await setup([[0, 1, 2]]);
  const request = {
    matchers: [{ name: "namespace", op: "=", value: "shop" }],
    start: START,
    end: END,
  } as const;
  const seriesRequest = { groups: [request.matchers], start: START, end: END };
  const readMetadata = async (querier: Querier) => ({
    names: await querier.labelNames(TENANTS, request, signal),
    values: await querier.labelValues(TENANTS, "pod", request, signal),
    series: (await querier.series(TENANTS, seriesRequest, signal)).map(printLabels).sort(),
  });
  assert.deepEqual(await readMetadata(cluster), await readMetadata(singleProcess));
  // A single process rounds to KiB like the index.
  const sizes = async (querier: Querier) => {
    const { bytes, ...found } = await querier.indexStats(TENANTS, request, signal);
    return { ...found, kib: Math.floor(bytes / 1024) };
  };
  assert.deepEqual(await sizes(cluster), await sizes(singleProcess));
});

test("a query tolerates one hung or dead ingester, but not two", async () => {
  const { cluster, singleProcess, ingesters } = await setup(REPLICA_SETS);
  const runQuery = async (querier: Querier) =>
    (await querier.prepare(TENANTS, createRequest('{cluster="myeks"}')).run(signal)).result;
  const expected = await runQuery(singleProcess);
  for (const state of ["silent", "refused"] as const) {
    for (const { name } of ingesters.members) {
      ingesters.links.clear();
      ingesters.links.set(name, state);
      const result = runQuery(cluster);
      // The owner of some streams is awaited briefly.
      await settle(20_000);
      await ingesters.clock.advance(300);
      assert.deepEqual(await result, expected, `${name} ${state}`);
    }
  }
  for (const { name } of ingesters.members.slice(1)) ingesters.links.set(name, "refused");
  await assert.rejects(runQuery(cluster), /^Unavailable: rpc error: code = Unavailable/);
});

test("a failed ingester is retried while another hangs", async () => {
  const { cluster, ingesters } = await setup(REPLICA_SETS);
  ingesters.links.set("ingester-0", "silent").set("ingester-1", "refused");
  const names = cluster.labelNames(TENANTS, { matchers: [], start: START, end: END }, signal);
  await ingesters.clock.advance(100);
  ingesters.links.delete("ingester-1");
  await ingesters.clock.advance(1000);
  assert.ok((await names).includes("app"));
});

test("old ranges find the old lines that ingesters hold, also one that has just arrived", async () => {
  const { ingesters } = await setup([[0, 1, 2]], { withinMs: 3_600_000 });
  const { clock, source } = ingesters;
  const isFound = async () => (await source.series(SELECT_ALL)).length > 0;
  assert.ok(await isFound());
  await clock.advance(2 * 3_600_000);
  assert.ok(await isFound(), "old lines that are still in memory are found");
  for (const { ingester } of ingesters.members) {
    const { index } = ingester.find(SINGLE_TENANT)!;
    for (const stream of [...index.values()]) ingester.find(SINGLE_TENANT)!.remove(stream);
  }
  await clock.advance(60_000);
  for (const { name } of ingesters.members) ingesters.links.set(name, "refused");
  await assert.rejects(isFound(), "unreachable ingesters might still hold old lines");
  for (const { name } of ingesters.members) ingesters.links.set(name, "open");
  await clock.advance(60_000);
  assert.ok(!(await isFound()));
  const late = { time: SELECT_ALL.from, line: "late", metadata: [] };
  const labels = createLabels({ cluster: "myeks" });
  for (const { ingester } of ingesters.members)
    await ingester.push(SINGLE_TENANT, [toPushedStream(labels, [late])]);
  assert.ok(await isFound());
});

test("lines that Loki's ingesters have flushed to boltdb-shipper are fetched, whole or in slices", async () => {
  for (const sliceBytes of [8 << 20, 50_000]) {
    const { cluster, singleProcess } = await setup(REPLICA_SETS, {
      asLoki: true,
      flushedToBolt: true,
      sliceBytes,
    });
    for (const query of ['{app="auth"}', 'sum(count_over_time({app=~".+"}[5m]))']) {
      const runQuery = async (querier: Querier) =>
        (await querier.prepare(TENANTS, createRequest(query)).run(signal)).result;
      assert.deepEqual(await runQuery(cluster), await runQuery(singleProcess));
    }
  }
});

test("a volume over several days counts each line once", async () => {
  const { source } = (await setup([[0, 1, 2]])).ingesters;
  const bytes = async (from: bigint) =>
    (await source.volume({ ...SELECT_ALL, from })).map((item) => item.bytes);
  assert.deepEqual(await bytes(START - msToNs(2 * DAY_MS)), await bytes(START - msToNs(60_000)));
});
