/** Tests queries over ingesters whose memory has room for only one listing of their streams. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { takeFastPathUses } from "../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NS_PER_SECOND } from "../../model/time.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SCHEMA_V13, TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { settle } from "../../sim/clock.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { Buckets } from "../../storage/store/objects/buckets.ts";
import { Querier } from "../engine/querier.ts";
import { restrictSource } from "../engine/restricted-source.ts";
import { toPushedStream } from "../engine/scan/memory-scanner.ts";
import { createClusterSource } from "./cluster-source.ts";

const NOW = 1_700_000_000_000_000_000n;
const STREAMS = 10_200;
const TENANTS = [SINGLE_TENANT];
const matchers = [{ name: "app", op: "=", value: "x" }] as const;
const RANGE = { matchers, start: NOW - NS_PER_SECOND, end: NOW + NS_PER_SECOND };
const SELECT = { tenant: SINGLE_TENANT, matchers, from: RANGE.start, through: RANGE.end };
const { signal } = new AbortController();

/** Every stream has one line of four bytes. Queries have `queryMib` on each ingester. */
async function setUp(queryMib = 12) {
  const ingesters = new TestIngesters(3, { now: NOW, budgetBytes: 256 << 20 });
  Object.assign(ingesters.limits, { maxGlobalStreamsPerUser: 0 });
  const streams = Array.from({ length: STREAMS }, (_, pod) => {
    const labels = createLabels({ app: "x", pod: `${pod}`, tier: pod % 3 === 0 ? "db" : "web" });
    return toPushedStream(labels, [{ time: NOW, line: "line", metadata: [] }]);
  });
  for (const { ingester } of ingesters.members) {
    for (let first = 0; first < STREAMS; first += 500)
      await ingester.push(SINGLE_TENANT, streams.slice(first, first + 500));
    const { budget } = ingester;
    budget
      .holder("untracked")
      .createReservation()
      .resize(budget.holder("queries").limitBytes - (queryMib << 20));
  }
  const { clock, limits } = ingesters;
  const deps = { clock, limits: { forTenant: () => limits } };
  const advance = async (ms: number) => {
    for (let elapsed = 0; elapsed < ms; elapsed += 100) {
      await settle(1000);
      await clock.advance(100);
    }
  };
  return { source: ingesters.source, members: ingesters.members, streams, deps, advance };
}

test("a broad scan waits for the snapshots of another, unless that has stalled", {
  timeout: 120_000,
}, async () => {
  const { source, advance } = await setUp();
  const listed: number[] = [];
  const startScan = () => {
    const scan = new AbortController();
    void source
      .streams({ ...SELECT, signal: scan.signal }, { allowsPushdown: true })
      .then(({ length }) => listed.push(length));
    return scan;
  };
  takeFastPathUses();
  const scans = [startScan(), startScan(), startScan()];
  await advance(3000);
  assert.deepEqual(listed, [STREAMS]);
  scans[0]!.abort();
  await advance(3000);
  assert.deepEqual(listed, [STREAMS, STREAMS]);
  await advance(31_000);
  assert.deepEqual(listed, [STREAMS, STREAMS, STREAMS]);
  assert.equal(takeFastPathUses().snapshots, 3);
  for (const scan of scans) scan.abort();
});

test("a scan that waits for another of its querier seldom asks, and follows at once", {
  timeout: 120_000,
}, async (t) => {
  const { source, members, advance } = await setUp();
  const scans = [new AbortController(), new AbortController()];
  const start = ({ signal }: AbortController) =>
    source.streams({ ...SELECT, signal }, { allowsPushdown: true });
  await Promise.all([start(scans[0]!), advance(1000)]);
  const { mock } = t.mock.method(members[0]!.ingester.find(SINGLE_TENANT)!.index, "list");
  let listed = 0;
  void start(scans[1]!).then(({ length }) => (listed = length));
  await advance(14_000);
  assert.ok(mock.callCount() <= 6, `${mock.callCount()} attempts`);
  assert.equal(listed, 0);
  scans[0]!.abort();
  await advance(600);
  assert.equal(listed, STREAMS);
  scans[1]!.abort();
});

test("a scan also waits if its snapshot runs out of memory beside a stalled one", {
  timeout: 120_000,
}, async () => {
  const { source, advance } = await setUp(4);
  const stalled = new AbortController();
  const scan = new AbortController();
  const hints = { allowsPushdown: true };
  takeFastPathUses();
  const first = source.streams({ ...SELECT, signal: stalled.signal }, hints);
  await advance(31_000);
  assert.equal((await first).length, STREAMS);
  const second = source.streams({ ...SELECT, signal: scan.signal }, hints);
  second.catch(() => {});
  await advance(2000);
  assert.equal(takeFastPathUses().snapshots, 1);
  stalled.abort();
  await advance(3000);
  assert.equal(takeFastPathUses().snapshots, 1);
  assert.equal((await second).length, STREAMS);
  scan.abort();
});

test("a scan gets every stream of a range that few of them have lines in", {
  timeout: 120_000,
}, async () => {
  const { source, members, streams, advance } = await setUp();
  const time = NOW + 10n * NS_PER_SECOND;
  // Evenly spaced samples, which begin with the first stream, find few or none of these.
  for (const [offset, count] of [
    [0n, 3],
    [5n, 700],
  ] as const) {
    const from = time + offset * NS_PER_SECOND;
    const later = streams
      .filter((_, pod) => pod % Math.floor(STREAMS / count) === 1)
      .map(({ labels }) => toPushedStream(labels, [{ time: from, line: "next", metadata: [] }]));
    for (const { ingester } of members) {
      for (const { labelText } of later)
        ingester.find(SINGLE_TENANT)!.find(labelText)!.chunks.at(-1)!.closed = true;
      await ingester.push(SINGLE_TENANT, later);
    }
    const scan = new AbortController();
    const select = { ...SELECT, from, through: from + 1n, signal: scan.signal };
    const listed = source.streams(select, { allowsPushdown: true });
    await advance(1000);
    assert.deepEqual(
      (await listed).map(({ stream }) => printLabels(stream.labels)).sort(),
      later.map(({ labelText }) => labelText).sort(),
    );
    scan.abort();
  }
});

test("sizes come from the ingesters' sums, and a list of all streams is refused", {
  timeout: 120_000,
}, async () => {
  const { source, deps, advance } = await setUp();
  const querier = new Querier({ ...deps, sources: [source] });
  const sizeOf = (streams: number) => ({
    streams,
    chunks: streams,
    entries: streams,
    bytes: 4 * streams,
  });
  assert.deepEqual(await querier.indexStats(TENANTS, RANGE, signal), sizeOf(STREAMS));
  const sumBy = async (targetLabels: string[]) => {
    const request = { ...RANGE, limit: 10, targetLabels, aggregateBy: "series" } as const;
    const { result } = await querier.volume(TENANTS, request, signal);
    assert.equal(result.kind, "vector");
    return result.samples.map(({ labels, value }) => `${labels} ${value}`);
  };
  assert.deepEqual(await sumBy([]), ["app,x 40800"]);
  assert.deepEqual(await sumBy(["tier"]), ["tier,web 27200", "tier,db 13600"]);

  const policy = new Map([[SINGLE_TENANT, [[{ name: "tier", op: "=", value: "db" } as const]]]]);
  const restricted = new Querier({ ...deps, sources: [restrictSource(source, policy)] });
  assert.deepEqual(await restricted.indexStats(TENANTS, RANGE, signal), sizeOf(STREAMS / 3));

  await Promise.all([assert.rejects(source.series(SELECT), /memory limit/), advance(6000)]);
});

test("statistics count a stream with stored and recent lines once, and a flushed chunk too", {
  timeout: 120_000,
}, async () => {
  const { source, members, streams, deps } = await setUp();
  const { clock } = deps;
  const location = { form: "plain", indexPrefix: "index/", uploader: "ingester" } as const;
  const storeDeps = { ...deps, schema: SCHEMA_V13, codecs: portableCodecs, logger: NOOP_LOGGER };
  const objects = new MemoryObjectStore();
  const buckets = new Buckets([new Bucket({ ...location, ...storeDeps, objects })]);
  const flushed = streams.slice(0, 100);
  const later = flushed.map(({ labels }) =>
    toPushedStream(labels, [{ time: NOW + 1n, line: "next", metadata: [] }]),
  );
  for (const { ingester } of members) {
    for (const { labelText } of flushed)
      ingester.find(SINGLE_TENANT)!.find(labelText)!.chunks[0]!.closed = true;
    await ingester.createFlusher(buckets).sweep({ uploadIndex: true });
    await ingester.push(SINGLE_TENANT, later);
  }
  const cluster = createClusterSource(source, { buckets, index: buckets.source, clock });
  const querier = new Querier({ ...deps, sources: [cluster] });
  const { bytes: _bytes, ...counts } = await querier.indexStats(TENANTS, RANGE, signal);
  assert.deepEqual(counts, { streams: STREAMS, chunks: STREAMS + 100, entries: STREAMS + 100 });
});
