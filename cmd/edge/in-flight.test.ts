/**
 * Tests InFlightOperations, which keeps a serverless request alive through `waitUntil` until the
 * operations that it started have finished.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../core/sim/clock.ts";
import { InFlightOperations, runInRequest } from "./in-flight.ts";

const never = () => new Promise(() => {});

/**
 * Creates a fake request context. `isAlive` reports whether any `waitUntil` promise is still
 * pending.
 */
function createFakeRequest() {
  let pendingCount = 0;
  return {
    isAlive: () => pendingCount > 0,
    waitUntil(work: Promise<unknown>) {
      pendingCount++;
      void work.then(() => pendingCount--);
    },
  };
}

test("multi-step work keeps only its own request alive, even if a step fails", async () => {
  const clock = new SimClock();
  const inFlight = new InFlightOperations(clock);
  const ownerRequest = createFakeRequest();
  const otherRequest = createFakeRequest();
  void runInRequest(ownerRequest, async () => {
    await inFlight.keepAlive(clock.sleep(1000));
    await clock.sleep(100);
    await inFlight
      .keepAlive(clock.sleep(1000).then(() => assert.fail("simulated failure")))
      .catch(() => {});
  });
  void runInRequest(otherRequest, () => inFlight.keepAlive(clock.sleep(10)));
  // The owner's operations run from 0 to 1000 ms and from 1100 to 2100 ms. A request lingers for
  // 250 ms after each, which bridges the gap.
  await clock.advance(1050);
  assert.deepEqual([ownerRequest.isAlive(), otherRequest.isAlive()], [true, false]);
  await clock.advance(1000);
  assert.equal(ownerRequest.isAlive(), true);
  await clock.advance(1000);
  assert.equal(ownerRequest.isAlive(), false);
});

test("settled() keeps a request alive until shared work completes", async () => {
  const clock = new SimClock();
  const inFlight = new InFlightOperations(clock);
  const waitingRequest = createFakeRequest();
  void runInRequest(createFakeRequest(), () => inFlight.keepAlive(clock.sleep(1000)));
  waitingRequest.waitUntil(inFlight.settled());
  // The work has ended, but the request lingers for another 250 ms.
  await clock.advance(1050);
  assert.equal(waitingRequest.isAlive(), true);
  await clock.advance(1000);
  assert.equal(waitingRequest.isAlive(), false);
});

test("mayHaveCancelledWork is true only for work older than the platform's limit", async () => {
  const clock = new SimClock();
  const inFlight = new InFlightOperations(clock);
  // Work outside a request and finished work never count, however old they are.
  void runInRequest(undefined, () => inFlight.keepAlive(never()));
  void runInRequest(createFakeRequest(), () => inFlight.keepAlive(clock.sleep(10)));
  await clock.advance(60_000);
  // This work exceeds the limit of 30 seconds between the two assertions.
  void runInRequest(createFakeRequest(), () => inFlight.keepAlive(never()));
  await clock.advance(29_000);
  assert.equal(inFlight.mayHaveCancelledWork, false);
  await clock.advance(2000);
  assert.equal(inFlight.mayHaveCancelledWork, true);
});
