/** Tests flush order, batching, yielding and measuring with very many streams. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { createLabels, labelValue, printLabels } from "../../lib/labels/labels.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { SimDisk } from "../../sim/disk.ts";
import { SIM_SCHEMA } from "../../sim/schema.ts";
import type { ChunkSink } from "../../storage/store/sink.ts";
import { Ingester } from "./ingester.ts";
import { IngesterLifecycle } from "./lifecycle.ts";
import { DEFAULT_INGESTER } from "./settings.ts";

const STREAMS = 5000;

const READS_PER_MS = 50;

/** Simulates CPU time: each reading advances the clock. It counts yields to the event loop. */
class BusyClock extends SimClock {
  yields = 0;
  /** The longest time without a yield. */
  longestMs = 0;
  #reads = 0;
  #readsAtYield = 0;

  override ticksMs(): number {
    this.#reads++;
    this.longestMs = Math.max(this.longestMs, (this.#reads - this.#readsAtYield) / READS_PER_MS);
    return this.#reads / READS_PER_MS;
  }

  resetMeasurements(): void {
    this.yields = 0;
    this.longestMs = 0;
    this.#readsAtYield = this.#reads;
  }

  override sleep(ms: number, signal?: AbortSignal): Promise<void> {
    if (ms > 0) return super.sleep(ms, signal);
    this.yields++;
    this.#readsAtYield = this.#reads;
    return Promise.resolve();
  }
}

async function setup(
  clock: SimClock,
  sink: ChunkSink,
  disk?: SimDisk,
  deps: Partial<Ingester["deps"]> = {},
) {
  const ingester = new Ingester({
    settings: { ...DEFAULT_INGESTER, chunkEncoding: "none" },
    schema: SIM_SCHEMA,
    limits: { forTenant: () => ({ ...DEFAULT_LIMITS, maxGlobalStreamsPerUser: 0 }) },
    codecs: portableCodecs,
    clock,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
    ...deps,
  });
  const lifecycle = new IngesterLifecycle(ingester, sink, disk);
  await lifecycle.start();
  const push = async (streams: readonly number[]) => {
    const text = utf8("a line");
    await ingester.push(
      SINGLE_TENANT,
      streams.map((number) => {
        const labels = createLabels({ number: String(number) });
        const rows = {
          rows: 1,
          times: BigInt64Array.of(clock.now()),
          text,
          starts: Uint32Array.of(0),
          ends: Uint32Array.of(text.length),
        };
        return { labels, labelText: printLabels(labels), rows };
      }),
    );
  };
  const countStreamsInMemory = () => ingester.find(SINGLE_TENANT)?.streamCount ?? 0;
  return { ingester, lifecycle, push, countStreamsInMemory };
}

const numberRange = (from: number, end: number) =>
  Array.from({ length: end - from }, (_, index) => from + index);

test("a flush runs in batches, uploading the index and freeing memory after each", async () => {
  const clock = new SimClock();
  const events: string[] = [];
  let stored = 0;
  const sink = {
    put: async () => void stored++,
    uploadIndex: async () =>
      void events.push(`${stored} stored, ${countStreamsInMemory()} in memory`),
  };
  const { lifecycle, push, countStreamsInMemory } = await setup(clock, sink);
  await push(numberRange(0, STREAMS));
  assert.equal(await lifecycle.flush(1), "done");
  // The default batch has 2000 streams, which leave memory only after their index upload.
  assert.deepEqual(events, [
    "2000 stored, 5000 in memory",
    "4000 stored, 3000 in memory",
    "5000 stored, 1000 in memory",
  ]);
  assert.equal(countStreamsInMemory(), 0);
});

test("the least recently updated stream is flushed first", async () => {
  const clock = new SimClock();
  const stored: string[] = [];
  const sink: ChunkSink = {
    put: async ({ labels }) => void stored.push(labelValue(labels, "number")),
    uploadIndex: async () => {},
  };
  const { lifecycle, push } = await setup(clock, sink);
  await push([1, 2, 3]);
  await clock.advance(1000);
  await push([1]);
  await clock.advance(1000);
  await push([2, 4]);
  await lifecycle.flush(1);
  assert.deepEqual(stored, ["3", "1", "2", "4"]);
});

test("a slow flush reports its progress and continues", async () => {
  const clock = new SimClock();
  let unblock = () => {};
  const blocked = new Promise<void>((resolve) => {
    unblock = resolve;
  });
  let puts = 0;
  const sink = {
    put: async () => (++puts > 60 ? await blocked : undefined),
    uploadIndex: async () => {},
  };
  const { lifecycle, push, countStreamsInMemory } = await setup(clock, sink);
  await push(numberRange(0, 100));
  const progress = lifecycle.flush(10_000);
  await clock.advance(10_000);
  assert.deepEqual(await progress, { stored: 60, due: 100 });
  unblock();
  const rest = lifecycle.flush(10_000);
  await clock.advance(1);
  assert.equal(await rest, "done");
  assert.equal(countStreamsInMemory(), 0);
});

test("the flush queue is empty only once a requested flush has uploaded its index", async () => {
  const gauges = new Map<string, number>();
  const meter = { ...NOOP_METER, gauge: (name: string, value: number) => gauges.set(name, value) };
  const lengths: (number | undefined)[] = [];
  const record = async () => void lengths.push(gauges.get("loki_ingester_flush_queue_length"));
  const sink = { put: async () => {}, uploadIndex: record };
  const { lifecycle, push } = await setup(new SimClock(), sink, undefined, { meter });
  await push([1, 2, 3]);
  await Promise.all([lifecycle.flush(1), record()]);
  await record();
  assert.deepEqual(lengths, [1, 1, 0]);
});

test("a slow checkpoint delays no upload, and those that wait for it are written as one", async () => {
  const clock = new SimClock();
  const disk = new SimDisk();
  const { promise: unblocked, resolve: unblock } = Promise.withResolvers<void>();
  const rename = disk.rename.bind(disk);
  let checkpoints = 0;
  disk.rename = async (from, to) => {
    if (to.startsWith("checkpoint.") && ++checkpoints === 1) await unblocked;
    await rename(from, to);
  };
  let stored = 0;
  const sink = { put: async () => void stored++, uploadIndex: async () => {} };
  const { lifecycle, push } = await setup(clock, sink, disk);
  let finished = 0;
  for (let round = 1; round <= 3; round++) {
    await push([round]);
    void lifecycle.flusher.flush().then(() => finished++);
    await clock.advance(1);
    assert.equal(stored, round);
  }
  assert.equal(finished, 0, "a flush ends with its checkpoint");
  unblock();
  await clock.advance(1);
  assert.deepEqual({ finished, checkpoints }, { finished: 3, checkpoints: 2 });
});

test("pushes wait for a spill only if the lines exceed their minimum room", async () => {
  const budget = new MemoryBudget(16 << 20);
  const sink = { put: async () => {}, uploadIndex: async () => {} };
  const { ingester, push } = await setup(new SimClock(), sink, new SimDisk(), {
    memoryBudget: budget,
  });
  const { memory } = ingester;
  await push(numberRange(0, 2000));
  await memory.idle;
  budget.holder("untracked").createReservation().forceReserve(budget.capacityBytes);
  const spilling = memory.relieve(0);
  assert.ok(memory.holder.availableBytes < 0);
  assert.equal(memory.isFull, false);
  memory.reserve(memory.holder.maxBytes / 4);
  assert.equal(memory.isFull, true);
  void memory.relieve();
  assert.equal(memory.isFull, false, "the estimate is corrected during the spill");
  await spilling;
});

test("a line of a known stream reserves about what it adds", async () => {
  const clock = new SimClock();
  const sink = { put: async () => {}, uploadIndex: async () => {} };
  const { ingester, push } = await setup(clock, sink, new SimDisk(), {
    memoryBudget: new MemoryBudget(256 << 20),
  });
  const { memory } = ingester;
  const measure = () => {
    memory.measure();
    return memory.holder.availableBytes;
  };
  await push(numberRange(0, 100));
  const before = measure();
  for (let round = 0; round < 50; round++) {
    await clock.advance(1);
    await push(numberRange(0, 100));
  }
  const reserved = before - memory.holder.availableBytes;
  const added = before - measure();
  assert.ok(reserved >= added / 2 && reserved <= 2 * added, `${reserved} for ${added}`);
});

test("checkpoints and flushes yield every few milliseconds", async () => {
  for (const work of ["checkpoint", "flush"]) {
    const clock = new BusyClock();
    const disk = new SimDisk({ seed: 1 });
    const { lifecycle, push } = await setup(
      clock,
      { put: async () => {}, uploadIndex: async () => {} },
      disk,
    );
    await push(numberRange(0, STREAMS));
    clock.resetMeasurements();
    if (work === "flush") await lifecycle.flush(1);
    else {
      await clock.advance(DEFAULT_INGESTER.wal.checkpointDurationMs);
      // The checkpoint has only begun, and stopping waits for it.
      clock.resetMeasurements();
      await lifecycle.stop({ flush: false });
      assert.ok((await disk.list("")).includes("checkpoint.000000"));
    }
    assert.ok(clock.yields >= 10, `${work}: ${clock.yields} turns`);
    assert.ok(clock.longestMs < 10, `${work}: ${clock.longestMs} ms without a turn`);
  }
});

test("routine measurements of memory become rarer as the streams increase", async () => {
  const clock = new SimClock();
  const { ingester, push } = await setup(clock, {
    put: async () => {},
    uploadIndex: async () => {},
  });
  const { memory } = ingester;
  const measure = memory.measure.bind(memory);
  let measurements = 0;
  memory.measure = () => {
    measurements++;
    return measure();
  };
  const countMeasurements = async (work: () => unknown) => {
    const before = measurements;
    await work();
    return measurements - before;
  };
  const sweepAndCheck = async () => {
    memory.refresh();
    await memory.check();
  };

  await push(numberRange(0, STREAMS));
  await sweepAndCheck();
  assert.equal(await countMeasurements(sweepAndCheck), 2);

  await push(numberRange(STREAMS, 3 * STREAMS));
  await memory.relieve();
  assert.equal(await countMeasurements(sweepAndCheck), 0);
  await clock.advance(2500);
  assert.equal(await countMeasurements(sweepAndCheck), 0);
  await clock.advance(1000);
  assert.equal(await countMeasurements(sweepAndCheck), 2);

  // A disk that is short of space does not wait for the interval.
  memory.reclaimSoon();
  assert.equal(await countMeasurements(() => memory.check()), 1);
});
