/**
 * Checks that our ingester can replace Loki's. It replays the gRPC pushes and queries that real
 * ingesters (Loki 2.9.1 and 3.7.6) received in each step of a recorded scenario, and compares our
 * responses with theirs.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type RecordedCall,
  recordedCalls,
  recordedCorpus,
} from "../../../../fixtures/grpc/calls.ts";
import { pushStream } from "../../../../fixtures/push/rows.ts";
import { asTenant } from "../../../cluster/rpc/call-metadata.ts";
import { PUSHER, QUERIER, STREAM_DATA } from "../../../cluster/rpc/methods.ts";
import { encodePush } from "../../../ingest/codec/encode-proto.ts";
import { Ingester } from "../../../ingest/ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../../../ingest/ingester/settings.ts";
import { IngesterSource } from "../../../ingest/ingester/source.ts";
import { portableCodecs } from "../../../lib/compress/codecs.ts";
import { printLabels } from "../../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import type { Limits } from "../../../model/limits.ts";
import { DAY_MS } from "../../../model/schema.ts";
import { SINGLE_TENANT } from "../../../model/tenant.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import type { RpcFailure } from "../../../ports/rpc.ts";
import { SimClock, settle } from "../../../sim/clock.ts";
import { SimRpc } from "../../../sim/rpc.ts";
import { serveIngester } from "./service.ts";

const RECORDING_TIME_NS = 1_698_809_420_000_000_000n;

/** The runtime overrides in force during each recorded step. */
const LIMITS_BY_STEP: Readonly<Record<string, Partial<Limits>>> = {
  "push, too many streams": { maxGlobalStreamsPerUser: 1 },
};

/** Loki rejects this push above the stream's burst. In lokits a full bucket admits it. */
const OVER_BURST_STEP = "push, stream over its rate limit";

/**
 * The recorded step in which Loki returns success although it drops a line, because it reports
 * errors only for a push's last stream. lokits returns 400 instead.
 */
const SILENT_DROP_STEP = "push, too old in one stream, another stream good";

/**
 * Starts an ingester on a simulated network. Returns a connection to it, and a function that sets
 * limit overrides on top of `baseLimits`.
 */
function setup(baseLimits: Partial<Limits> = {}) {
  const clock = new SimClock(RECORDING_TIME_NS);
  let current: Limits = DEFAULT_LIMITS;
  const limits = { forTenant: () => current };
  const ingester = new Ingester({
    settings: DEFAULT_INGESTER,
    schema: [
      {
        fromMs: 0,
        schema: "v12",
        store: "tsdb",
        objectStore: "memory",
        indexPrefix: "index_",
        tableMs: DAY_MS,
      },
    ],
    limits,
    codecs: portableCodecs,
    clock,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
  });
  const net = new SimRpc({ clock });
  const source = new IngesterSource(ingester);
  const deps = { source, limits, clock };
  net.listen("ingester-0", serveIngester(ingester, deps));
  const peer = net.dialer("test").connect("ingester-0");
  const setLimits = (overrides: Partial<Limits> = {}) => {
    current = { ...DEFAULT_LIMITS, ...baseLimits, ...overrides };
  };
  return { peer, setLimits, ingester };
}

type Peer = ReturnType<typeof setup>["peer"];

/**
 * Pushes the log lines with which the scenario starts. They cannot be replayed, because the
 * recording contains only two of the three original pushes.
 */
async function pushCorpus(peer: Peer, tenant: string): Promise<void> {
  const streams = recordedCorpus().map(({ labels, time, line }) => {
    return { labels: printLabels(labels), entries: [{ timestamp: time, line }] };
  });
  const metadata = { "x-scope-orgid": tenant };
  await peer.unary(PUSHER.push.path, PUSHER.push.request.encode({ streams }), { metadata });
}

const STREAMING_METHODS: ReadonlySet<string> = new Set([QUERIER.query.path, QUERIER.samples.path]);

async function replayCall(peer: Peer, call: RecordedCall): Promise<Uint8Array[]> {
  const [{ bytes }] = call.messages as [RecordedCall["messages"][0]];
  const metadata = { "x-scope-orgid": call.metadata["x-scope-orgid"]! };
  if (!STREAMING_METHODS.has(call.path)) return [await peer.unary(call.path, bytes, { metadata })];
  const request = (async function* () {
    yield bytes;
  })();
  return await Array.fromAsync(peer.stream(call.path, request, { metadata }));
}

/** Decodes responses, ignoring map iteration order. */
function normalize(path: string, responses: readonly Uint8Array[]): unknown {
  const decodeAs = <T>({ response }: { response: { decode(bytes: Uint8Array): T } }) =>
    responses.map((bytes) => response.decode(bytes));
  switch (path) {
    case QUERIER.query.path:
      return decodeAs(QUERIER.query).map(({ streams }) =>
        streams
          .flatMap(({ labels, hash, entries }) =>
            entries.map(({ timestamp, line }) => `${timestamp} ${labels} ${hash} ${line}`),
          )
          .sort(),
      );
    case QUERIER.samples.path:
      return decodeAs(QUERIER.samples).map(({ series }) =>
        series
          .flatMap(({ labels, streamHash, samples }) =>
            samples.map((sample) => {
              const { timestamp, value, hash } = sample;
              return `${timestamp} ${value} ${hash} ${streamHash} ${labels}`;
            }),
          )
          .sort(),
      );
    case QUERIER.series.path:
      return decodeAs(QUERIER.series)
        .flatMap(({ series }) => series.map(({ labels }) => Object.entries(labels).sort().join()))
        .sort();
    case QUERIER.volume.path:
      return decodeAs(QUERIER.volume);
    case QUERIER.detectedLabels.path:
      return decodeAs(QUERIER.detectedLabels).map(({ labels }) =>
        Object.entries(labels)
          .map(([name, found]) => `${name}: ${found?.values.toSorted()}`)
          .sort(),
      );
    default:
      return responses.map((bytes) => Buffer.from(bytes).toString("hex"));
  }
}

const { shardStreams } = DEFAULT_LIMITS;

for (const [version, tenant, limits] of [
  ["291", "fake", {}],
  // Loki 3 shards streams by default, so a push over the rate is rejected as a whole.
  ["376", "team-a", { shardStreams: { ...shardStreams, enabled: true } }],
] as const) {
  test(`the ingester matches the recorded responses of Loki ${version}`, async () => {
    const { peer, setLimits } = setup(limits);
    setLimits();
    await pushCorpus(peer, tenant);
    const mismatches: string[] = [];
    const callCounts = new Map<string, number>();
    for (const call of recordedCalls(version)) {
      // From here on pushes are missing in the recording, and chunks were flushed.
      if (call.step === "tail") break;
      if (call.to !== "ingester-0" || call.step === "push" || call.messages.length === 0) continue;
      const { path, step, n: callNumber, status } = call;
      if (path === PUSHER.push.path) {
        // Loki 2.9 stored a part of it, and Loki 3 nothing.
        if (step === OVER_BURST_STEP && version === "376") continue;
        setLimits(LIMITS_BY_STEP[step]);
        const failure = await replayCall(peer, call).then(
          () => undefined,
          (error: RpcFailure) => error,
        );
        const expected = { [SILENT_DROP_STEP]: 400, [OVER_BURST_STEP]: 0 }[step] ?? status ?? 0;
        if ((failure?.code ?? 0) !== expected)
          mismatches.push(`${callNumber} ${step}: ${failure?.code}`);
        setLimits();
        continue;
      }
      if (status !== 0 || path === STREAM_DATA.rates.path || path.startsWith("/grpc.")) continue;
      const recorded = call.messages
        .filter(({ by: sender }) => sender === "server")
        .map(({ bytes }) => bytes);
      const ours = normalize(path, await replayCall(peer, call));
      const theirs = normalize(path, recorded);
      callCounts.set(path, (callCounts.get(path) ?? 0) + 1);
      try {
        assert.deepEqual(ours, theirs);
      } catch (error) {
        mismatches.push(`${callNumber} ${path} ${step}: ${(error as Error).message}`);
      }
    }
    assert.deepEqual(mismatches, []);
    // At least seven different RPC methods were compared.
    assert.ok(callCounts.size >= 7, [...callCounts].join());
  });
}

test("an ingester without replicas keeps the equal lines of a direct push", async () => {
  const { peer, ingester } = setup();
  const listed = pushStream({ app: "x" }, [
    [RECORDING_TIME_NS, "a"],
    [RECORDING_TIME_NS, "a"],
  ]);
  await peer.unary(PUSHER.push.path, encodePush([listed, listed]), asTenant(SINGLE_TENANT));
  await ingester.lines.settle();
  assert.equal(ingester.find(SINGLE_TENANT)!.find(listed.labelText)!.chunks[0]!.rows, 4);
});

test("Tail sends one message per pushed stream, as recorded from Loki", async () => {
  const { peer, setLimits } = setup();
  setLimits();
  const calls = recordedCalls("291").filter(
    ({ step, to }) => step === "tail" && to === "ingester-0",
  );
  const tail = calls.find(({ path }) => path === QUERIER.tail.path)!;
  const recorded = tail.messages.filter(({ by: sender }) => sender === "server").slice(0, 2);
  const requests = (async function* () {
    yield tail.messages[0]!.bytes;
  })();
  const responses = peer.stream(tail.path, requests, { metadata: { "x-scope-orgid": "fake" } });
  const iterator = responses[Symbol.asyncIterator]();
  // Start reading now, so that the tail is subscribed before the pushes arrive.
  const first = iterator.next();
  await settle();
  for (const call of calls) if (call.path === PUSHER.push.path) await replayCall(peer, call);
  // The count call reuses the recorded tail call with another path. Its request body is ignored.
  const countCall = { path: QUERIER.tailersCount.path, metadata: { "x-scope-orgid": "fake" } };
  const [tailers] = await replayCall(peer, { ...tail, ...countCall });
  assert.equal(QUERIER.tailersCount.response.decode(tailers!).count, 1);
  const entries = [(await first).value, (await iterator.next()).value].map((message) => {
    return QUERIER.tail.response.decode(message!).stream?.entries;
  });
  assert.deepEqual(
    entries,
    recorded.map(({ bytes }) => QUERIER.tail.response.decode(bytes).stream?.entries),
  );
  await iterator.return?.();
  await settle();
  const [after] = await replayCall(peer, { ...tail, ...countCall });
  assert.equal(QUERIER.tailersCount.response.decode(after!).count, 0);
});
