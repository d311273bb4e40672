/** Tests how queries wait, restart or fail when they compete for the shared memory pool. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryBudget, type MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { assignOwner } from "../../../lib/concurrency/scheduler.ts";
import { LimitExceeded } from "../../../model/errors.ts";
import { NOOP_METER } from "../../../ports/meter.ts";
import { SimClock } from "../../../sim/clock.ts";
import { QueryMemory } from "./query-memory.ts";

const MB = 1 << 20;
const neverAborted = new AbortController().signal;

/**
 * Creates a pool of 64 MB. `used` and `limit` describe the memory of the whole process.
 */
function setUp({ used = 0, limit = 256 * MB, maxRunning = Infinity } = {}) {
  const clock = new SimClock(0n);
  const budget = new MemoryBudget(64 * MB);
  const pool = budget.holder("queries");
  let collectionCount = 0;
  const process = { limit, used: () => used, collect: () => void collectionCount++ };
  const memory = new QueryMemory({
    pool,
    process,
    clock,
    meter: NOOP_METER,
    waitMs: 1000,
    maxRunning,
  });
  return { clock, budget, pool, memory, collectionCount: () => collectionCount };
}

/** Returns a query that reserves `sizeMb` megabytes, one per millisecond. */
function createGrowingQuery(clock: SimClock, sizeMb: number) {
  return async (reservation: MemoryReservation) => {
    for (let reservedMb = 0; reservedMb < sizeMb; reservedMb++) {
      reservation.reserve(MB);
      await clock.sleep(1);
    }
    return sizeMb;
  };
}

test("queries that together exceed the pool all complete in turn", async () => {
  const { clock, pool, memory } = setUp();
  const sizesMb = [40, 40, 40, 1];
  const results = Promise.all(
    sizesMb.map((sizeMb) => memory.run(createGrowingQuery(clock, sizeMb), neverAborted)),
  );
  for (let ms = 0; ms < 900; ms++) await clock.advance(1);
  assert.deepEqual(await results, sizesMb);
  assert.equal(pool.usedBytes, 0);
});

test("queries beyond the running limit wait for their turn, until a thousand are waiting", async () => {
  const { clock, memory } = setUp({ maxRunning: 1 });
  let started = 0;
  const runQuickQuery = () => memory.run(async () => started++, neverAborted);
  const slow = memory.run(() => clock.sleep(5000), neverAborted);
  const queued = Array.from({ length: 1000 }, runQuickQuery);
  await assert.rejects(runQuickQuery(), { status: 429 });
  assert.equal(started, 0);
  await clock.advance(5000);
  await Promise.all([slow, ...queued]);
  assert.equal(started, 1000);
});

test("a query larger than the pool is rejected with advice", async () => {
  const { clock, pool, memory, collectionCount } = setUp();
  const rejection = assert.rejects(
    memory.run(createGrowingQuery(clock, 70), neverAborted),
    (error) => {
      assert.ok(error instanceof LimitExceeded);
      assert.equal(error.status, 400);
      assert.match(error.message, /^the query holds too much in memory: \d+ bytes.* shorter time/);
      return true;
    },
  );
  for (let ms = 0; ms < 100; ms++) await clock.advance(1);
  await rejection;
  assert.equal(pool.usedBytes, 0);
  assert.ok(collectionCount() > 0);
});

test("a query that waits too long for memory gets a 429 with a retry delay", async () => {
  const { clock, pool, memory } = setUp();
  pool.createReservation("ordinary").reserve(50 * MB);
  const rejection = assert.rejects(
    memory.run(createGrowingQuery(clock, 40), neverAborted),
    (error) => {
      assert.ok(error instanceof LimitExceeded);
      assert.equal(error.status, 429);
      assert.match(error.message, /^too many outstanding requests: .*memory_wait.* memory limit$/);
      assert.ok(error.retryAfter! > 0);
      return true;
    },
  );
  // Advance past the maximum wait of 1000 ms.
  for (let ms = 0; ms < 1100; ms += 10) await clock.advance(10);
  await rejection;
});

test("a query waits for the memory of background work instead of being called too large", async () => {
  const { clock, budget, memory } = setUp();
  const runQuery = (sizeMb: number) => memory.run(createGrowingQuery(clock, sizeMb), neverAborted);
  const build = await budget.holder("segment_builds").reserveForBackground(30 * MB, clock);
  const rejection = assert.rejects(runQuery(40), { status: 429 });
  for (let ms = 0; ms < 1100; ms++) await clock.advance(1);
  await rejection;

  const result = runQuery(40);
  const tooLarge = assert.rejects(runQuery(70), { status: 400 });
  for (let ms = 0; ms < 200; ms++) await clock.advance(1);
  build.close();
  for (let ms = 0; ms < 200; ms++) await clock.advance(1);
  assert.equal(await result, 40);
  await tooLarge;
});

test("a backlog of segment builds pauses for a query that waits for memory", async () => {
  const { clock, budget, memory } = setUp();
  let finishedBuilds = 0;
  async function runBuilds() {
    for (; finishedBuilds < 10; finishedBuilds++) {
      const build = await budget.holder("segment_builds").reserveForBackground(50 * MB, clock);
      await clock.sleep(200);
      build.close();
    }
  }
  const builds = runBuilds();
  const result = memory.run(createGrowingQuery(clock, 40), neverAborted).catch(String);
  for (let ms = 0; ms < 2400; ms += 2) await clock.advance(2);
  assert.equal(await result, 40);
  assert.equal(finishedBuilds, 10);
  await builds;
});

test("aborting a waiting query rejects it immediately", async () => {
  const { clock, pool, memory } = setUp();
  pool.createReservation("ordinary").reserve(50 * MB);
  const controller = new AbortController();
  const rejection = assert.rejects(
    memory.run(createGrowingQuery(clock, 40), controller.signal),
    /gone/,
  );
  for (let ms = 0; ms < 100; ms++) await clock.advance(1);
  controller.abort(new Error("gone"));
  await clock.advance(30);
  await rejection;
});

test("a small query is retried when competing queries have since released their memory", async () => {
  const { pool, memory } = setUp();
  const other = pool.createReservation("ordinary");
  other.reserve(50 * MB);
  // The first attempt fails, because 50 + 20 MB exceed the pool. It then releases the competitor's
  // memory.
  const work = async (reservation: MemoryReservation) => {
    try {
      reservation.reserve(20 * MB);
      return "answer";
    } finally {
      other.close();
    }
  };
  assert.equal(await memory.run(work, neverAborted), "answer");
});

test("garbage is collected only after a relatively large query or when memory is nearly full", async () => {
  const collections = async (process: { used: number; limit: number }) => {
    const { memory, collectionCount } = setUp(process);
    await memory.run(async (reservation) => reservation.reserve(40 * MB), neverAborted);
    return collectionCount();
  };
  // The query's 40 MB are over a sixth of the used memory only in the first case. In the last, the
  // process is over three quarters full.
  assert.equal(await collections({ used: 150 * MB, limit: 8000 * MB }), 1);
  assert.equal(await collections({ used: 1000 * MB, limit: 8000 * MB }), 0);
  assert.equal(await collections({ used: 1000 * MB, limit: 1200 * MB }), 1);
});

const signalOf = (tenant: string, tags?: string) =>
  assignOwner(new AbortController().signal, [tenant], tags);

test("another tenant, rules and pushed-down parts start at once beside 100 queries of one tenant", async () => {
  const { clock, budget, memory } = setUp({ maxRunning: 4 });
  const heavy = Array.from({ length: 100 }, () =>
    memory.run(() => clock.sleep(1000), signalOf("big")),
  );
  const now = async () => clock.ticksMs();
  const startsMs = [
    memory.run(now, signalOf("small")),
    memory.run(now, signalOf("big", "source=ruler")),
    memory.runPart(now, signalOf("big")),
  ];
  await clock.advance(30_000);
  await Promise.all(heavy);
  assert.deepEqual(await Promise.all(startsMs), [0, 0, 0]);
  assert.deepEqual(budget.heldByTasks(), {});
});

test("a tenant that has filled the queue does not get another tenant rejected", async () => {
  const { clock, memory } = setUp({ maxRunning: 1 });
  const slow = memory.run(() => clock.sleep(1000), signalOf("big"));
  const run = (tenant: string) => memory.run(async () => tenant, signalOf(tenant));
  const queued = Array.from({ length: 1000 }, () => run("big"));
  await assert.rejects(run("big"), { status: 429 });
  assert.equal(await run("small"), "small");
  await clock.advance(1000);
  await Promise.all([slow, ...queued]);
});

for (const [heavyMb, ownMb, withinMs] of [
  [1, 1, 1],
  [40, 1, 1],
  [1, 30, 250],
  [40, 30, 250],
] as const) {
  test(`a query of ${ownMb} MB ends within ${withinMs} ms while another tenant keeps sending 80 of ${heavyMb} MB`, async () => {
    const { clock, budget, memory } = setUp();
    const hold = (sizeMb: number, ms: number) => async (reservation: MemoryReservation) => {
      reservation.reserve(sizeMb * MB);
      await clock.sleep(ms);
      return clock.ticksMs();
    };
    let isOver = false;
    const clients = Array.from({ length: 80 }, async (_, client) => {
      await clock.sleep(client);
      while (!isOver) await memory.run(hold(heavyMb, 100), signalOf("big")).catch(String);
    });
    await clock.advance(90);
    const endMs = memory.run(hold(ownMb, 1), signalOf("small")).catch(() => Infinity);
    await clock.advance(withinMs);
    isOver = true;
    // The 80 waiting queries may have to run one at a time.
    await clock.advance(80 * 100 + 2000);
    await Promise.all(clients);
    assert.ok((await endMs) <= 90 + withinMs, `ended at ${await endMs} ms`);
    assert.deepEqual(budget.heldByTasks(), {});
  });
}

test("a short lookup needs neither a slot nor free memory, but a long one waits for memory", async () => {
  const { clock, pool, memory } = setUp({ maxRunning: 1 });
  void memory.run(() => clock.sleep(500), neverAborted);
  const responses = pool.createReservation();
  responses.reserve(64 * MB);
  void clock.sleep(100).then(() => responses.close());
  const endsMs = [1000, MB].map((bytes) =>
    memory.runLookup(async (reservation) => {
      reservation.reserve(bytes);
      return clock.ticksMs();
    }, neverAborted),
  );
  await clock.advance(500);
  assert.deepEqual(await Promise.all(endsMs), [0, 100]);
});

test("queries take turns in the little memory that a full ingester leaves", async () => {
  const { clock, budget, memory } = setUp();
  budget
    .holder("chunks")
    .createReservation()
    .reserve(54 * MB);
  const sizesMb = [6, 6, 6, 6];
  const results = Promise.all(
    sizesMb.map((sizeMb) =>
      memory.run(createGrowingQuery(clock, sizeMb), neverAborted).catch(String),
    ),
  );
  await clock.advance(2000);
  assert.deepEqual(await results, sizesMb);
});

test("a query that fits alone is not called too large because its competitor has just ended", async () => {
  const { pool, memory } = setUp();
  const other = pool.createReservation("ordinary");
  other.reserve(30 * MB);
  const work = (reservation: MemoryReservation) =>
    other.use(async () => reservation.reserve(40 * MB));
  await assert.doesNotReject(memory.run(work, neverAborted));
});

test("the panels of a dashboard wait for as long as those before them keep finishing", async () => {
  const { clock, memory } = setUp();
  const panel = async (reservation: MemoryReservation) => {
    reservation.reserve(40 * MB);
    await clock.sleep(600);
  };
  const results = Promise.allSettled(
    Array.from({ length: 6 }, () => memory.run(panel, neverAborted)),
  );
  for (let ms = 0; ms < 4000; ms += 20) await clock.advance(20);
  assert.deepEqual(
    (await results).filter(({ status }) => status === "rejected"),
    [],
  );
});

for (const isWorking of [true, false]) {
  const outcome = isWorking ? "wait for a slow one that works" : "get 429 behind one that hangs";
  test(`the panels of a dashboard ${outcome}`, async () => {
    const { clock, memory } = setUp();
    const panel = async (reservation: MemoryReservation) => {
      reservation.reserve(40 * MB);
      // It takes three times as long as others wait for a queue that stands still.
      for (let step = 0; step < 10; step++) {
        await clock.sleep(300);
        if (isWorking) reservation.reserve(1000);
      }
    };
    const results = Promise.allSettled([1, 2, 3].map(() => memory.run(panel, neverAborted)));
    for (let ms = 0; ms < 10_000; ms += 25) await clock.advance(25);
    const statuses = (await results).map((result) =>
      "reason" in result ? result.reason.status : 200,
    );
    assert.deepEqual(statuses, isWorking ? [200, 200, 200] : [200, 429, 429]);
  });
}
