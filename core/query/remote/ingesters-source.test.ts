/** Ingesters asked over the network answer as one that has all lines in this process. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { recordedCorpus } from "../../../fixtures/grpc/calls.ts";
import { PUSHER } from "../../cluster/rpc/methods.ts";
import { decodeProto } from "../../ingest/codec/decode-proto.ts";
import { IngesterSource } from "../../ingest/ingester/source.ts";
import { portableSearch } from "../../lib/bytes/search.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { DAY_MS } from "../../model/schema.ts";
import { newScanStats } from "../../model/stats.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { LogSource } from "../../ports/log-source.ts";
import type { QueryRequest } from "../../ports/query-service.ts";
import { TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { elsewhere } from "../../server/routes/testing/kept-lines.ts";
import { Querier } from "../engine/service.ts";
import { KnownStreams } from "./known-streams.ts";

const START = 1_698_807_600_000_000_000n;
const END = 1_698_809_420_000_000_000n;
const TENANTS = [SINGLE_TENANT];
const signal = new AbortController().signal;

interface Given {
  readonly sliceBytes?: number;
  readonly withinMs?: number;
  readonly asLoki?: boolean;
  readonly flushedToBolt?: boolean;
  readonly hasMetadata?: boolean;
  /** Metric queries are read in parts of so many bytes. */
  readonly taskBytes?: number;
}

/** None, one pair, or also one that is called like a label. */
function metadataOf({ length }: string) {
  const pairs = [
    { name: "trace", value: `t${length % 7}` },
    { name: "app", value: "other" },
  ];
  return pairs.slice(0, length % 3);
}

/** Each line on as many of the members as are named, one after the other. */
async function given(copies: readonly (readonly number[])[], more: Given = {}) {
  const lines = recordedCorpus().map((own, at) => (at % 29 === 5 ? { ...own, line: "" } : own));
  const ingesters = new TestIngesters(3, { now: END, ...more });
  const known = new KnownStreams();
  const alone = new TestIngesters(1, { now: END });
  const push = async (to: TestIngesters, member: number, { labels, time, line }: Line) => {
    const structuredMetadata = more.hasMetadata ? metadataOf(line) : [];
    const entries = [{ timestamp: time, line, structuredMetadata }];
    const stream = { labels: printLabels(labels), entries };
    const [raw] = decodeProto(PUSHER.push.request.encode({ streams: [stream] }));
    const set = known.named(raw!.labelText);
    await to.members[member]!.ingester.push(SINGLE_TENANT, [
      { labels: set.labels, labelText: raw!.labelText, rows: raw!.rows },
    ]);
  };
  for (const [index, line] of lines.entries()) {
    for (const member of copies[index % copies.length]!) await push(ingesters, member, line);
    await push(alone, 0, line);
  }
  const { limits, clock } = ingesters;
  const inParts = more.taskBytes && { taskBytes: more.taskBytes, workers: elsewhere(clock) };
  const querier = (source: LogSource) =>
    new Querier({
      sources: [source],
      limits: { of: () => limits },
      clock,
      search: portableSearch,
      ...inParts,
    });
  return {
    ingesters,
    cluster: querier(ingesters.source),
    process: querier(new IngesterSource(alone.members[0]!.ingester)),
  };
}

type Line = ReturnType<typeof recordedCorpus>[number];

/** Two of three have each line, and not always the same. */
const QUORUMS = [
  [0, 1, 2],
  [0, 1],
  [1, 2],
  [0, 2],
] as const;

function asked(query: string, more: Partial<QueryRequest> = {}): QueryRequest {
  const range = { kind: "range", start: START, end: END, stepMs: 60_000, interval: 0n } as const;
  return { ...range, query, limit: 100, direction: "backward", ...more } as QueryRequest;
}

const QUERIES = [
  asked('{cluster="myeks"}'),
  asked('{cluster="myeks"}', { direction: "forward", limit: 30 }),
  asked('{app="gateway"} |= "GET" != "cart"'),
  asked('{app=~"auth|checkout"} |~ "token|order" | logfmt'),
  asked('sum by (app) (count_over_time({cluster="myeks"}[5m]))'),
  asked('sum by (level) (rate({app="auth"} | logfmt [10m]))'),
  asked('sum(count_over_time({cluster="myeks"} |= "e" [5m]))', { shards: ["1_of_2"] }),
  asked('sum(count_over_time({cluster="myeks"}[24h]))'),
  asked('topk(2, sum by (app) (bytes_over_time({cluster="myeks"}[5m])))'),
];

const WAYS: readonly Given[] = [
  ...[{}, { sliceBytes: 40_000 }, { sliceBytes: 40_000, hasMetadata: true }],
  ...[{}, { sliceBytes: 40_000 }].map((way) => ({ ...way, hasMetadata: true, asLoki: true })),
  ...[false, true].map((asLoki) => ({
    sliceBytes: 10_000,
    taskBytes: 5000,
    hasMetadata: true,
    asLoki,
  })),
];

for (const way of WAYS) {
  test(`a cluster answers queries as one process does: ${JSON.stringify(way)}`, async () => {
    const { cluster, process } = await given(QUORUMS, way);
    for (const request of QUERIES) {
      const [ours, theirs] = [cluster, process].map((querier) =>
        querier.prepare(TENANTS, request).run(signal),
      );
      assert.deepEqual((await ours!).result, (await theirs!).result, request.query);
    }
  });
}

const ALL = {
  tenant: SINGLE_TENANT,
  matchers: [{ name: "cluster", op: "=", value: "myeks" } as const],
  from: START,
  through: END,
};

test("who reads stream by stream gets each in one slice, and as often as it is opened", async () => {
  const { ingesters } = await given(QUORUMS, { sliceBytes: 75_000 });
  const found = await ingesters.source.streams({ ...ALL, byStream: true });
  const spans = found.flatMap((stream) => stream.spans);
  assert.equal(spans.length, found.length);
  assert.ok(new Set(spans.map(({ slice }) => slice)).size > 1);
  const [first] = await spans[0]!.open();
  const [again] = await spans[0]!.open();
  assert.equal(again!.rows, first!.rows);
});

test("a slice that is fetched when memory may have let go of it comes with a warning", async () => {
  const { ingesters } = await given(QUORUMS, { sliceBytes: 10_000 });
  const stats = newScanStats();
  const [{ spans } = assert.fail()] = await ingesters.source.streams({ ...ALL, stats });
  await spans[0]!.open();
  assert.equal(stats.warnings.length, 0);
  await ingesters.clock.advance(121_000);
  await spans[1]!.open();
  assert.match(stats.warnings.join(), /may be missing/);
});

test("a cluster knows the labels, series and sizes that one process knows", async () => {
  const { cluster, process } = await given([[0, 1, 2]]);
  const request = {
    matchers: [{ name: "namespace", op: "=", value: "shop" }],
    start: START,
    end: END,
  } as const;
  const seriesRequest = { groups: [request.matchers], start: START, end: END };
  const knows = async (querier: Querier) => ({
    names: await querier.labelNames(TENANTS, request, signal),
    values: await querier.labelValues(TENANTS, "pod", request, signal),
    series: (await querier.series(TENANTS, seriesRequest, signal)).map(printLabels).sort(),
  });
  assert.deepEqual(await knows(cluster), await knows(process));
  // One process tells whole KiB, as the index will.
  const sizes = async (querier: Querier) => {
    const { bytes, ...found } = await querier.indexStats(TENANTS, request, signal);
    return { ...found, kib: Math.floor(bytes / 1024) };
  };
  assert.deepEqual(await sizes(cluster), await sizes(process));
});

test("one member that hangs or is gone holds up no query; two are too many", async () => {
  const { cluster, process, ingesters } = await given(QUORUMS);
  const ask = async (querier: Querier) =>
    (await querier.prepare(TENANTS, asked('{cluster="myeks"}')).run(signal)).result;
  const whole = await ask(process);
  for (const state of ["silent", "refused"] as const) {
    for (const { name } of ingesters.members) {
      ingesters.links.clear();
      ingesters.links.set(name, state);
      assert.deepEqual(await ask(cluster), whole, `${name} ${state}`);
    }
  }
  for (const { name } of ingesters.members.slice(1)) ingesters.links.set(name, "refused");
  await assert.rejects(ask(cluster), /^Unavailable: rpc error: code = Unavailable/);
});

test("a member that failed is asked again while another hangs", async () => {
  const { cluster, ingesters } = await given(QUORUMS);
  ingesters.links.set("ingester-0", "silent").set("ingester-1", "refused");
  const names = cluster.labelNames(TENANTS, { matchers: [], start: START, end: END }, signal);
  await ingesters.clock.advance(100);
  ingesters.links.delete("ingester-1");
  await ingesters.clock.advance(1000);
  assert.ok((await names).includes("app"));
});

test("ingesters are spared what ended long ago, unless they have lines of that time", async () => {
  const { ingesters } = await given([[0, 1, 2]], { withinMs: 3_600_000 });
  const { clock, source } = ingesters;
  const isFound = async () => (await source.series(ALL)).length > 0;
  assert.ok(await isFound());
  await clock.advance(2 * 3_600_000);
  assert.ok(await isFound(), "they are old, and still in memory");
  for (const { ingester } of ingesters.members) {
    const { index } = ingester.find(SINGLE_TENANT)!;
    for (const stream of [...index.values()]) ingester.find(SINGLE_TENANT)!.remove(stream);
  }
  await clock.advance(60_000);
  for (const { name } of ingesters.members) ingesters.links.set(name, "refused");
  await assert.rejects(isFound(), "nobody knows what they have");
  for (const { name } of ingesters.members) ingesters.links.set(name, "open");
  await clock.advance(60_000);
  assert.ok(!(await isFound()));
  for (const { name } of ingesters.members) ingesters.links.set(name, "refused");
  assert.ok(!(await isFound()), "nobody is asked");
});

test("lines that Loki's ingesters have flushed to boltdb-shipper are fetched, whole or in slices", async () => {
  for (const sliceBytes of [8 << 20, 50_000]) {
    const { cluster, process } = await given(QUORUMS, {
      asLoki: true,
      flushedToBolt: true,
      sliceBytes,
    });
    for (const query of ['{app="auth"}', 'sum(count_over_time({app=~".+"}[5m]))']) {
      const answer = async (querier: Querier) =>
        (await querier.prepare(TENANTS, asked(query)).run(signal)).result;
      assert.deepEqual(await answer(cluster), await answer(process));
    }
  }
});

test("a volume over several days counts each line once", async () => {
  const { source } = (await given([[0, 1, 2]])).ingesters;
  const bytes = async (from: bigint) =>
    (await source.volume({ ...ALL, from })).map((it) => it.bytes);
  assert.deepEqual(await bytes(START - msToNs(2 * DAY_MS)), await bytes(START - msToNs(60_000)));
});
