/** Tests that several compactors rewrite different days at once, and nothing else meanwhile. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../model/schema.ts";
import type { Codecs } from "../../ports/codecs.ts";
import { CODECS } from "../../server/roles/testing/padding-codecs.ts";
import { SimClock } from "../../sim/clock.ts";
import { MemberClock } from "../../sim/member-clock.ts";
import { Random } from "../../sim/random.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { Lease } from "./lease.ts";
import { Compactor } from "./service.ts";
import { CompactorTestEnv, DAY_0 } from "./testing/test-env.ts";

const MINUTE_MS = 60_000;
const DAYS = 4;
const STREAMS = 60;

/** Returns the minutes that packing takes, the chunks that each compactor packs, and those examined again. */
async function packDays(holders: readonly string[]) {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + 20 * DAY_MS });
  for (let day = 0; day < DAYS; day++) {
    const lines = [{ timeMs: DAY_0 + day * DAY_MS, line: "x".repeat(2000) }];
    const chunk = (_: unknown, pod: number) => ({ tenant: "t", labels: { pod: `${pod}` }, lines });
    await env.storeChunks(Array.from({ length: STREAMS }, chunk));
  }
  const packed = holders.map(() => 0);
  let examined = 0;
  const compactors = holders.map((holder, index) => {
    const codecs: Codecs = {
      ...CODECS,
      compress: async (_, bytes, options) => {
        if (!options?.hard) examined++;
        else if (bytes.length > 2000) packed[index]!++;
        else return bytes;
        if (options?.hard) await env.clock.sleep(MINUTE_MS);
        // Only the run of letters is compressed.
        return Buffer.from(
          Buffer.from(bytes)
            .toString("latin1")
            .replace(/x{2000}/, "<x>"),
          "latin1",
        );
      },
      decompress: (_, bytes) =>
        Buffer.from(
          Buffer.from(bytes).toString("latin1").replace("<x>", "x".repeat(2000)),
          "latin1",
        ),
    };
    return new Compactor({
      ...env.passOptions({}, { random: new Random(index) }),
      sweepSettings: { delayMs: DAY_MS, workers: 1 },
      recompression: { afterMs: DAY_MS, codecs },
      holder,
      compactionIntervalMs: 10 * MINUTE_MS,
      retentionIntervalMs: 0,
    });
  });
  for (const compactor of compactors) compactor.start();
  let minutes = 0;
  for (; packed.reduce((a, b) => a + b) < DAYS * STREAMS && minutes < 600; minutes++)
    await env.clock.advance(MINUTE_MS);
  await env.clock.advance(30 * MINUTE_MS);
  await Promise.all(compactors.map((compactor) => compactor.stop()));
  assert.equal((await env.indexedChunks()).length, DAYS * STREAMS);
  assert.deepEqual(await env.leakedChunks(), []);
  return { minutes, packed, examined };
}

test("two compactors split a backlog of days, and no chunk is packed or examined twice", async () => {
  const alone = await packDays(["a"]);
  const { minutes, packed, examined } = await packDays(["a", "b"]);
  assert.deepEqual([packed[0]! + packed[1]!, examined], [DAYS * STREAMS, 0]);
  assert.ok(Math.min(...packed) > (DAYS * STREAMS) / 4, `${packed}`);
  assert.ok(minutes < 0.7 * alone.minutes, `${minutes} and ${alone.minutes} minutes`);
});

/** "a" shares its work until `endWork` is called, and "b" has the part of table 1. */
async function setUp(signal?: AbortSignal) {
  const [store, clock] = [new MemoryObjectStore(), new SimClock()];
  const deps = (holder: string) => ({ store, clock, holder });
  const holderClock = new MemberClock(clock);
  const whole = (await Lease.acquire({ ...deps("a"), clock: holderClock, signal })) as Lease;
  assert.equal(await Lease.acquirePart(deps("b"), 1, 1), undefined);
  const work = new AbortController();
  const state = { hasEnded: false };
  const shared = whole
    .share(1, () => clock.sleep(DAY_MS, work.signal))
    .catch(() => {})
    .then(() => whole.release())
    .then(() => Object.assign(state, { hasEnded: true }));
  await clock.advance(1000);
  const part = (await Lease.acquirePart(deps("b"), 1, 1))!;
  return { clock, holderClock, deps, part, state, shared, endWork: () => work.abort() };
}

test("a part has one holder, and the pass waits for it", async () => {
  const { clock, deps, part, state, endWork } = await setUp();
  assert.equal(await Lease.acquirePart(deps("c"), 1, 1), undefined);
  assert.equal(await Lease.acquirePart(deps("c"), 2, 0), undefined);
  await (await Lease.acquirePart(deps("c"), 2, 1))!.release();
  endWork();
  await clock.advance(30 * MINUTE_MS);
  part.check();
  assert.equal(state.hasEnded, false);
  assert.equal(await Lease.acquirePart(deps("c"), 0, 1), undefined);
  await part.release();
  await clock.advance(5000);
  assert.equal(state.hasEnded, true);
  assert.ok((await Lease.acquire(deps("c"))) instanceof Lease);
});

for (const event of ["is killed", "stops"]) {
  test(`if the holder ${event}, a part is lost before another compactor takes over`, async () => {
    const stop = new AbortController();
    const { clock, holderClock, deps, part, endWork } = await setUp(stop.signal);
    await clock.advance(20_000);
    if (event === "stops") stop.abort();
    else holderClock.terminate();
    endWork();
    do await clock.advance(1000);
    while (!((await Lease.acquire(deps("c"))) instanceof Lease));
    for (let minute = 0; minute < 3; minute++) {
      assert.throws(() => part.check(), /lease lost/);
      await clock.advance(MINUTE_MS);
    }
  });
}
