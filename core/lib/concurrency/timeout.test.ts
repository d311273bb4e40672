/** Tests `withTimeout` and `waitAtMost` on a simulated clock. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../sim/clock.ts";
import { waitAtMost, withTimeout } from "./timeout.ts";

const NEVER = new Promise<never>(() => {});

test("work that finishes in time returns its result or error, and leaves no timer", async () => {
  const clock = new SimClock();
  const timeout = { clock, ms: 1000 };
  assert.equal(await waitAtMost(timeout, Promise.resolve(1)), 1);
  assert.equal(await withTimeout(timeout, async () => undefined), undefined);
  assert.equal((await withTimeout(timeout, async (signal) => signal)).aborted, false);
  await assert.rejects(
    withTimeout(timeout, () => Promise.reject(new Error("failed"))),
    /failed/,
  );
  assert.equal(clock.sleepers, 0);
});

test("on timeout, withTimeout() aborts and rejects while waitAtMost() resolves", async () => {
  const clock = new SimClock();
  let inner: AbortSignal | undefined;
  const working = withTimeout({ clock, ms: 1000 }, (signal) => {
    inner = signal;
    return NEVER;
  });
  const rejected = assert.rejects(working, /within 1s/);
  const waiting = waitAtMost({ clock, ms: 1000 }, NEVER);
  await clock.advance(999);
  assert.equal(inner?.aborted, false);
  await clock.advance(1);
  assert.equal(inner?.aborted, true);
  await rejected;
  assert.equal(await waiting, undefined);
});

test("aborting the caller's signal ends the wait, even if it was aborted beforehand", async () => {
  const outer = new AbortController();
  const timeout = { clock: new SimClock(), ms: Infinity, signal: outer.signal };
  const working = withTimeout(timeout, () => NEVER);
  outer.abort(new Error("cancelled"));
  await assert.rejects(working, /cancelled/);
  await assert.rejects(
    withTimeout(timeout, () => assert.fail("started")),
    /cancelled/,
  );
  assert.equal(await waitAtMost(timeout, NEVER), undefined);
});
