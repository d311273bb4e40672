/**
 * Compares reading through index gateways with reading the index directly, also when gateways fail.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { recordedCorpus } from "../../../fixtures/grpc/calls.ts";
import { handleUnary } from "../../cluster/rpc/call.ts";
import { INDEX_GATEWAY } from "../../cluster/rpc/methods.ts";
import { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { createLabels, labelValue, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { configureFastPaths } from "../../model/fast-paths.ts";
import type { Matcher } from "../../model/matcher.ts";
import { newScanStats } from "../../model/stats.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { LogSource, StreamPass, StreamVolume } from "../../ports/log-source.ts";
import { storedChunks } from "../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { serveIndex } from "../../server/grpc/index-gateway/index-gateway.ts";
import { SCHEMA_V13, TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { UploadedChunks } from "../../storage/store/index/uploaded-chunks.ts";
import { Buckets } from "../../storage/store/objects/buckets.ts";
import { toPushedStream } from "../engine/scan/memory-scanner.ts";
import { IndexGatewaysSource } from "./index-gateways-source.ts";

const START = 1_698_807_600_000_000_000n;
const END = 1_698_809_420_000_000_000n;

/**
 * Stores the recorded lines, and returns two sources for them: `local` reads the index directly,
 * and `remote` goes through two gateways.
 */
async function setup({ asLoki = false, asOlderRelease = false } = {}) {
  const objects = new MemoryObjectStore();
  const limits = { forTenant: () => DEFAULT_LIMITS };
  const openBuckets = (uploader: string, clock: TestIngesters["clock"]) => {
    const location = { objects, form: "plain", indexPrefix: "index/", uploader } as const;
    const deps = {
      schema: SCHEMA_V13,
      limits,
      codecs: portableCodecs,
      clock,
      logger: NOOP_LOGGER,
    };
    return new Buckets([new Bucket({ ...location, ...deps })]);
  };
  const cluster = new TestIngesters(1, {
    now: END,
    stored: (clock) =>
      new UploadedChunks(openBuckets("ingester", clock), { clock, schema: SCHEMA_V13 }),
  });
  const { clock, net, links } = cluster;
  const { ingester, stored } = cluster.members[0]!;
  for (const { labels, time, line } of recordedCorpus())
    await ingester.push(SINGLE_TENANT, [toPushedStream(labels, [{ time, line, metadata: [] }])]);
  await ingester.createFlusher(stored!).sweep({ force: true });
  const names = ["gateway-0", "gateway-1"];
  for (const name of names) {
    const gatewayBuckets = openBuckets(name, clock);
    const handlers = serveIndex(gatewayBuckets.source, () => gatewayBuckets.expireListings());
    const ignoresFields = asLoki || asOlderRelease;
    net.listen(name, ignoresFields ? withoutExtension(handlers, asOlderRelease) : handlers);
  }
  const buckets = openBuckets("querier", clock);
  const peers = new PeerPool({
    dialer: net.dialer("querier"),
    clock,
    checkIntervalMs: 0,
    checkTimeoutMs: 0,
  });
  const deps = { gateways: () => names, peers, buckets, clock, logger: NOOP_LOGGER };
  const storeStream = async (app: string) => {
    const entries = [{ time: START, line: "new", metadata: [] }];
    await ingester.push(SINGLE_TENANT, [toPushedStream(createLabels({ app }), entries)]);
    await ingester.createFlusher(stored!).sweep({ force: true });
  };
  return {
    objects,
    buckets,
    storeStream,
    net,
    names,
    clock,
    links,
    local: buckets.source,
    remote: new IndexGatewaysSource(deps),
  };
}

test("a gateway's sums and sizes equal those of the streams in its index", async () => {
  const { local, remote } = await setup();
  const matchers = [{ name: "app", op: "=~", value: ".+" }] as const;
  const select = { tenant: SINGLE_TENANT, matchers, from: START, through: END };
  // The first lookup tells the client that the gateway has the extension.
  await remote.streams(select);
  const byStream = await remote.volume(select);
  const withoutLabels = byStream.map(({ stream: { fingerprint }, chunks, entries, bytes }) => {
    return { stream: { labels: [], fingerprint }, chunks, entries, bytes };
  });
  assert.deepEqual(await remote.volume({ ...select, sumsBy: [] }), withoutLabels);
  const sumByApp = (volumes: readonly StreamVolume[]) => {
    const sums: Record<string, number> = {};
    for (const { stream, bytes } of volumes) {
      const app = labelValue(stream.labels, "app");
      sums[app] = (sums[app] ?? 0) + bytes;
    }
    return sums;
  };
  assert.deepEqual(
    sumByApp(await remote.volume({ ...select, sumsBy: ["app"] })),
    sumByApp(byStream),
  );
  assert.equal(byStream.length, (await local.series(select)).length);
});

test("a gateway lists each stream in one pass, and refuses a pass with too many", async () => {
  const { remote } = await setup();
  const select = { tenant: SINGLE_TENANT, matchers: [], from: START, through: END };
  const list = async (pass?: StreamPass) =>
    (await remote.streams({ ...select, pass })).map(({ stream }) => printLabels(stream.labels));
  const all = await list();
  const halves = await Promise.all([0, 1].map((index) => list({ index, count: 2, maxStreams: 0 })));
  assert.ok(halves.every(({ length }) => length > 0));
  assert.deepEqual(halves.flat().sort(), all.sort());
  await assert.rejects(list({ index: 0, count: 1, maxStreams: all.length - 1 }), {
    name: "TooManyStreams",
    streams: all.length,
  });
});

/**
 * Makes a gateway behave like Loki's, by ignoring `byStream`: the lokits extension to GetChunkRef
 * that requests stream labels and sizes. An older lokits ignores only the request for a label table.
 */
function withoutExtension(handlers: RpcHandlers, asOlderRelease: boolean): RpcHandlers {
  const { path, request } = INDEX_GATEWAY.chunkRefs;
  const handler = handlers[path]!;
  assert.ok("unary" in handler);
  const strip = (bytes: Uint8Array) => {
    const { byStream, ...fields } = request.decode(bytes);
    const known = asOlderRelease && byStream ? { ...byStream, minTableStreams: 0 } : undefined;
    return request.encode({ ...fields, byStream: known });
  };
  return { ...handlers, [path]: { unary: (bytes, call) => handler.unary(strip(bytes), call) } };
}

/** Returns a source's results for all index methods, sorted. */
async function queryAll(source: LogSource, matchers: readonly Matcher[]) {
  const select = { tenant: SINGLE_TENANT, matchers, from: START, through: END };
  const streams = await source.streams(select);
  const volumes = await source.volume(select);
  return {
    chunks: streams
      .flatMap(({ stream, spans }) =>
        storedChunks(spans).map(
          ({ ref }) => `${printLabels(stream.labels)} ${ref.fromMs} ${ref.checksum}`,
        ),
      )
      .sort(),
    series: (await source.series(select)).map(({ labels }) => printLabels(labels)).sort(),
    names: await source.labelNames(select),
    pods: await source.labelValues(select, "pod"),
    volumeStreams: volumes.map(({ stream }) => printLabels(stream.labels)).sort(),
  };
}

const NO_MATCHERS: readonly Matcher[] = [];
const APP_MATCHERS: readonly Matcher[] = [{ name: "app", op: "=~", value: "auth|gateway" }];

test("index gateways return the same results as the local index", async () => {
  const { local, remote } = await setup();
  for (const matchers of [NO_MATCHERS, APP_MATCHERS]) {
    const results = await queryAll(remote, matchers);
    assert.ok(results.chunks.length > 1 && results.pods.length > 0);
    assert.deepEqual(results, await queryAll(local, matchers));
  }
});

test("a long list has the same streams as a label table and from a gateway without one", async (t) => {
  configureFastPaths("streamPasses.minStreams=1");
  t.after(() => configureFastPaths(""));
  for (const asOlderRelease of [false, true]) {
    const { local, remote } = await setup({ asOlderRelease });
    assert.deepEqual(await queryAll(remote, NO_MATCHERS), await queryAll(local, NO_MATCHERS));
    const streams = await remote.streams(SELECT_ALL);
    assert.ok(streams.every(({ stream }) => (stream.pickLabels === undefined) === asOlderRelease));
  }
});

test("the GetChunkRef extension adds chunk sizes without changing results", async () => {
  const { local, remote } = await setup();
  const { remote: lokiRemote } = await setup({ asLoki: true });
  assert.deepEqual(await queryAll(lokiRemote, APP_MATCHERS), await queryAll(remote, APP_MATCHERS));
  const select = {
    tenant: SINGLE_TENANT,
    matchers: APP_MATCHERS,
    from: (START + END) / 2n,
    through: END,
  };
  const refs = async (source: LogSource) =>
    (await source.streams(select)).map(({ spans }) => storedChunks(spans).map(({ ref }) => ref));
  assert.deepEqual(await refs(remote), await refs(local));
  const bytes = async (source: LogSource) =>
    (await source.volume(select))
      .map(({ stream, bytes }) => `${stream.fingerprint} ${bytes}`)
      .sort();
  assert.deepEqual(await bytes(remote), await bytes(lokiRemote));
});

test("a hung gateway is hedged after two seconds, and the local index is the last resort", async () => {
  const { clock, links, local, remote } = await setup();
  const expected = await queryAll(local, APP_MATCHERS);
  const select = { tenant: SINGLE_TENANT, matchers: APP_MATCHERS, from: START, through: END };
  links.set("gateway-0", "silent");
  const names = remote.labelValues(select, "pod");
  await clock.advance(2100);
  assert.deepEqual(await names, expected.pods);
  links.set("gateway-0", "refused");
  assert.deepEqual(await queryAll(remote, APP_MATCHERS), expected);
  links.set("gateway-1", "refused");
  assert.deepEqual(await queryAll(remote, APP_MATCHERS), expected);
});

test("label names are requested with {}, since Loki 3 cannot parse an empty selector", async () => {
  const { net, names, remote } = await setup();
  net.listen(
    "echo",
    handleUnary(INDEX_GATEWAY.labelNames, async ({ matchers }) => ({ values: [matchers] })),
  );
  // `names` is the live list of gateways, so this one is now tried first.
  names.unshift("echo");
  assert.deepEqual(
    await remote.labelNames({
      tenant: SINGLE_TENANT,
      matchers: NO_MATCHERS,
      from: START,
      through: END,
    }),
    ["{}"],
  );
});

test("an undecodable response fails over to the next gateway, and finally to the local index", async () => {
  const { net, names, local, remote } = await setup();
  // This protobuf field declares 127 bytes, but none follow.
  const truncated = { unary: async () => Uint8Array.of(0x0a, 0x7f) };
  const paths = Object.values(INDEX_GATEWAY).map(({ path }) => path);
  net.listen("broken", Object.fromEntries(paths.map((path) => [path, truncated])));
  net.listen(
    "next",
    handleUnary(INDEX_GATEWAY.labelNames, async () => ({ values: ["from_next"] })),
  );
  names.splice(0, 2, "broken", "next");
  const select = { tenant: SINGLE_TENANT, matchers: NO_MATCHERS, from: START, through: END };
  assert.deepEqual(await remote.labelNames(select), ["from_next"]);
  // Only the broken gateway remains.
  names.pop();
  assert.deepEqual(await queryAll(remote, APP_MATCHERS), await queryAll(local, APP_MATCHERS));
});

const SELECT_ALL = { tenant: SINGLE_TENANT, matchers: NO_MATCHERS, from: START, through: END };

test("a gateway refreshes its listings when those of the querier expire", async () => {
  const { remote, buckets, storeStream } = await setup();
  const isListed = async () => (await remote.labelValues(SELECT_ALL, "app")).includes("new");
  await isListed();
  await storeStream("new");
  assert.equal(await isListed(), false, "the listing is cached");
  buckets.expireListings();
  assert.equal(await isListed(), true);
});

test("an index file that a gateway cannot read causes a warning", async () => {
  const { remote, objects } = await setup();
  for (const { key } of await Array.fromAsync(objects.list("index/")))
    await objects.put(key, new Uint8Array(9));
  const stats = newScanStats();
  await remote.streams({ ...SELECT_ALL, stats });
  assert.match(stats.warnings.join(), /index index\//);
});
