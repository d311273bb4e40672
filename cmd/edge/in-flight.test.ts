import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../core/sim/clock.ts";
import { asRequest, InFlight } from "./in-flight.ts";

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

test("work of several steps keeps the request that began it, and no other, also where a step fails", async () => {
  const clock = new SimClock();
  const inFlight = new InFlight(clock);
  const own = request();
  const other = request();
  void asRequest(own, async () => {
    await inFlight.keep(clock.sleep(1000));
    await clock.sleep(100);
    await inFlight.keep(clock.sleep(1000).then(() => assert.fail("away"))).catch(() => {});
  });
  void asRequest(other, () => inFlight.keep(clock.sleep(10)));
  await clock.advance(1050);
  assert.deepEqual([own.isKept(), other.isKept()], [true, false]);
  await clock.advance(1000);
  assert.equal(own.isKept(), true);
  await clock.advance(1000);
  assert.equal(own.isKept(), false);
});

test("who may have joined the work of others stays until that has come", async () => {
  const clock = new SimClock();
  const inFlight = new InFlight(clock);
  const joined = request();
  void asRequest(request(), () => inFlight.keep(clock.sleep(1000)));
  joined.waitUntil(inFlight.settled());
  await clock.advance(1050);
  assert.equal(joined.isKept(), true);
  await clock.advance(1000);
  assert.equal(joined.isKept(), false);
});

test("only work that outlasts a platform's patience may have been dropped", async () => {
  const clock = new SimClock();
  const inFlight = new InFlight(clock);
  void asRequest(undefined, () => inFlight.keep(never()));
  void asRequest(request(), () => inFlight.keep(clock.sleep(10)));
  await clock.advance(60_000);
  void asRequest(request(), () => inFlight.keep(never()));
  await clock.advance(29_000);
  assert.equal(inFlight.mayBeDropped, false);
  await clock.advance(2000);
  assert.equal(inFlight.mayBeDropped, true);
});
