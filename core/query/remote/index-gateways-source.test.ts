/** A querier that asks index gateways finds what it would find in the index itself, also when gateways hang or are gone. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { recordedCorpus } from "../../../fixtures/grpc/calls.ts";
import { handleUnary } from "../../cluster/rpc/call.ts";
import { INDEX_GATEWAY, PUSHER } from "../../cluster/rpc/methods.ts";
import { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import { decodeProto } from "../../ingest/codec/decode-proto.ts";
import { Flusher } from "../../ingest/ingester/flush.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Matcher } from "../../model/matcher.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { LogSource } from "../../ports/log-source.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { serveIndex } from "../../server/grpc/index-gateway/index-gateway.ts";
import { SCHEMA_V13, TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Bucket } from "../../storage/store/bucket.ts";
import { UploadedChunks } from "../../storage/store/index/uploaded-chunks.ts";
import { Buckets } from "../../storage/store/objects/buckets.ts";
import { IndexGatewaysSource } from "./index-gateways-source.ts";
import { KnownStreams } from "./known-streams.ts";

const START = 1_698_807_600_000_000_000n;
const END = 1_698_809_420_000_000_000n;

async function given({ asLoki = false } = {}) {
  const objects = new MemoryObjectStore();
  const limits = { of: () => DEFAULT_LIMITS };
  const bucketsOf = (uploader: string, clock: TestIngesters["clock"]) => {
    const place = { objects, form: "plain", indexPrefix: "index/", uploader } as const;
    const parts = {
      schema: SCHEMA_V13,
      limits,
      codecs: portableCodecs,
      clock,
      journal: NOOP_LOGGER,
    };
    return new Buckets([new Bucket({ ...place, ...parts })]);
  };
  const cluster = new TestIngesters(1, {
    now: END,
    stored: (clock) =>
      new UploadedChunks(bucketsOf("ingester", clock), { clock, schema: SCHEMA_V13 }),
  });
  const { clock, net, links } = cluster;
  const [{ ingester, stored }] = cluster.members as [(typeof cluster.members)[0]];
  const known = new KnownStreams();
  for (const { labels, time: timestamp, line } of recordedCorpus()) {
    const stream = { labels: printLabels(labels), entries: [{ timestamp, line }] };
    const [raw] = decodeProto(PUSHER.push.request.encode({ streams: [stream] }));
    const set = known.named(raw!.labelText);
    const streams = [{ labels: set.labels, labelText: raw!.labelText, rows: raw!.rows }];
    await ingester.push(SINGLE_TENANT, streams);
  }
  await new Flusher(ingester, stored!).sweep({ force: true });
  const names = ["gateway-0", "gateway-1"];
  for (const name of names) {
    const handlers = serveIndex(bucketsOf(name, clock).source);
    net.listen(name, asLoki ? withoutExtension(handlers) : handlers);
  }
  const buckets = bucketsOf("querier", clock);
  const peers = new PeerPool({
    dialer: net.dialer("querier"),
    clock,
    checkMs: 0,
    checkTimeoutMs: 0,
  });
  const parts = { gateways: () => names, peers, buckets, clock, journal: NOOP_LOGGER };
  return { net, names, clock, links, own: buckets.source, asked: new IndexGatewaysSource(parts) };
}

function withoutExtension(handlers: RpcHandlers): RpcHandlers {
  const { path, request } = INDEX_GATEWAY.chunkRefs;
  const handler = handlers[path]!;
  assert.ok("unary" in handler);
  const strip = (bytes: Uint8Array) =>
    request.encode({ ...request.decode(bytes), byStream: undefined });
  return { ...handlers, [path]: { unary: (bytes, call) => handler.unary(strip(bytes), call) } };
}

/** All that a source says of some streams, in an order of its own. */
async function saidBy(source: LogSource, matchers: readonly Matcher[]) {
  const select = { tenant: SINGLE_TENANT, matchers, from: START, through: END };
  const streams = await source.streams(select);
  const volumes = await source.volume(select);
  return {
    chunks: streams
      .flatMap(({ stream, spans }) =>
        spans.map(
          ({ stored }) =>
            `${printLabels(stream.labels)} ${stored!.ref.fromMs} ${stored!.ref.checksum}`,
        ),
      )
      .sort(),
    series: (await source.series(select)).map(({ labels }) => printLabels(labels)).sort(),
    names: await source.labelNames(select),
    pods: await source.labelValues(select, "pod"),
    weighed: volumes.map(({ stream }) => printLabels(stream.labels)).sort(),
  };
}

const ALL: readonly Matcher[] = [];
const SOME: readonly Matcher[] = [{ name: "app", op: "=~", value: "auth|gateway" }];

test("index gateways say what the index says", async () => {
  const { own, asked } = await given();
  for (const matchers of [ALL, SOME]) {
    const said = await saidBy(asked, matchers);
    assert.ok(said.chunks.length > 1 && said.pods.length > 0);
    assert.deepEqual(said, await saidBy(own, matchers));
  }
});

test("our gateways also tell chunk sizes, and otherwise agree with those that do not", async () => {
  const { own, asked } = await given();
  const { asked: plain } = await given({ asLoki: true });
  assert.deepEqual(await saidBy(plain, SOME), await saidBy(asked, SOME));
  const select = { tenant: SINGLE_TENANT, matchers: SOME, from: (START + END) / 2n, through: END };
  const refs = async (source: LogSource) =>
    (await source.streams(select)).map(({ spans }) => spans.map(({ stored }) => stored!.ref));
  assert.deepEqual(await refs(asked), await refs(own));
  const bytes = async (source: LogSource) =>
    (await source.volume(select))
      .map(({ stream, bytes }) => `${stream.fingerprint} ${bytes}`)
      .sort();
  assert.deepEqual(await bytes(asked), await bytes(plain));
});

test("a gateway that hangs costs two seconds, and without any the index is read here", async () => {
  const { clock, links, own, asked } = await given();
  const wanted = await saidBy(own, SOME);
  const select = { tenant: SINGLE_TENANT, matchers: SOME, from: START, through: END };
  links.set("gateway-0", "silent");
  const names = asked.labelValues(select, "pod");
  await clock.advance(2100);
  assert.deepEqual(await names, wanted.pods);
  links.set("gateway-0", "refused");
  assert.deepEqual(await saidBy(asked, SOME), wanted);
  links.set("gateway-1", "refused");
  assert.deepEqual(await saidBy(asked, SOME), wanted);
});

test("label names are asked for with {}, since Loki 3 cannot parse an empty selector", async () => {
  const { net, names, asked } = await given();
  net.listen(
    "echo",
    handleUnary(INDEX_GATEWAY.labelNames, async ({ matchers }) => ({ values: [matchers] })),
  );
  names.unshift("echo");
  assert.deepEqual(
    await asked.labelNames({ tenant: SINGLE_TENANT, matchers: ALL, from: START, through: END }),
    ["{}"],
  );
});

test("after an undecodable response the next gateway is called, and then the index is read here", async () => {
  const { net, names, own, asked } = await given();
  const truncated = { unary: async () => Uint8Array.of(0x0a, 0x7f) };
  const paths = Object.values(INDEX_GATEWAY).map(({ path }) => path);
  net.listen("broken", Object.fromEntries(paths.map((path) => [path, truncated])));
  net.listen(
    "next",
    handleUnary(INDEX_GATEWAY.labelNames, async () => ({ values: ["from_next"] })),
  );
  names.splice(0, 2, "broken", "next");
  const select = { tenant: SINGLE_TENANT, matchers: ALL, from: START, through: END };
  assert.deepEqual(await asked.labelNames(select), ["from_next"]);
  names.pop();
  assert.deepEqual(await saidBy(asked, SOME), await saidBy(own, SOME));
});
