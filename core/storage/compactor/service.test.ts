/** Tests the scheduling, failover and shutdown of the compactor service. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../model/schema.ts";
import type { Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import { Metrics } from "../../server/telemetry/metrics.ts";
import { settle } from "../../sim/clock.ts";
import { overrideStore } from "../store/objects/override.ts";
import { startInlineBuild } from "../store/segments/build.ts";
import { Compactor, type CompactorOptions } from "./service.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const MINUTE_MS = 60_000;

function setUp() {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 20 * DAY_MS }).setLimits("t", {
    retentionPeriodMs: DAY_MS,
  });
  const logs: string[] = [];
  const gauges = new Map<string, number>();
  const logger: Logger = { log: (level, message) => void logs.push(`${level} ${message}`) };
  const meter: Meter = {
    count: () => {},
    observe: () => {},
    gauge: (name, value) => void gauges.set(name, value),
  };
  const createCompactor = (holder: string, overrides: Partial<CompactorOptions> = {}) =>
    new Compactor({
      ...env.passOptions(
        {},
        { logger, meter, sweepSettings: { delayMs: 2 * HOUR_MS, workers: 2 } },
      ),
      holder,
      compactionIntervalMs: 10 * MINUTE_MS,
      retentionIntervalMs: 0,
      ...overrides,
    });
  const oneLineChunk = (day: number, text: string) => ({
    tenant: "t",
    labels: { app: "x" },
    lines: [{ timeMs: DAY_0 + day * DAY_MS - HOUR_MS, line: text }],
  });
  return { env, logs, gauges, createCompactor, oneLineChunk };
}

test("compaction, retention and the sweep each follow their own schedule", async () => {
  const { env, createCompactor, oneLineChunk, gauges } = setUp();
  await env.storeChunks([oneLineChunk(20, "kept"), oneLineChunk(5, "old")]);
  const compactor = createCompactor("a", { retentionIntervalMs: 20 * MINUTE_MS });
  compactor.start();
  // Passes run every 10 minutes and apply retention every 20. The sweep delay is two hours.
  await env.clock.advance(9 * MINUTE_MS);
  assert.equal((await env.indexedLines()).length, 2);
  await env.clock.advance(2 * MINUTE_MS);
  assert.equal((await env.indexedLines()).length, 1);
  assert.equal(gauges.get("loki_boltdb_shipper_compactor_running"), 1);

  await env.storeChunks([oneLineChunk(6, "late")]);
  await env.clock.advance(10 * MINUTE_MS);
  assert.equal((await env.indexedLines()).length, 2, "compacted, retention not due");
  await env.clock.advance(10 * MINUTE_MS);
  assert.equal((await env.indexedLines()).length, 1);

  assert.equal((await env.chunkKeys()).length, 3);
  await env.clock.advance(2 * HOUR_MS + 2 * MINUTE_MS);
  assert.equal((await env.chunkKeys()).length, 1);
  await compactor.stop();
  assert.equal(gauges.get("loki_boltdb_shipper_compactor_running"), 0);
  await env.clock.advance(DAY_MS);
  assert.equal(env.clock.sleepers, 0);
});

test("only one of two servers compacts, and the other takes over when it stops", async () => {
  const { env, createCompactor, oneLineChunk, logs } = setUp();
  const a = createCompactor("a");
  const b = createCompactor("b");
  a.start();
  b.start();
  for (let round = 0; round < 4; round++) {
    await env.storeChunks([oneLineChunk(20, `kept ${round}`), oneLineChunk(5, `old ${round}`)]);
    await env.clock.advance(10 * MINUTE_MS);
  }
  const waited = logs.filter((text) => text === "info another compactor holds the lease").length;
  assert.equal(waited, 4);
  assert.equal((await env.indexedLines()).length, 4);
  await a.stop();
  await env.storeChunks([oneLineChunk(20, "kept"), oneLineChunk(5, "old")]);
  await env.clock.advance(31 * MINUTE_MS);
  assert.equal((await env.indexedLines()).length, 5);
  assert.deepEqual(
    logs.filter((text) => text.startsWith("error")),
    [],
  );
  await b.stop();
});

test("after a graceful stop the next server compacts on its first pass", async () => {
  const { env, createCompactor, oneLineChunk, logs } = setUp();
  const a = createCompactor("a");
  const b = createCompactor("b");
  a.start();
  await env.storeChunks([oneLineChunk(5, "old")]);
  await env.clock.advance(11 * MINUTE_MS);
  assert.equal((await env.indexedLines()).length, 0);
  await a.stop();
  b.start();
  await env.storeChunks([oneLineChunk(5, "old too")]);
  await env.clock.advance(11 * MINUTE_MS);
  assert.equal((await env.indexedLines()).length, 0);
  assert.ok(!logs.includes("info another compactor holds the lease"));
  await b.stop();
});

test("a pass that hits a store failure is retried at the next interval", async () => {
  const { env, createCompactor, oneLineChunk, logs } = setUp();
  await env.storeChunks([oneLineChunk(20, "kept"), oneLineChunk(5, "old")]);
  const compactor = createCompactor("a");
  compactor.start();
  env.objects.faults.add({ op: "list" });
  await env.clock.advance(11 * MINUTE_MS);
  assert.ok(logs.includes("error failed to run compaction"));
  env.objects.faults.clear();
  await env.clock.advance(10 * MINUTE_MS);
  assert.equal((await env.indexedLines()).length, 1);
  await compactor.stop();
});

test("a retention pass reports the marker metrics of Loki's dashboard", async () => {
  const { env, createCompactor, oneLineChunk } = setUp();
  await env.storeChunks([oneLineChunk(5, "old")]);
  const meter = new Metrics();
  const compactor = createCompactor("a", { meter });
  compactor.start();
  await env.clock.advance(11 * MINUTE_MS);
  await compactor.stop();
  for (const name of [
    "count_total",
    "table_processed_total",
    "table_processed_duration_seconds_count",
  ])
    assert.match(
      meter.print(),
      new RegExp(`^loki_boltdb_shipper_retention_marker_${name}\\{.* 1$`, "m"),
    );
});

test("the listings of an idle pass do not grow with tenants and days", async () => {
  const countListings = async (tenants: number, days: number) => {
    const { env, createCompactor, oneLineChunk } = setUp();
    await env.storeChunks(
      Array.from({ length: tenants * days }, (_, index) => ({
        ...oneLineChunk(index % days, "line"),
        tenant: `t${Math.floor(index / days)}`,
      })),
    );
    let listings = 0;
    const counted = <T>(result: T) => {
      listings++;
      return result;
    };
    const store = overrideStore(env.objects, {
      list: (...args) => counted(env.objects.list(...args)),
      folders: (...args) => counted(env.objects.folders(...args)),
    });
    const { locations, codecs } = env.passOptions({}, { store });
    const { segmentWriter } = env.openBucket("a", { startBuild: () => startInlineBuild(codecs) });
    const compactor = createCompactor("a", {
      locations: [{ ...locations[0]!, segmentWriter }],
      chunkMerge: {
        afterMs: HOUR_MS,
        mergesOverlaps: true,
        blockSize: 1 << 18,
        targetSize: 1 << 20,
      },
      recompression: { afterMs: HOUR_MS, codecs },
    });
    compactor.start();
    // A pass must end in the minute in which it starts, or the counted time could have two.
    const advance = async (minutes: number) => {
      for (let left = minutes; left > 0; left--)
        await env.clock.advance(MINUTE_MS).then(() => settle(30_000));
    };
    await advance(35);
    const before = listings;
    await advance(10);
    await compactor.stop();
    return listings - before;
  };
  assert.equal(await countListings(3, 6), await countListings(1, 1));
});

test("a long orphan scan delays no pass, and another server continues it", async () => {
  const { env, createCompactor, oneLineChunk } = setUp();
  const killed = env.openBucket("killed");
  killed.uploadIndex = async () => {};
  await env.storeChunks([oneLineChunk(20, "orphan")], killed);
  await env.clock.advance(2 * HOUR_MS);
  // These objects precede the orphan, and take 25 minutes to list.
  for (let index = 0; index < 5000; index++) await env.objects.put(`a/${index}`, new Uint8Array());
  let listed = 0;
  const store = overrideStore(env.objects, {
    async *list(prefix, options) {
      for await (const object of env.objects.list(prefix, options)) {
        if (prefix === "" && ++listed % 100 === 0) await env.clock.sleep(MINUTE_MS / 2);
        yield object;
      }
    },
  });
  for (const holder of ["a", "b", "c", "d"]) {
    await env.storeChunks([oneLineChunk(5, "expired")]);
    const compactor = createCompactor(holder, {
      locations: env.passOptions({}, { store }).locations,
    });
    compactor.start();
    await env.clock.advance(11 * MINUTE_MS);
    assert.doesNotMatch((await env.indexedLines()).join(), /expired/);
    await env.clock.advance(8.9 * MINUTE_MS);
    await compactor.stop();
  }
  assert.match((await env.indexedLines()).join(), /orphan$/);
  assert.ok(listed < 5100, `${listed} objects were listed`);
});
