/**
 * Tests the lease that keeps two compactors off the same bucket. Each acquisition or renewal writes
 * a numbered object, called a term.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { Unavailable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import type { Logger } from "../../ports/logger.ts";
import { SimClock, settle } from "../../sim/clock.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { LEASE_PREFIX } from "./keys.ts";
import { Lease } from "./lease.ts";
import { TERM_MS } from "./lease-terms.ts";
import { runPass } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

async function tryAcquire(deps: { store: MemoryObjectStore; clock: SimClock }, holder: string) {
  const lease = await Lease.acquire({ ...deps, holder });
  return lease instanceof Lease ? lease : undefined;
}

function setUp() {
  return { store: new MemoryObjectStore(), clock: new SimClock() };
}

test("one of two contenders acquires the lease, and it is available again after release", async () => {
  const deps = setUp();
  const [a, b] = await Promise.all([
    Lease.acquire({ ...deps, holder: "a" }),
    Lease.acquire({ ...deps, holder: "b" }),
  ]);
  const [lease, other] = a instanceof Lease ? [a, b] : [b, a];
  assert.ok(lease instanceof Lease && !(other instanceof Lease));
  assert.equal(other.holder, lease === a ? "a" : "b");
  lease.check();
  await lease.release();
  const next = await tryAcquire(deps, "c");
  next!.check();
  await next!.release();
});

test("the holder keeps renewing the lease and deletes old terms", async () => {
  const deps = setUp();
  const lease = (await tryAcquire(deps, "a"))!;
  for (let minute = 0; minute < 30; minute++) {
    await deps.clock.advance(60_000);
    lease.check();
    assert.equal(await tryAcquire(deps, "b"), undefined);
  }
  let terms = 0;
  for await (const _ of deps.store.list(LEASE_PREFIX)) terms++;
  // The current term and the eight before it are kept.
  assert.ok(terms <= 10, `${terms} terms`);
  await lease.release();
});

test("an expired lease is taken over, and the old holder's writes are rejected", async () => {
  const { store, clock } = setUp();
  // A separate, frozen clock simulates a paused process.
  const frozenClock = new SimClock(clock.now());
  const old = (await tryAcquire({ store, clock: frozenClock }, "old"))!;
  const guarded = old.guard(store);
  await clock.advance(TERM_MS - 1000);
  assert.equal(await tryAcquire({ store, clock }, "new"), undefined);
  // This passes the end of the term and the 5 seconds allowed for clock skew.
  await clock.advance(7000);
  const lease = (await tryAcquire({ store, clock }, "new"))!;
  // The process resumes and tries to renew, but the next term is taken.
  await frozenClock.advance(16_000);
  await settle();
  await assert.rejects(guarded.put("a", new Uint8Array()), {
    name: "Unavailable",
    message: /lease lost/,
  });
  await assert.rejects(guarded.delete("a"), Unavailable);
  lease.check();
  await old.release();
  lease.check();
  await lease.release();
});

test("a holder that does not reach the store stops before its term ends", async () => {
  const { store, clock } = setUp();
  const lease = (await tryAcquire({ store, clock }, "a"))!;
  store.faults.add({ op: "*", path: `${LEASE_PREFIX}*` });
  await clock.advance(TERM_MS - 1);
  lease.check();
  await clock.advance(2);
  assert.throws(() => lease.check(), /lease lost: term 1 has ended/);
  await lease.release();
});

test("only one of several concurrent compactors runs, and no lines are lost", async () => {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 20 * DAY_MS }).setLimits("t", {
    retentionPeriodMs: DAY_MS,
  });
  for (let day = 5; day < 20; day++) {
    await env.storeChunks([
      {
        tenant: "t",
        labels: { app: "x" },
        lines: [{ timeMs: DAY_0 + day * DAY_MS + HOUR_MS, line: `${day}` }],
      },
      {
        tenant: "u",
        labels: { app: "x" },
        lines: [{ timeMs: DAY_0 + day * DAY_MS + HOUR_MS, line: `${day}` }],
      },
    ]);
  }
  const compactor = async (holder: string): Promise<boolean> => {
    const { objects: store, clock } = env;
    const lease = await Lease.acquire({ store, clock, holder });
    if (!(lease instanceof Lease)) return false;
    const guarded = lease.guard(store);
    const report = await runPass(env.passOptions({}, { store: guarded }));
    assert.deepEqual(report.compaction.failures, []);
    await lease.release();
    return true;
  };
  const worked = await Promise.all(["a", "b", "c"].map(compactor));
  assert.deepEqual(worked.filter(Boolean).length, 1);
  assert.deepEqual(
    (await env.indexedLines()).filter((line) => line.startsWith("t ")),
    [`t {app="x"} ${DAY_0 + 19 * DAY_MS + HOUR_MS} 19`],
  );
  assert.equal((await env.indexedLines()).filter((line) => line.startsWith("u ")).length, 15);
  assert.equal(await compactor("b"), true);
});

test("an unreadable term counts as held until a timeout, then is taken over with a warning", async () => {
  for (const [text, reason] of [
    ["", /0 characters of invalid JSON/],
    ["\0\0", /invalid JSON/],
    [
      '{"version":2,"owner":"x","until":99999999999999}',
      /unsupported format version 2, this release supports 1/,
    ],
    ['{"holder":"a","atMs":1700000000000,"endMs":9700000060000}', /it lasts from/],
    ['{"holder":"a","atMs":null,"endMs":1}', /atMs is null/],
  ] as const) {
    const clock = new SimClock();
    const store = new MemoryObjectStore({ nowMs: () => clock.nowMs() });
    const logs: string[] = [];
    const logger: Logger = {
      log: (level, message, fields) => void logs.push(`${level} ${message} ${fields?.["err"]}`),
    };
    const deps = { store, clock, logger, holder: "b", unreadableTermMs: 5 * 60_000 };
    await store.put(`${LEASE_PREFIX}000000000041`, utf8(text));
    await clock.advance(5 * 60_000 - 1);
    const held = await Lease.acquire(deps);
    assert.ok(!(held instanceof Lease));
    assert.match(held.holder, reason);
    assert.deepEqual(logs, []);
    await clock.advance(1);
    const lease = await Lease.acquire(deps);
    assert.ok(lease instanceof Lease);
    assert.equal(logs.length, 1);
    assert.match(logs[0]!, /^warn took over a lease that cannot be read/);
    await lease.release();
    assert.equal(new TextDecoder().decode(await store.get(`${LEASE_PREFIX}000000000041`)), text);
  }
});

test("endReservation() frees a released lease that is reserved for the caller, and does not affect another holder", async () => {
  const deps = { ...setUp(), reservationMs: HOUR_MS };
  const lease = await Lease.acquire({ ...deps, holder: "a" });
  assert.ok(lease instanceof Lease);
  await lease.release();
  assert.equal(await tryAcquire(deps, "b"), undefined);
  await Lease.endReservation({ ...deps, holder: "b" });
  assert.equal(await tryAcquire(deps, "b"), undefined);
  await Lease.endReservation({ ...deps, holder: "a" });
  const next = (await tryAcquire(deps, "b"))!;
  await Lease.endReservation({ ...deps, holder: "a" });
  next.check();
  await next.release();
});
