/**
 * Tests that an ingester with little memory loses no lines while its object store is down: it keeps
 * them in parts on its disk, and rejects pushes when that is no longer possible.
 * `Machine` is a server with a simulated clock, disk and store.
 */

import assert from "node:assert/strict";
import { test } from "node:test";
import { getSortedLines, Machine } from "../../../fixtures/machine.ts";
import { unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { BASE62, randomText } from "../../storage/segment/testing/random-text.ts";
import { IngesterSource } from "./source.ts";

const MEMORY_BYTES = 256 << 10;
const LINE_BYTES = 4096;
const LINES_THAT_FIT = MEMORY_BYTES / LINE_BYTES;
const QUERY = '{app="x"}';
const SETTINGS = {
  chunkEncoding: "none",
  chunkBlockSize: 16 << 10,
  chunkTargetSize: 64 << 10,
} as const;

async function setUp({ diskBytes = 1 << 30, isStoreDown = true, settings = {} } = {}) {
  // The first two arguments are the limit overrides and the random seed.
  const machine = new Machine({}, 1, { ...SETTINGS, ...settings }, diskBytes);
  const gauges = new Map<string, number>();
  machine.memoryBytes = MEMORY_BYTES;
  machine.meter = { ...NOOP_METER, gauge: (name, value) => void gauges.set(name, value) };
  await machine.boot();
  if (isStoreDown) machine.objects.faults.add({ op: "put" });
  const random = new Random(1);
  const acknowledged: [second: number, line: string][] = [];

  /** Pushes one line per second, out of order, to three streams. */
  async function pushLines(count: number): Promise<void> {
    for (let index = 0; index < count; index++) {
      const entry: [number, string] = [random.int(0, 1000), randomText(random, BASE62, LINE_BYTES)];
      const push = machine.push({ app: "x", pod: `${index % 3}` }, [entry]);
      let isSettled = false;
      void Promise.allSettled([push]).then(() => (isSettled = true));
      while (!isSettled) await machine.clock.advance(1000);
      await push;
      acknowledged.push(entry);
    }
  }

  async function waitMinutes(minutes: number): Promise<void> {
    for (let seconds = 0; seconds < 60 * minutes; seconds += 5) await machine.clock.advance(5000);
  }

  async function assertAllLinesReturned(): Promise<void> {
    assert.deepEqual(await machine.lines(QUERY), getSortedLines(acknowledged));
  }

  const measure = () => machine.process.ingester.memory.holder.usedBytes;
  return { machine, gauges, pushLines, waitMinutes, assertAllLinesReturned, measure };
}

async function restart(machine: Machine, failure: "process" | "power"): Promise<void> {
  // With a new clock, the timers of the crashed ingester never fire again.
  machine.clock = new SimClock(machine.clock.now());
  await machine.crash(failure);
}

const LARGE_CHUNKS = { isStoreDown: false, settings: { chunkTargetSize: 1 << 20 } };

test("chunks that exceed the memory stay open, also after a power loss", async () => {
  const { machine, pushLines, assertAllLinesReturned, measure } = await setUp(LARGE_CHUNKS);
  await pushLines(5 * LINES_THAT_FIT);
  await restart(machine, "power");
  await pushLines(3);
  assert.ok(measure() < MEMORY_BYTES);
  const chunks = [...machine.process.ingester.lines.chunks.values()];
  assert.deepEqual(
    chunks.map(({ closed }) => closed),
    [false, false, false],
  );
  await assertAllLinesReturned();
  await machine.process.lifecycle.flusher.flush();
  await assertAllLinesReturned();
});

test("open chunks are flushed before they fill a small disk", async () => {
  const { pushLines, assertAllLinesReturned } = await setUp({
    ...LARGE_CHUNKS,
    diskBytes: 6 * MEMORY_BYTES,
  });
  await pushLines(8 * LINES_THAT_FIT);
  await assertAllLinesReturned();
});

test("open chunks are flushed early if they fit neither the memory nor the disk", async () => {
  const { machine, pushLines, assertAllLinesReturned, measure } = await setUp(LARGE_CHUNKS);
  machine.disk.faults.add({ op: "write", path: "parts/*" });
  await pushLines(3 * LINES_THAT_FIT);
  assert.ok(measure() < MEMORY_BYTES);
  await assertAllLinesReturned();
});

test("no chunk is closed for memory that a query holds", async () => {
  const { machine, pushLines } = await setUp();
  await pushLines(LINES_THAT_FIT / 4);
  const { budget, memory, lines } = machine.process.ingester;
  budget.holder("queries").createReservation().forceReserve(MEMORY_BYTES);
  memory.relieve();
  assert.deepEqual(
    Array.from(lines.chunks.values(), ({ closed }) => closed),
    [false, false, false],
  );
});

test("a query is charged for each chunk that it lists", async () => {
  const { machine, pushLines } = await setUp();
  const measureListing = async () => {
    const memory = unlimitedMemory();
    const select = { tenant: SINGLE_TENANT, matchers: [], from: 0n, through: 2n ** 62n, memory };
    await new IngesterSource(machine.process.ingester).streams(select);
    return memory.usedBytes;
  };
  await pushLines(3);
  const withThreeChunks = await measureListing();
  await pushLines(LINES_THAT_FIT);
  assert.ok((await measureListing()) > withThreeChunks);
});

test("pushes are slowed down while a working store keeps falling behind", async () => {
  const { machine, pushLines, waitMinutes, assertAllLinesReturned } = await setUp({
    isStoreDown: false,
  });
  const put = machine.objects.put.bind(machine.objects);
  let lastPut = Promise.resolve();
  machine.objects.put = async (...args) => {
    // The store is slow for large objects, and a claim is small.
    if (!args[0].startsWith("lokits/uploads/")) {
      lastPut = lastPut.then(() => machine.clock.sleep(18_000));
      await lastPut;
    }
    return await put(...args);
  };
  await pushLines(5 * 60);
  await assert.rejects(pushLines(10 * 60), /faster than the ingester stores them/);
  await assertAllLinesReturned();
  machine.objects.put = put;
  await waitMinutes(2);
  await pushLines(1);
  await assertAllLinesReturned();
});

test("waiting chunks leave memory, stay queryable, survive a power loss and are stored later", async () => {
  const { machine, gauges, pushLines, waitMinutes, assertAllLinesReturned, measure } =
    await setUp();
  await pushLines(6 * LINES_THAT_FIT);
  assert.ok(measure() < MEMORY_BYTES);
  assert.ok(gauges.get("lokits_ingester_store_outage_seconds")! > 60);
  await assertAllLinesReturned();

  await restart(machine, "power");
  assert.ok(measure() < MEMORY_BYTES);
  await assertAllLinesReturned();

  machine.objects.faults.clear();
  await waitMinutes(2);
  assert.equal(gauges.get("lokits_ingester_store_outage_seconds"), 0);
  assert.equal(gauges.get("lokits_ingester_spilled_bytes"), 0);
  await restart(machine, "power");
  await assertAllLinesReturned();
});

test("pushes are rejected when the disk is nearly full, until the store is back", async () => {
  const { machine, pushLines, waitMinutes, assertAllLinesReturned } = await setUp({
    diskBytes: 12 * MEMORY_BYTES,
  });
  await assert.rejects(pushLines(12 * LINES_THAT_FIT), /disk_full_threshold/);
  await assertAllLinesReturned();
  machine.objects.faults.clear();
  await waitMinutes(1);
  await pushLines(1);
  await assertAllLinesReturned();
});

test("pushes are rejected at the memory limit if parts cannot be written", async () => {
  const { machine, pushLines, assertAllLinesReturned } = await setUp();
  machine.disk.faults.add({ op: "write", path: "parts/*" });
  await assert.rejects(pushLines(2 * LINES_THAT_FIT), /memory limit/);
  await assertAllLinesReturned();
});

test("the gauge of the backlog is 0 as soon as a flush has ended", async () => {
  const { machine, gauges, pushLines, waitMinutes } = await setUp();
  await pushLines(2 * LINES_THAT_FIT);
  await waitMinutes(1);
  assert.ok(gauges.get("lokits_ingester_spilled_bytes")! > 0);
  machine.objects.faults.clear();
  await machine.process.lifecycle.flusher.flush();
  assert.equal(gauges.get("lokits_ingester_spilled_bytes"), 0);
});
