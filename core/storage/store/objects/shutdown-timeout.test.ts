/**
 * Tests that object store calls are aborted during shutdown if they stall or exceed the total
 * timeout.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../../model/errors.ts";
import { NOOP_LOGGER } from "../../../ports/logger.ts";
import { objectStoreContract } from "../../../ports/object-store.contract.ts";
import type { CallOptions } from "../../../ports/object-store.ts";
import { SimClock } from "../../../sim/clock.ts";
import { MemoryObjectStore } from "../../../sim/store.ts";
import { StoreCallTracker } from "./shutdown-timeout.ts";

objectStoreContract("tracked for shutdown", async () =>
  new StoreCallTracker({ clock: new SimClock(), logger: NOOP_LOGGER }).wrap(
    new MemoryObjectStore(),
  ),
);

const TIMEOUTS = { stallTimeoutMs: 3000, totalMs: 20_000 };

/** Creates a store whose abortable `get` takes as many seconds as its key says. */
function setUp() {
  const clock = new SimClock();
  const logs: string[] = [];
  const calls = new StoreCallTracker({
    clock,
    logger: { log: (level, _, fields) => logs.push(`${level} ${JSON.stringify(fields)}`) },
  });
  const memory = new MemoryObjectStore();
  const store = calls.wrap(
    Object.assign(memory, {
      get: async (key: string, { signal }: CallOptions = {}) => {
        await clock.sleep(1000 * Number(key), signal);
        signal?.throwIfAborted();
        return new Uint8Array();
      },
    }),
  );
  const done = new AbortController();
  return { clock, logs, calls, store, done };
}

test("stalled calls are aborted together, and later calls fail immediately", async () => {
  const { clock, logs, calls, store, done } = setUp();
  const early = assert.rejects(store.get("1000"), Unavailable);
  await clock.advance(60_000);
  const enforcement = calls.enforceTimeouts(TIMEOUTS, done.signal);
  const late = assert.rejects(store.get("2000", { signal: done.signal }), Unavailable);
  await clock.advance(2999);
  assert.deepEqual(logs, []);
  await clock.advance(1);
  await Promise.all([early, late, enforcement]);
  assert.deepEqual(logs, ['warn {"calls":2,"after_ms":3000}']);
  await assert.rejects(store.put("a", new Uint8Array()), Unavailable);
});

test("calls to a responsive store continue until the total timeout", async () => {
  const { clock, logs, calls, store, done } = setUp();
  void calls.enforceTimeouts(TIMEOUTS, done.signal);
  // Idle time does not count as a stall.
  await clock.advance(5000);
  const responses = Array.from({ length: 30 }, (_, second) => store.get(`${second + 1}`));
  const results = Promise.allSettled(responses);
  await clock.advance(30_000);
  const finishedCalls = (await results).filter(({ status }) => status === "fulfilled").length;
  // The calls began 5 seconds into the 20-second limit, so those of up to 15 seconds finished.
  assert.equal(finishedCalls, 15);
  assert.deepEqual(logs, ['warn {"calls":15,"after_ms":20000}']);
});

test("a shutdown that finishes in time aborts nothing", async () => {
  const { clock, logs, calls, store, done } = setUp();
  const watching = calls.enforceTimeouts(TIMEOUTS, done.signal);
  await clock.advance(1000);
  done.abort();
  await watching;
  await clock.advance(60_000);
  assert.equal(await store.put("a", new Uint8Array()), true);
  assert.deepEqual(logs, []);
});
