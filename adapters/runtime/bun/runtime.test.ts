/** Tests the runtime's clock and random source. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { test } from "node:test";
import { systemClock } from "./clock.ts";
import { systemRandom } from "./random.ts";

test("systemClock.now() strictly increases and stays close to the wall clock", () => {
  let before = 0n;
  for (let turn = 0; turn < 1000; turn++) {
    const now = systemClock.now();
    assert.ok(now > before);
    before = now;
  }
  assert.ok(Math.abs(Number(before / 1_000_000n) - systemClock.nowMs()) < 1000);
});

test("systemClock.sleep() ends early on abort, and at once when aborted before", async () => {
  const controller = new AbortController();
  // The delay exceeds the maximum of setTimeout, which is 2^31 - 1 ms.
  const sleeping = systemClock.sleep(3_000_000_000, controller.signal);
  controller.abort();
  await sleeping;
  await systemClock.sleep(3_000_000_000, controller.signal);
  await systemClock.sleep(1);
});

test("systemRandom stays within its bounds and fills any size", () => {
  for (let turn = 0; turn < 1000; turn++) {
    const value = systemRandom.int(3, 5);
    assert.ok(value === 3 || value === 4);
  }
  assert.equal(systemRandom.bytes(0).length, 0);
  const many = systemRandom.bytes(100_000);
  assert.equal(many.length, 100_000);
  // These bytes lie beyond the first fill of 64 KiB. If they are random, most of the 256 values
  // occur.
  assert.ok(new Set(many.subarray(90_000)).size > 200);
});

test("systemClock.sleep(0) gives timers and sockets their turn", async () => {
  let hasTimerFired = false;
  setTimeout(() => {
    hasTimerFired = true;
  }, 5);
  const server = createServer((socket) => socket.end("hello")).listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  let text = "";
  connect(port, "127.0.0.1").on("data", (part) => {
    text += part;
  });
  // This loop only ends if sleep(0) yields to the event loop.
  for (let turns = 0; !hasTimerFired || text === ""; turns++) {
    assert.ok(turns < 1_000_000, `${turns} turns`);
    await systemClock.sleep(0);
  }
  server.close();
});

test("timers run between the continuations of concurrent sleep(0) calls", async () => {
  let stepsSinceTick = 0;
  let maxStepsPerTick = 0;
  const ticker = setInterval(() => {
    maxStepsPerTick = Math.max(maxStepsPerTick, stepsSinceTick);
    stepsSinceTick = 0;
  }, 1);
  const work = async () => {
    for (let count = 0; count < 5; count++) {
      await systemClock.sleep(0);
      stepsSinceTick++;
      // Each step is busy for 3 ms, so the 1 ms timer is always due before the next step.
      for (const start = performance.now(); performance.now() - start < 3;);
    }
  };
  await Promise.all([work(), work(), work(), work()]);
  clearInterval(ticker);
  assert.equal(maxStepsPerTick, 1);
});
