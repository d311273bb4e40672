import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../core/sim/clock.ts";
import { InFlight, runInRequest } from "./in-flight.ts";

const never = () => new Promise(() => {});

function request() {
  let waits = 0;
  return {
    isKept: () => waits > 0,
    waitUntil(work: Promise<unknown>) {
      waits++;
      void work.then(() => waits--);
    },
  };
}

test("multi-step work keeps only its own request alive, even if a step fails", async () => {
  const clock = new SimClock();
  const inFlight = new InFlight(clock);
  const own = request();
  const other = request();
  void runInRequest(own, async () => {
    await inFlight.keep(clock.sleep(1000));
    await clock.sleep(100);
    await inFlight.keep(clock.sleep(1000).then(() => assert.fail("away"))).catch(() => {});
  });
  void runInRequest(other, () => inFlight.keep(clock.sleep(10)));
  await clock.advance(1050);
  assert.deepEqual([own.isKept(), other.isKept()], [true, false]);
  await clock.advance(1000);
  assert.equal(own.isKept(), true);
  await clock.advance(1000);
  assert.equal(own.isKept(), false);
});

test("settled() keeps a request alive until shared work completes", async () => {
  const clock = new SimClock();
  const inFlight = new InFlight(clock);
  const joined = request();
  void runInRequest(request(), () => inFlight.keep(clock.sleep(1000)));
  joined.waitUntil(inFlight.settled());
  await clock.advance(1050);
  assert.equal(joined.isKept(), true);
  await clock.advance(1000);
  assert.equal(joined.isKept(), false);
});

test("mayBeDropped is true only for work older than the platform's limit", async () => {
  const clock = new SimClock();
  const inFlight = new InFlight(clock);
  void runInRequest(undefined, () => inFlight.keep(never()));
  void runInRequest(request(), () => inFlight.keep(clock.sleep(10)));
  await clock.advance(60_000);
  void runInRequest(request(), () => inFlight.keep(never()));
  await clock.advance(29_000);
  assert.equal(inFlight.mayBeDropped, false);
  await clock.advance(2000);
  assert.equal(inFlight.mayBeDropped, true);
});
