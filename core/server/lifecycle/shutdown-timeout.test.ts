/**
 * Tests how long a shutdown may take with a 10-second timeout and an object store that never
 * responds. That depends on whether the write-ahead log (WAL) holds all unflushed lines.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { SimClock } from "../../sim/clock.ts";
import { StoreCallTracker } from "../../storage/store/objects/shutdown-timeout.ts";
import { withShutdownTimeout } from "./shutdown-timeout.ts";

function setUp({ canRelyOnWal }: { canRelyOnWal: boolean }) {
  const clock = new SimClock();
  const calls = new StoreCallTracker({ clock, logger: NOOP_LOGGER });
  const hangUntilAborted = (_: string, { signal }: { signal?: AbortSignal } = {}) =>
    new Promise<never>((_, reject) =>
      signal?.addEventListener("abort", () => reject(signal.reason as Error)),
    );
  const store = calls.wrap({ get: hangUntilAborted } as unknown as ObjectStore);
  const options = { totalMs: 10_000, canRelyOnWal, calls, clock };
  /** Runs `work` as the shutdown. Returns "<elapsed ms> done" or "<elapsed ms> <error message>". */
  const stop = async (work: (waitMs: number) => Promise<unknown>) => {
    const ended = withShutdownTimeout(options, async (waitMs) => void (await work(waitMs))).then(
      () => `${clock.ticksMs()} done`,
      (error: Error) => `${clock.ticksMs()} ${error.message}`,
    );
    await clock.advance(60_000);
    return ended;
  };
  return { clock, store, stop };
}

const STORE_TIMEOUT_MESSAGE = "the store did not respond before the shutdown timeout";

test("in-flight requests may use the whole timeout except for the last two seconds", async () => {
  const { clock, stop } = setUp({ canRelyOnWal: true });
  assert.equal(await stop((waitMs) => clock.sleep(waitMs)), "8000 done");
});

test("shutdown waits three seconds for an unresponsive store if the WAL has all lines", async () => {
  const { store, stop } = setUp({ canRelyOnWal: true });
  assert.equal(await stop(() => store.get("a")), `3000 ${STORE_TIMEOUT_MESSAGE}`);
});

test("shutdown waits longer, and has no hard deadline, if lines would be lost", async () => {
  const { store, stop } = setUp({ canRelyOnWal: false });
  assert.equal(await stop(() => store.get("a")), `8000 ${STORE_TIMEOUT_MESSAGE}`);
  const slow = setUp({ canRelyOnWal: false });
  assert.equal(await slow.stop(() => slow.clock.sleep(30_000)), "30000 done");
});

test("a hanging shutdown fails at the deadline if no lines would be lost", async () => {
  const { stop } = setUp({ canRelyOnWal: true });
  assert.equal(
    await stop(() => new Promise(() => {})),
    "10000 it took longer than server.graceful_shutdown_timeout, 10s",
  );
});
