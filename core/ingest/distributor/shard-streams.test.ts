/**
 * Tests that the distributor splits a fast stream into shards (streams with an extra label), and
 * the rate store, from which it learns how fast each stream is.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { TEST_CODECS } from "../../../fixtures/http/fakes.ts";
import { pushStream, toRowTuples } from "../../../fixtures/push/rows.ts";
import { fingerprint } from "../../lib/labels/fingerprint.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { sumRows } from "../../model/block.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import type { Limits } from "../../model/limits.ts";
import { checkTenant } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { type Meter, NOOP_METER } from "../../ports/meter.ts";
import type { StreamRate } from "../../ports/stream-rates.ts";
import { SimClock } from "../../sim/clock.ts";
import { Ingester } from "../ingester/ingester.ts";
import { DEFAULT_INGESTER } from "../ingester/settings.ts";
import { Distributor } from "./distributor.ts";
import { RateStore } from "./rate-store.ts";
import { computeShardCount, StreamSharder } from "./shard-streams.ts";

const TENANT = checkTenant("t");
const STREAM_FINGERPRINT = fingerprint(createLabels({ app: "x" }));
const KB = 1024;

/** Records metric values by name. */
function createRecordingMeter(): { meter: Meter; values: Map<string, number> } {
  const values = new Map<string, number>();
  const add = (name: string, value: number) => values.set(name, (values.get(name) ?? 0) + value);
  const set = (name: string, value: number) => values.set(name, value);
  return { meter: { count: add, gauge: set, observe: () => {} }, values };
}

test("computeShardCount() divides the expected rate by the desired rate", () => {
  // The desired rate is 100 bytes per second per shard, and `push` is a size in bytes.
  const shards = (push: number, bytesPerSecond: number, pushesPerSecond: number) =>
    computeShardCount(push, { bytesPerSecond, pushesPerSecond }, 100);
  assert.equal(shards(1_000_000, 0, 0), 1, "a first push is never divided");
  assert.equal(shards(0, 100, 1), 1);
  assert.equal(shards(0, 101, 1), 2);
  assert.equal(shards(50, 200, 1), 3);
  // The push is added to the rate at most once, even for a stream with 20 pushes per second.
  assert.equal(shards(50, 200, 20), 3);
  // With one push every ten seconds, a tenth of the push is added.
  assert.equal(shards(1000, 90, 0.1), 2);
  // A desired rate of 0 disables sharding, and the number of shards is capped at 1024.
  assert.equal(computeShardCount(1, { bytesPerSecond: 1e9, pushesPerSecond: 1 }, 0), 1);
  assert.equal(computeShardCount(1, { bytesPerSecond: 1e12, pushesPerSecond: 1 }, 1), 1024);
});

test("rows are sharded round-robin across pushes, and a retry gets the same shards", () => {
  const { meter, values } = createRecordingMeter();
  // At a desired rate of 100, this rate gives three shards.
  const getRate = () => ({ bytesPerSecond: 250, pushesPerSecond: 0 });
  const sharder = new StreamSharder({ getRate, meter, logger: NOOP_LOGGER });
  const settings = { enabled: true, loggingEnabled: false, desiredRate: 100 };
  let time = 0n;
  const send = (...lines: string[]) => {
    time++;
    return resend(...lines);
  };
  // Keeps the previous timestamp, so that pushing the same lines is a retry.
  const resend = (...lines: string[]) =>
    sharder
      .shard(
        TENANT,
        [
          pushStream(
            { app: "x" },
            lines.map((line) => [time, line]),
          ),
        ],
        settings,
      )
      .map((stream) => [stream.labelText, ...toRowTuples(stream).map(([, line]) => line)]);
  const shard = (number: number) => `{__stream_shard__="${number}", app="x"}`;
  assert.deepEqual(send("a", "b", "c", "d", "e"), [
    [shard(0), "a", "d"],
    [shard(1), "b", "e"],
    [shard(2), "c"],
  ]);
  assert.deepEqual(send("a"), [[shard(0), "a"]]);
  assert.deepEqual(send("b", "c"), [
    [shard(1), "b"],
    [shard(2), "c"],
  ]);
  assert.deepEqual(resend("b", "c"), [
    [shard(1), "b"],
    [shard(2), "c"],
  ]);
  assert.deepEqual(send("d"), [[shard(0), "d"]]);
  assert.equal(values.get("loki_stream_sharding_count"), 5);
});

test("the rate store weights the newest sample 0.4 and expires idle streams", async () => {
  const { meter, values } = createRecordingMeter();
  const samples: StreamRate[][] = [];
  const store = new RateStore({
    sources: () => [{ streamRates: async () => samples.shift() ?? [] }],
    clock: new SimClock(),
    meter,
    logger: NOOP_LOGGER,
    intervalMs: 1000,
  });
  const rate = (bytesPerSecond: number, shards = 1): StreamRate[] => [
    { tenant: TENANT, stream: STREAM_FINGERPRINT, shards, bytesPerSecond, pushesPerSecond: 1 },
  ];
  const average = async () => {
    await store.refresh();
    return store.getRate(TENANT, STREAM_FINGERPRINT).bytesPerSecond;
  };
  samples.push(rate(1000), rate(2000), [], rate(400, 4));
  // The first sample is taken as it is. Each later average is 0.6 * previous + 0.4 * sample.
  assert.equal(await average(), 1000);
  assert.equal(await average(), 1400);
  assert.equal(await average(), 840);
  assert.equal(await average(), 664);
  assert.equal(values.get("loki_rate_store_streams"), 1);
  assert.equal(values.get("loki_rate_store_max_stream_shards"), 4);
  assert.equal(values.get("loki_rate_store_max_stream_rate_bytes"), 100);
  assert.equal(values.get("loki_rate_store_max_unique_stream_rate_bytes"), 400);
  // Thirteen idle polls reduce 664 to less than 1 byte per second, at which a stream expires.
  for (let second = 0; second < 13; second++) await store.refresh();
  assert.equal(store.getRate(TENANT, STREAM_FINGERPRINT).bytesPerSecond, 0);
  assert.equal(values.get("loki_rate_store_expired_streams_total"), 1);
  assert.equal(values.get("loki_rate_store_streams"), 0);
});

test("a failing ingester does not affect the rates from the others", async () => {
  const { meter, values } = createRecordingMeter();
  const rates = [
    {
      tenant: TENANT,
      stream: STREAM_FINGERPRINT,
      shards: 1,
      bytesPerSecond: 7,
      pushesPerSecond: 1,
    },
  ];
  const store = new RateStore({
    sources: () => [
      { streamRates: () => Promise.reject(new Error("gone")) },
      { streamRates: async () => rates },
      { streamRates: async () => rates },
    ],
    clock: new SimClock(),
    meter,
    logger: NOOP_LOGGER,
    intervalMs: 1000,
  });
  await store.refresh();
  assert.equal(store.getRate(TENANT, STREAM_FINGERPRINT).bytesPerSecond, 14);
  assert.equal(values.get("loki_rate_store_refresh_failures_total"), 1);
});

interface Harness {
  readonly clock: SimClock;
  readonly ingester: Ingester;
  push(lines: readonly string[], labels?: Record<string, string>): Promise<void>;
  // Returns the ingester's entry count for each stream, by label text.
  entryCounts(): Record<string, number>;
}

/** Wires a distributor, an ingester and a rate store. */
function setup(overrides: Partial<Limits>): Harness {
  const clock = new SimClock();
  const limits = { forTenant: (): Limits => ({ ...DEFAULT_LIMITS, ...overrides }) };
  const common = { limits, clock, codecs: TEST_CODECS, logger: NOOP_LOGGER, meter: NOOP_METER };
  const ingester = new Ingester({
    settings: DEFAULT_INGESTER,
    schema: [
      {
        fromMs: 0,
        schema: "v13",
        store: "tsdb",
        objectStore: "x",
        indexPrefix: "i",
        tableMs: 86_400_000,
      },
    ],
    ...common,
  });
  const rates = new RateStore({ ...common, sources: () => [ingester.rates], intervalMs: 1000 });
  void rates.run(new AbortController().signal);
  const distributor = new Distributor({
    ...common,
    pusher: ingester,
    maxDecompressedBytes: 1 << 30,
    streamRates: rates,
  });
  return {
    clock,
    ingester,
    async push(lines, labels = { app: "x" }) {
      const values = lines.map((line, row) => [String(clock.now() + BigInt(row)), line]);
      const body = JSON.stringify({ streams: [{ stream: labels, values }] });
      const bytes = new TextEncoder().encode(body);
      await distributor.push(TENANT, {
        bytes,
        contentType: "application/json",
        contentEncoding: "",
      });
    },
    entryCounts: () =>
      Object.fromEntries(
        Array.from(ingester.instance(TENANT).streams(), ({ labelText, chunks }) => [
          labelText,
          sumRows(chunks),
        ]),
      ),
  };
}

const lines = (count: number, size = KB) =>
  Array.from({ length: count }, (_, index) => String(index).padEnd(size, "x"));
const SHARDED = { shardStreams: { enabled: true, loggingEnabled: false, desiredRate: 10 * KB } };

test("a fast stream is sharded after its first second, and its shards share one rate", async () => {
  const { push, entryCounts, clock } = setup(SHARDED);
  await push(lines(30));
  assert.deepEqual(entryCounts(), { '{app="x"}': 30 });
  await clock.advance(1000);
  // A rate of 30 KB/s plus this 30 KB push, at 10 KB per shard, gives six shards.
  await push(lines(30));
  const sixShards = (linesPerShard: number) =>
    Object.fromEntries(
      Array.from({ length: 6 }, (_, shard) => [
        `{__stream_shard__="${shard}", app="x"}`,
        linesPerShard,
      ]),
    );
  assert.deepEqual(entryCounts(), { '{app="x"}': 30, ...sixShards(5) });
  // The rate is summed over the six shards, so it stays at 30 KB/s.
  await clock.advance(1000);
  await push(lines(30));
  assert.deepEqual(entryCounts(), { '{app="x"}': 30, ...sixShards(10) });
  // After an idle period the stream is no longer sharded.
  await clock.advance(60_000);
  await push(lines(1));
  assert.deepEqual(entryCounts(), { '{app="x"}': 31, ...sixShards(10) });
});

test("slow streams, and tenants without the setting, are never sharded", async () => {
  for (const overrides of [SHARDED, {}]) {
    const { push, entryCounts, clock } = setup(overrides);
    for (let second = 0; second < 5; second++) {
      // A rate of 4 KB/s plus a 4 KB push stays below the desired 10 KB.
      await push(lines(overrides === SHARDED ? 4 : 30));
      await clock.advance(1000);
    }
    assert.deepEqual(Object.keys(entryCounts()), ['{app="x"}']);
  }
});

test("with sharding on, the stream rate limit accepts or rejects a push as a whole", async () => {
  // After a first line of 2 KB, the burst allows three of the 1 KB lines.
  const limit = { perStreamRateLimit: 1, perStreamRateLimitBurst: 5 * KB };
  const unsharded = setup(limit);
  await unsharded.push(lines(1, 2 * KB));
  await assert.rejects(unsharded.push(lines(5)), /total ignored: 2 out of 5 for stream/);
  assert.deepEqual(unsharded.entryCounts(), { '{app="x"}': 4 });
  const sharded = setup({ ...limit, ...SHARDED });
  await sharded.push(lines(1, 2 * KB));
  await assert.rejects(
    sharded.push(lines(5)),
    /for stream '\{app="x"\}' totaling 5KB, consider[\s\S]*total ignored: 5 out of 5 for stream: \{app="x"\}/,
  );
  assert.deepEqual(sharded.entryCounts(), { '{app="x"}': 1 });
  await sharded.push(lines(3));
  assert.deepEqual(sharded.entryCounts(), { '{app="x"}': 4 });
});

test("the rate store counts the replicas of a stream once", async () => {
  const rate = {
    tenant: TENANT,
    stream: STREAM_FINGERPRINT,
    shards: 1,
    bytesPerSecond: 600,
    pushesPerSecond: 1,
  };
  const replica = { streamRates: async () => [rate] };
  const idle = { streamRates: async () => [] };
  const failing = { streamRates: () => Promise.reject(new Error("unreachable")) };
  for (const { sources, shards } of [
    { sources: [replica], shards: 1 },
    { sources: [replica, replica, failing], shards: 1 },
    { sources: [replica, replica, replica, idle], shards: 1 },
    { sources: Array.from({ length: 6 }, () => replica), shards: 2 },
  ]) {
    const { meter, values } = createRecordingMeter();
    const store = new RateStore({
      sources: () => sources,
      replicationFactor: 3,
      clock: new SimClock(),
      meter,
      logger: NOOP_LOGGER,
      intervalMs: 1000,
    });
    await store.refresh();
    assert.equal(store.getRate(TENANT, STREAM_FINGERPRINT).bytesPerSecond, 600 * shards);
    assert.equal(values.get("loki_rate_store_max_stream_shards"), shards);
  }
});
