import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../sim/clock.ts";
import { Places } from "./places.ts";

test("a place is free when its work ends, fails or has hung for five seconds", async () => {
  const clock = new SimClock();
  const places = new Places(1, clock);
  assert.equal(await places.through(async () => 1), 1);
  await assert.rejects(
    places.through(() => Promise.reject(new Error("no"))),
    /no/,
  );
  const slow = places.through(() => clock.sleep(60_000).then(() => "late"));
  let isDone = false;
  void places.through(async () => void (isDone = true));
  await clock.advance(4000);
  assert.ok(!isDone);
  await clock.advance(2000);
  assert.ok(isDone);
  await clock.advance(60_000);
  assert.equal(await slow, "late");
});
