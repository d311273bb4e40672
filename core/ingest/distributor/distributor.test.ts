/**
 * Tests when the distributor frees the buffer of a push, and the order in which it forwards pushes.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { PushStream } from "../../model/push.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { SlowClock } from "../../sim/slow-clock.ts";
import { Distributor } from "./distributor.ts";

const LINE_SIZE = 100_000;

/**
 * Creates a distributor with a fake ingester. `returnsRows` declares that the ingester no longer
 * uses a push's rows once it has responded.
 */
function setup({
  returnsRows = false,
  ingesterResponse = Promise.resolve(),
  clock = new SimClock(),
  forTenant = () => DEFAULT_LIMITS,
}) {
  const forwarded: PushStream[] = [];
  const pusher = {
    ...(returnsRows && { returnsRows }),
    push: (_: unknown, streams: readonly PushStream[]) => {
      // The rows may be decoded only while the push lasts.
      forwarded.push({ ...streams[0]!, rows: streams[0]!.rows });
      return ingesterResponse;
    },
  };
  const distributor = new Distributor({
    pusher,
    clock,
    codecs: portableCodecs,
    meter: NOOP_METER,
    logger: NOOP_LOGGER,
    limits: { forTenant },
    maxDecompressedBytes: 4 << 20,
  });
  /** Pushes lines that repeat one letter. */
  const push = (letter: string, { streams = 1, size = LINE_SIZE } = {}) => {
    const stamp = new ProtoWriter().int64(1, clock.now() / 1_000_000_000n);
    const entry = new ProtoWriter().message(1, stamp).string(2, letter.repeat(size));
    const body = new ProtoWriter();
    for (let pod = 0; pod < streams; pod++)
      body.message(1, new ProtoWriter().string(1, `{pod="${pod}"}`).message(2, entry));
    const bytes = snappyEncodeBlock(body.take());
    const types = { contentType: "application/x-protobuf", contentEncoding: "" };
    return distributor.push(SINGLE_TENANT, { bytes, ...types });
  };
  /** Reads each push's letter from its buffer, which reveals whether that was overwritten. */
  const forwardedLetters = () =>
    forwarded
      .map(({ rows: { text, starts } }) => fromUtf8(text, starts[0]!, starts[0]! + 1))
      .join("");
  return { push, forwarded, forwardedLetters, distributor };
}

test("a push's buffer is reused after the response only if the pusher has released the rows", async () => {
  const lettersAfter = async (returnsRows: boolean) => {
    const { push, forwardedLetters } = setup({ returnsRows });
    await push("a");
    await push("b");
    return forwardedLetters();
  };
  assert.notEqual(await lettersAfter(true), "ab");
  // Replica writes may still be in flight.
  assert.equal(await lettersAfter(false), "ab");
});

test("a JSON body is freed after the response only if the pusher has released the rows", {
  skip: !("transfer" in ArrayBuffer.prototype),
}, async () => {
  const bodyLengthAfterPush = async (returnsRows: boolean) => {
    const clock = new SimClock();
    const values = [[`${clock.now()}`, "a".repeat(LINE_SIZE)]];
    const bytes = utf8(JSON.stringify({ streams: [{ stream: { pod: "a" }, values }] }));
    const body = { bytes, contentType: "application/json", contentEncoding: "" };
    await setup({ returnsRows, clock }).distributor.push(SINGLE_TENANT, body);
    return bytes.length;
  };
  // Freeing detaches the buffer, which makes its length 0.
  assert.equal(await bodyLengthAfterPush(true), 0);
  assert.ok((await bodyLengthAfterPush(false)) > LINE_SIZE);
});

test("large pushes are forwarded in order without awaiting responses, and small ones overtake them", async () => {
  // Every step exceeds the time slice.
  const clock = new SlowClock(5);
  const { promise: ingesterResponse, resolve: respond } = Promise.withResolvers<void>();
  const { push, forwardedLetters } = setup({ clock, ingesterResponse });
  // Pushes "a" (2 MB) and "b" (100 kB) exceed the 64 KiB threshold for a large push.
  const all = [push("a", { streams: 20 }), push("b"), push("c", { size: 10 })];
  await clock.advance(1);
  assert.equal(forwardedLetters(), "cab");
  respond();
  await Promise.all(all);
});

test("a known stream is validated and gets its level under the limits of each push", async () => {
  const random = new Random(1);
  const withLevels = { ...DEFAULT_LIMITS, allowStructuredMetadata: true, discoverLogLevels: true };
  const cases = [
    { limits: withLevels, level: "unknown" },
    { limits: { ...withLevels, logLevelFields: ["pod"] }, level: "0" },
    { limits: { ...withLevels, maxLabelNameLength: 2 }, level: undefined },
  ];
  let current = cases[0]!;
  const { push, forwarded } = setup({ forTenant: () => current.limits });
  for (let round = 0; round < 40; round++) {
    current = random.pick(cases);
    const pushing = push("a", { size: 1 });
    await (current.level === undefined ? assert.rejects(pushing, /name too long/) : pushing);
    assert.equal(forwarded.pop()?.rows.metadata?.symbols[1], current.level);
  }
});
