/**
 * Compares the push kernel with the general path on generated pushes: the responses, the metrics, and
 * the bytes, sizes and digests that local and remote ingesters hold.
 */

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { toRowTuples } from "../../../fixtures/push/rows.ts";
import { FORWARD_PATH, PUSHER } from "../../cluster/rpc/methods.ts";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { BadRequest, Corrupt } from "../../model/errors.ts";
import { configureFastPaths, takeFastPathUses } from "../../model/fast-paths.ts";
import type { Limits } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { servePusher } from "../../server/grpc/ingester-server/pusher.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { SimRpc } from "../../sim/rpc.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { encodeForwarded, openForwarded } from "../codec/forwarded-push.ts";
import { encodePlainPush, MAX_PLAIN_BYTES } from "../codec/push-kernel.ts";
import { Ingester } from "../ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../ingester/settings.ts";
import { Distributor } from "./distributor.ts";
import { createRemotePushers } from "./push-client.ts";

afterEach(() => configureFastPaths(""));

const SECOND = 1_000_000_000n;
const NOW = new SimClock().now();
const DAY = 86_400n * SECOND;
const MAX_LINE = 20_000;
const WORDS = ["level=warn", '{"level":"error",', '"info"}', "INFO", "é", "\\u", "E0102", "a", "}"];
const LEVELS = ["info", "INFO", "unknown", "wrn", "SEVERE", "notice", "17", "0", "x".repeat(31)];
const NAMES = [
  "trace_id",
  "zone",
  "_a",
  "a_very_long_name_of_a_level",
  "a_very_long_name_of_an_item",
];
const LEVEL_NAMES = [
  "detected_level",
  "level",
  "severity_text",
  "severity_number",
  "detected_leveL",
];
const ODD_NAMES = ["", "k8s.pod", "a__b", "1a", "é", "sixteen_letters__", "a_very_long_name-"];

/** `oddness` is the chance of each choice that the kernel may give up on. */
function generateMessage(random: Random, step: number, oddness: number): Uint8Array {
  const isOdd = () => random.chance(oddness);
  const request = new ProtoWriter();
  for (let app = 0, count = random.pick([1, 2, 6]); app < count; app++) {
    const level = random.chance(0.2) ? `, level="${random.pick(LEVELS)}"` : "";
    const named = random.pick([`app="${app}"`, `service_name="s${app}"`, `z="😀", app="😁${app}"`]);
    const odd = [
      "{",
      "{}",
      '{app="0"}',
      `{a="${"x".repeat(3000)}"}`,
      `{level="${"y".repeat(32)}"}`,
    ];
    const stream = new ProtoWriter().string(1, isOdd() ? random.pick(odd) : `{${named}${level}}`);
    let time = NOW + BigInt(step) * SECOND;
    for (let left = isOdd() ? 0 : random.pick([1, 2, 20]); left > 0; left--) {
      time += isOdd() ? -5n : BigInt(random.pick([0, 1, 1, 1, 130, 130, 20_000, 20_000]));
      // The first and third of these are on a limit, and the others one nanosecond beyond it.
      const edges = [NOW - DAY, NOW - DAY - 1n, NOW + DAY, NOW + DAY + 1n, 0n, -SECOND];
      stream.message(2, generateEntry(random, isOdd() ? random.pick(edges) : time, isOdd));
    }
    if (random.chance(0.3)) stream.int64(3, random.pick([1n, 300n, -1n]));
    if (isOdd()) stream.string(random.pick([1, 3, 9]), '{app="other"}');
    request.message(1, stream);
  }
  if (random.chance(0.1)) request.string(2, "loki");
  const message = request.take().slice();
  if (isOdd()) message[random.int(0, message.length)] = random.int(0, 256);
  return isOdd() ? message.slice(0, random.int(0, message.length)) : message;
}

function generateEntry(random: Random, time: bigint, isOdd: () => boolean): ProtoWriter {
  const stamp = new ProtoWriter()
    .int64(1, time / SECOND)
    .int64(2, isOdd() ? SECOND : time % SECOND);
  const words = Array.from({ length: random.int(0, 5) }, () => random.pick(WORDS)).join(" ");
  // Levels are not looked for beyond 16 KiB.
  const long = random.chance(0.02) ? " ".repeat(random.pick([200, 16_380])) + words : words;
  const line = isOdd() ? "x".repeat(MAX_LINE + random.int(0, 2)) : long;
  const entry = new ProtoWriter().message(1, stamp).string(2, line);
  for (let left = isOdd() ? random.pick([5, 130]) : random.pick([0, 0, 1, 4]); left > 0; left--) {
    const isLevel = random.chance(0.3);
    const name = random.pick(isOdd() ? ODD_NAMES : isLevel ? LEVEL_NAMES : NAMES);
    const text = isLevel ? random.pick(LEVELS) : "0123456789abcdefghij".slice(random.int(0, 21));
    const odd = [Uint8Array.of(...utf8(text), 0xff), utf8("é"), utf8("v".repeat(300))];
    const value = isOdd() ? random.pick(odd) : utf8(text);
    entry.message(3, new ProtoWriter().string(1, name).bytes(2, value));
  }
  return entry;
}

function generateLimits(random: Random): Limits {
  const { shardStreams, logLevelFields } = DEFAULT_LIMITS;
  return {
    ...DEFAULT_LIMITS,
    rejectOldSamples: random.chance(0.8),
    rejectOldSamplesMaxAgeMs: 86_400_000,
    creationGracePeriodMs: 86_400_000,
    maxLineSize: random.pick([0, MAX_LINE, MAX_LINE]),
    maxLineSizeTruncate: random.chance(0.3),
    allowStructuredMetadata: random.chance(0.9),
    maxStructuredMetadataEntriesCount: random.pick([0, 4, 128]),
    maxStructuredMetadataSize: random.pick([0, 150, 65_536]),
    discoverLogLevels: random.chance(0.8),
    discoverLogFormats: random.chance(0.4),
    discoverServiceName: random.pick([[], ["app"]]),
    logLevelFields: random.pick([logLevelFields, ["", "a_very_long_name_of_a_level", "level"]]),
    incrementDuplicateTimestamp: random.chance(0.2),
    unorderedWrites: random.chance(0.8),
    shardStreams: { ...shardStreams, ...(random.chance(0.5) && { timeShardsAfterMs: 3_600_000 }) },
  };
}

const HALF = (streams: readonly PushStream[]) =>
  streams.filter(({ labelText }) => labelText.length % 2 === 0);

async function ingest(messages: readonly Uint8Array[], limits: Limits) {
  const clock = new SimClock();
  const events: unknown[] = [];
  const deps = { clock, codecs: portableCodecs, logger: NOOP_LOGGER, meter: NOOP_METER };
  const settings = { ...DEFAULT_INGESTER, isReplicated: true };
  const createIngester = (own: Limits) =>
    new Ingester({ ...deps, settings, schema: SIM_SCHEMA, limits: { forTenant: () => own } });
  const local = createIngester(limits);
  const net = new SimRpc({ clock });
  // The replicas have other settings, which must not change their labels and levels.
  const remotes = [FORWARD_PATH, FORWARD_PATH, PUSHER.push.path].map((path, index) => {
    const ingester = createIngester({ ...DEFAULT_LIMITS, unorderedWrites: limits.unorderedWrites });
    const address = `ingester-${index}`;
    net.listen(address, { ...servePusher(ingester), ...servePusher(ingester, { path }) });
    const peer = net.dialer("distributor").connect(address);
    return {
      ingester,
      pusher: createRemotePushers(
        clock,
        5000,
        index === 0 && limits.maxLineSizeTruncate,
      )(peer, address),
    };
  });
  const push = async (tenant: typeof SINGLE_TENANT, streams: readonly PushStream[]) => {
    events.push(streams.map((stream) => [stream.labelText, toRowTuples(stream)]));
    for (const [index, { pusher }] of remotes.entries()) {
      const own = index === 1 ? HALF(streams) : streams;
      await pusher.push(tenant, own).catch(({ message }) => events.push(message));
    }
    await local.push(tenant, streams);
  };
  const record = (...values: unknown[]) => void events.push(values);
  const distributor = new Distributor({
    ...deps,
    meter: { ...NOOP_METER, count: record, observe: record },
    pusher: { push },
    limits: { forTenant: () => limits },
    maxDecompressedBytes: 8 << 20,
    remoteReplicas: 3,
  });
  for (const message of messages) {
    const types = { contentType: "application/x-protobuf", contentEncoding: "" };
    const pushed = distributor.push(SINGLE_TENANT, { ...types, bytes: snappyEncodeBlock(message) });
    await pushed.catch((error) => {
      if (!(error instanceof BadRequest)) throw error;
      events.push([error.status, error.message]);
    });
  }
  const held = [local, ...remotes.map(({ ingester }) => ingester)].map(({ lines }) => ({
    buffer: lines.buffer.out.view().toBase64(),
    chunks: [...lines.chunks.values()].map(({ bytes, digests }) => [bytes, digests!.a, digests!.b]),
  }));
  return { events, held };
}

test("the kernel gives the results of the general path, in one process and in replicas", async () => {
  let taken = 0;
  for (let seed = 1; seed <= 150; seed++) {
    const random = new Random(seed);
    const limits = generateLimits(random);
    const messages = Array.from({ length: 12 }, (_, step) =>
      generateMessage(random, step, random.pick([0, 0.003, 0.03])),
    );
    configureFastPaths("pushKernel=off");
    const expected = await ingest(messages, limits);
    configureFastPaths("");
    takeFastPathUses();
    const actual = await ingest(messages, limits);
    taken += takeFastPathUses().pushKernel ?? 0;
    assert.deepEqual(actual, expected, `seed ${seed}`);
    assert.deepEqual(actual.held[1], actual.held[0], `seed ${seed}`);
  }
  assert.ok(taken > 600, `the kernel took ${taken} pushes`);
});

test("a level label gives a line the same level, whatever metadata its neighbours have", async () => {
  const entry = (nanos: bigint) =>
    new ProtoWriter().message(1, new ProtoWriter().int64(1, NOW / SECOND).int64(2, nanos));
  const stream = new ProtoWriter().string(1, '{level="SEVERE"}').message(2, entry(1n));
  const alone = new ProtoWriter().message(1, stream).take().slice();
  stream.message(2, entry(2n).message(3, new ProtoWriter().string(1, "level").string(2, "a")));
  configureFastPaths("pushKernel=off");
  const limits = { ...DEFAULT_LIMITS, discoverLogLevels: true, discoverLogFormats: true };
  const { events } = await ingest([alone, new ProtoWriter().message(1, stream).take()], limits);
  const [first, second] = (events as unknown[][][][]).filter((event) => Array.isArray(event[0]));
  assert.deepEqual(second![0]![1]![0], first![0]![1]![0]);
});

const readLabels = (labelText: string) => ({ labels: [], labelText });

test("the kernel takes a push up to its limits, where its output is largest", () => {
  const level = "x".repeat(31);
  const levels = { names: [], keywords: undefined, ofStream: () => level, ofRow: () => level };
  const encode = (streams: number, rows: number, lineBytes: number) => {
    const stamp = new ProtoWriter().int64(1, 1n << 32n);
    const entry = new ProtoWriter().message(1, stamp).string(2, "y".repeat(lineBytes)).take();
    const stream = new ProtoWriter().string(1, "{}");
    for (let row = 0; row < rows; row++) stream.bytes(2, entry);
    const request = new ProtoWriter();
    for (let index = 0; index < streams; index++) request.message(1, stream);
    return encodePlainPush(request.take(), { readLabels, levels });
  };
  const last = encode(4, 8192, MAX_PLAIN_BYTES / 32_768 - 13)!.streams[3]!;
  assert.deepEqual(toRowTuples(last).at(-1), [
    SECOND << 32n,
    "y".repeat(115),
    { detected_level: level },
  ]);
  assert.equal(encode(8192, 1, 0)!.streams.length, 8192);
  assert.equal(encode(8193, 1, 0), undefined);
  assert.equal(encode(1, 32_769, 0), undefined);
  assert.equal(encode(1, 1, MAX_PLAIN_BYTES), undefined);
});

test("a whole push is forwarded as it was received, and a damaged request cannot crash a replica", () => {
  for (let seed = 1; seed <= 40; seed++) {
    const random = new Random(seed);
    const message = generateMessage(random, 0, 0);
    const received = snappyEncodeBlock(message);
    const levels = { names: [], keywords: undefined, ofStream: () => "loud", ofRow: () => "loud" };
    const { streams } = encodePlainPush(message, { readLabels, levels, received })!;
    const whole = encodeForwarded(streams)!;
    assert.ok(whole.isCompressed);
    assert.deepEqual(whole.request.subarray(-received.length), received);
    const first = encodeForwarded(streams.slice(0, 1))!;
    assert.equal(openForwarded(first.request).encode(readLabels)?.streams.length, 1);
    for (let round = 0; round < 200; round++) {
      const damaged = encodeForwarded(streams.slice(round % 2 === 0 ? 0 : -1))!.request;
      damaged[random.int(0, Math.min(damaged.length, random.pick([40, 9999])))] = random.int(
        0,
        256,
      );
      try {
        const push = openForwarded(damaged).encode(readLabels);
        assert.equal(push?.batch.decode().rows, push?.batch.rows);
      } catch (error) {
        if (!(error instanceof Corrupt)) throw error;
      }
    }
  }
});

test("with grpc_compression, a large push is left to the transport to compress", () => {
  const keepsBlock = (lineBytes: number, recompresses: boolean) => {
    const entry = new ProtoWriter()
      .message(1, new ProtoWriter().int64(1, 1n))
      .string(2, "y".repeat(lineBytes));
    const stream = new ProtoWriter().string(1, "{}").message(2, entry);
    const message = new ProtoWriter().message(1, stream).take();
    const received = snappyEncodeBlock(message);
    const { streams } = encodePlainPush(message, { readLabels, received })!;
    const { request, isCompressed } = encodeForwarded(streams, recompresses)!;
    const forwarded = openForwarded(request).encode(readLabels)!.streams;
    assert.deepEqual(forwarded.map(toRowTuples), streams.map(toRowTuples));
    return isCompressed;
  };
  assert.equal(keepsBlock(20_000, true), false);
  assert.equal(keepsBlock(20_000, false), true);
  assert.equal(keepsBlock(100, true), true);
});
