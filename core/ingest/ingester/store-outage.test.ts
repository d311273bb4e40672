/**
 * Tests that an ingester with little memory loses no lines while its object store is down: it moves
 * (spills) waiting chunks to its disk, and rejects pushes when that is no longer possible.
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
      const entry: [number, string] = [
        random.int(0, 1000),
        `${acknowledged.length}`.padEnd(LINE_BYTES, "."),
      ];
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

  const measure = () => machine.process.ingester.memory.measure();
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
  // This takes longer than the period of checkpoints.
  await pushLines(5 * LINES_THAT_FIT);
  assert.ok((await machine.disk.list("")).includes("checkpoint.000000"));
  await restart(machine, "power");
  await pushLines(3);
  assert.ok(measure().dataBytes < MEMORY_BYTES);
  const chunks = [...machine.process.ingester.instances().chunks()];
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
  machine.disk.faults.add({ op: "write", path: "spill/*" });
  await pushLines(3 * LINES_THAT_FIT);
  assert.ok(measure().dataBytes < MEMORY_BYTES);
  assert.equal(measure().spilledBytes, 0);
  await assertAllLinesReturned();
});

test("no chunk is closed for memory that a query holds", async () => {
  const { machine, pushLines, measure } = await setUp();
  await pushLines(LINES_THAT_FIT / 4);
  const { budget, memory } = machine.process.ingester;
  const { openBytes } = measure();
  budget.holder("queries").createReservation().forceReserve(MEMORY_BYTES);
  await memory.relieve();
  assert.equal(measure().openBytes, openBytes);
});

test("a query is charged for each block in memory that it lists", async () => {
  const { machine, pushLines } = await setUp();
  const measureListing = async () => {
    const memory = unlimitedMemory();
    const select = { tenant: SINGLE_TENANT, matchers: [], from: 0n, through: 2n ** 62n, memory };
    await new IngesterSource(machine.process.ingester).streams(select);
    return memory.usedBytes;
  };
  await pushLines(3);
  const withThreeBlocks = await measureListing();
  await pushLines(12);
  assert.ok((await measureListing()) > withThreeBlocks);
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
  assert.ok(measure().dataBytes < MEMORY_BYTES);
  assert.ok(gauges.get("lokits_ingester_store_outage_seconds")! > 60);
  await assertAllLinesReturned();

  await restart(machine, "power");
  assert.ok(measure().dataBytes < MEMORY_BYTES);
  await assertAllLinesReturned();

  machine.objects.faults.clear();
  // This covers the next flush and the five minutes for which unused spill files are kept.
  await waitMinutes(7);
  assert.equal(gauges.get("lokits_ingester_store_outage_seconds"), 0);
  assert.deepEqual(await machine.disk.list("spill"), []);
  await restart(machine, "power");
  assert.equal(measure().spilledBytes, 0);
  await assertAllLinesReturned();
});

test("a checkpoint includes a small backlog of spilled chunks", async () => {
  const { machine, pushLines, waitMinutes, assertAllLinesReturned, measure } = await setUp();
  await pushLines(LINES_THAT_FIT / 2);
  // A ceiling of 0 spills every chunk.
  await machine.process.ingester.memory.relieve(0);
  assert.equal(measure().dataBytes, 0);
  // Checkpoints are written every five minutes.
  await waitMinutes(5);
  assert.ok((await machine.disk.list("")).includes("checkpoint.000000"));
  await restart(machine, "process");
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

test("pushes are rejected at the memory limit if chunks cannot be spilled", async () => {
  const { machine, pushLines, assertAllLinesReturned } = await setUp();
  machine.disk.faults.add({ op: "write", path: "spill/*" });
  await assert.rejects(pushLines(2 * LINES_THAT_FIT), /memory limit/);
  await assertAllLinesReturned();
});

test("a damaged spill file fails queries and flushes, and a restart repairs it", async () => {
  const { machine, pushLines, assertAllLinesReturned } = await setUp();
  await pushLines(2 * LINES_THAT_FIT);
  await machine.disk.remove("spill/0.tmp");
  await (await machine.disk.append("spill/0.tmp")).write(new Uint8Array(MEMORY_BYTES));
  machine.objects.faults.clear();
  await assert.rejects(machine.lines(QUERY), /is damaged/);
  await assert.rejects(machine.process.lifecycle.flusher.flush(), /is damaged/);
  await restart(machine, "process");
  await assertAllLinesReturned();
});
