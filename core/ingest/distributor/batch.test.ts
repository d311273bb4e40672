/**
 * Compares a push whose streams share one batch with the same streams pushed one by one, in which
 * case each has all rows and symbols of its batch.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { pushStream, type RowTuple, toRowTuples } from "../../../fixtures/push/rows.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { snappyEncodeBlock } from "../../lib/compress/snappy.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Limits } from "../../model/limits.ts";
import type { PushStream } from "../../model/push.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import type { Pusher } from "../../ports/pusher.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { Random } from "../../sim/random.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import { decodeProto } from "../codec/decode-proto.ts";
import { encodePush } from "../codec/encode-proto.ts";
import { Ingester } from "../ingester/ingester.ts";
import { IngesterLifecycle } from "../ingester/lifecycle.ts";
import { DEFAULT_INGESTER } from "../ingester/settings.ts";
import { readChunks } from "../ingester/testing/testbed.ts";
import { Distributor } from "./distributor.ts";

const NOW = new SimClock().now();
const HOUR = 3_600_000_000_000n;
const LINES = ["", "level=warn a", '{"level":"error"}', "INFO é", "x".repeat(90)];
const NAMES = ["trace_id", "trace_id", "zone", "zone", "level"];

function generateStream(random: Random, app: number): PushStream {
  const level = random.chance(0.2) && { level: random.pick(["debug", "loud"]) };
  const rows = Array.from({ length: random.pick([0, 1, 1, 2, 9]) }, (): RowTuple => {
    // The ingester rejects the second age, and the distributor the third.
    const age = random.chance(0.9) ? 0n : random.pick([2n * HOUR, 999n * HOUR]);
    const pairs = Array.from({ length: random.pick([0, 0, 1, 2]) }, () => [
      random.pick(NAMES),
      `value ${random.int(0, 4)}`,
    ]);
    return [NOW - age + BigInt(random.int(0, 4)), random.pick(LINES), Object.fromEntries(pairs)];
  });
  return pushStream({ app: `${app}`, ...level }, rows);
}

function encodeBody(streams: readonly PushStream[], isJson: boolean) {
  const types = { contentType: "application/x-protobuf", contentEncoding: "" };
  if (!isJson) return { ...types, bytes: snappyEncodeBlock(encodePush(streams)) };
  const list = streams.map((stream) => ({
    stream: Object.fromEntries(stream.labels),
    values: toRowTuples(stream).map(([time, ...rest]) => [`${time}`, ...rest]),
  }));
  return {
    ...types,
    contentType: "application/json",
    bytes: utf8(JSON.stringify({ streams: list })),
  };
}

async function start(disk: SimDisk, limits: Limits) {
  const clock = new SimClock();
  const deps = { clock, codecs: portableCodecs, logger: NOOP_LOGGER, meter: NOOP_METER };
  const forTenant = () => limits;
  const settings = { ...DEFAULT_INGESTER, isReplicated: true };
  const ingester = new Ingester({ ...deps, settings, schema: SIM_SCHEMA, limits: { forTenant } });
  const sink = { put: async () => {}, uploadIndex: async () => {} };
  await new IngesterLifecycle(ingester, sink, disk).start();
  const forwarded: unknown[] = [];
  const pusher: Pusher = {
    push(tenant, streams) {
      for (const { labelText, rows } of decodeProto(encodePush(streams)))
        forwarded.push([labelText, toRowTuples({ labels: [], labelText, rows })]);
      return ingester.push(tenant, streams);
    },
  };
  const options = { ...deps, pusher, limits: { forTenant }, maxDecompressedBytes: 1 << 20 };
  return { ingester, forwarded, distributor: new Distributor(options) };
}

async function describeStreams(ingester: Ingester) {
  const chunks = await readChunks(ingester);
  return chunks.map(({ chunk, labelText, rows }) => [labelText, chunk.digests!.a, rows]);
}

async function ingest(pushes: readonly PushStream[][], limits: Limits, isJson: boolean) {
  const disk = new SimDisk({ seed: 1 });
  const { ingester, forwarded, distributor } = await start(disk, limits);
  for (const streams of pushes) {
    await distributor.push(SINGLE_TENANT, encodeBody(streams, isJson)).catch((error) => {
      if (!(error instanceof BadRequest)) throw error;
    });
  }
  const stored = await describeStreams(ingester);
  return {
    forwarded,
    stored,
    replayed: await describeStreams((await start(disk, limits)).ingester),
  };
}

test("streams in one batch are forwarded, stored and replayed like separate pushes", async () => {
  for (let seed = 1; seed <= 40; seed++) {
    const random = new Random(seed);
    const limits = {
      ...DEFAULT_LIMITS,
      allowStructuredMetadata: true,
      rejectOldSamples: true,
      discoverLogLevels: random.chance(0.8),
      maxLineSize: 80,
      maxLineSizeTruncate: random.chance(0.5),
      incrementDuplicateTimestamp: random.chance(0.3),
    };
    // A stream is listed once in each push, since equal lines of one push are kept.
    const streams = Array.from({ length: 60 }, (_, index) => generateStream(random, index % 30));
    const isJson = random.chance(0.3);
    const together = await ingest([streams.slice(0, 30), streams.slice(30)], limits, isJson);
    const separate = streams.map((stream) => [stream]);
    assert.ok(together.stored.length > 5);
    assert.deepEqual(together, await ingest(separate, limits, isJson), `seed ${seed}`);
    assert.deepEqual(together.replayed, together.stored, `seed ${seed}`);
  }
});
