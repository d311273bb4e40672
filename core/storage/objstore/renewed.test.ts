import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../sim/clock.ts";
import { Renewed } from "./renewed.ts";

const MINUTE = 60_000;

function setup() {
  const clock = new SimClock();
  const service = { calls: 0, fault: async (): Promise<void> => {} };
  const renewed = new Renewed(clock, async () => {
    const value = ++service.calls;
    await service.fault();
    return { value, lifeMs: 60 * MINUTE };
  });
  return { clock, service, renewed };
}

test("a credential is fetched once for all, renewed five minutes early, and replaced once when refused", async () => {
  const { clock, renewed } = setup();
  assert.deepEqual(await Promise.all([renewed.get(), renewed.get()]), [1, 1]);
  await clock.advance(54 * MINUTE);
  assert.equal(await renewed.get(), 1);
  await clock.advance(MINUTE);
  assert.equal(await renewed.get(), 2);
  for (const _ of [1, 2]) {
    renewed.expired(2);
    assert.equal(await renewed.get(), 3);
  }
});

test("while renewal fails the held credential serves until it ends", async () => {
  const { clock, service, renewed } = setup();
  await renewed.get();
  service.fault = () => Promise.reject(new Error("down"));
  await clock.advance(56 * MINUTE);
  assert.deepEqual([await renewed.get(), await renewed.get(), service.calls], [1, 1, 2]);
  await clock.advance(4 * MINUTE);
  await assert.rejects(renewed.get(), /down/);
});

test("a renewal that hangs delays one caller by a second, and is given up", async () => {
  const { clock, service, renewed } = setup();
  await renewed.get();
  service.fault = () => new Promise(() => {});
  await clock.advance(55 * MINUTE);
  const first = renewed.get();
  assert.equal(await renewed.get(), 1);
  await clock.advance(1000);
  assert.equal(await first, 1);
  service.fault = async () => {};
  await clock.advance(3 * MINUTE);
  assert.equal(await renewed.get(), 3);
});
