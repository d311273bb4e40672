/** Tests batching, yielding and memory with very many streams. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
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

test("streams count against the memory budget until they are stored", async () => {
  const sink = { put: async () => {}, uploadIndex: async () => {} };
  const { ingester, lifecycle, push } = await setup(new SimClock(), sink, new SimDisk(), {
    memoryBudget: new MemoryBudget(256 << 20),
  });
  const { holder } = ingester.memory;
  await push(numberRange(0, STREAMS));
  assert.ok(holder.usedBytes > 1000 * STREAMS, `${holder.usedBytes} bytes`);
  await lifecycle.flusher.flush();
  assert.ok(holder.usedBytes < 10 * STREAMS, `${holder.usedBytes} bytes`);
});

test("more streams than fit into memory are refused while the store is down", async () => {
  const clock = new SimClock();
  const sink = { put: () => Promise.reject(new Error("down")), uploadIndex: async () => {} };
  const { ingester, push } = await setup(clock, sink, new SimDisk(), {
    memoryBudget: new MemoryBudget(2 << 20),
  });
  const pushAll = async () => {
    for (let first = 0; first < STREAMS; first += 50) await push(numberRange(first, first + 50));
  };
  let isRefused = false;
  const refused = assert.rejects(pushAll(), /Unavailable: .* memory limit/);
  void Promise.allSettled([refused]).then(() => (isRefused = true));
  while (!isRefused) await clock.advance(100);
  await refused;
  const { usedBytes, maxBytes } = ingester.memory.holder;
  assert.ok(usedBytes < 1.2 * maxBytes, `${usedBytes} of ${maxBytes} bytes`);
});

test("checkpoints and flushes yield every few milliseconds", async () => {
  for (const work of ["checkpoint", "flush"]) {
    const clock = new BusyClock();
    const disk = new SimDisk({ seed: 1 });
    const { ingester, lifecycle, push } = await setup(
      clock,
      { put: async () => {}, uploadIndex: async () => {} },
      disk,
    );
    await push(numberRange(0, STREAMS));
    clock.resetMeasurements();
    if (work === "flush") await lifecycle.flush(1);
    else {
      await ingester.seal();
      assert.ok((await disk.list("")).includes("checkpoint.000000"));
    }
    assert.ok(clock.yields >= 10, `${work}: ${clock.yields} turns`);
    assert.ok(clock.longestMs < 10, `${work}: ${clock.longestMs} ms without a turn`);
  }
});
