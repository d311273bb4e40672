/** The whole of a stop against its time, with a store that never answers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SILENT } from "../../ports/journal.ts";
import type { ObjectStore } from "../../ports/object-store.ts";
import { SimClock } from "../../sim/clock.ts";
import { StoreCalls } from "../../storage/store/objects/calls.ts";
import { withinTime } from "./stop-time.ts";

function given(isKept: boolean) {
  const clock = new SimClock();
  const calls = new StoreCalls({ clock, journal: SILENT });
  const hangs = (_: string, { signal }: { signal?: AbortSignal } = {}) =>
    new Promise<never>((_, reject) =>
      signal?.addEventListener("abort", () => reject(signal.reason as Error)),
    );
  const store = calls.through({ get: hangs } as unknown as ObjectStore);
  const time = { totalMs: 10_000, isKept, calls, clock };
  /** When the stop was over, and how. */
  const stop = async (work: (waitMs: number) => Promise<unknown>) => {
    const ended = withinTime(time, async (waitMs) => void (await work(waitMs))).then(
      () => `${clock.ticksMs()} done`,
      (error: Error) => `${clock.ticksMs()} ${error.message}`,
    );
    await clock.advance(60_000);
    return ended;
  };
  return { clock, store, stop };
}

const SILENCE = "the store did not answer before this process had to stop";

test("requests may take all but the last two seconds", async () => {
  const { clock, stop } = given(true);
  assert.equal(await stop((waitMs) => clock.sleep(waitMs)), "8000 done");
});

test("a silent store is waited for three seconds where the log of writes has everything", async () => {
  const { store, stop } = given(true);
  assert.equal(await stop(() => store.get("a")), `3000 ${SILENCE}`);
});

test("it is waited for longer where lines would be lost, and a stop that goes on is not cut off", async () => {
  const { store, stop } = given(false);
  assert.equal(await stop(() => store.get("a")), `8000 ${SILENCE}`);
  const slow = given(false);
  assert.equal(await slow.stop(() => slow.clock.sleep(30_000)), "30000 done");
});

test("whatever hangs, the time is over at its end where nothing would be lost", async () => {
  const { stop } = given(true);
  assert.equal(
    await stop(() => new Promise(() => {})),
    "10000 it took longer than server.graceful_shutdown_timeout, 10s",
  );
});
