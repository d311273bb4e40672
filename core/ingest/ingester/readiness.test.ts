/** What `/ready` says of an ingester in each phase of its life. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../sim/clock.ts";
import type { IngesterPhase } from "./lifecycle.ts";
import { reasonAgainst } from "./readiness.ts";

function given(waitMs: number, first: IngesterPhase = { name: "running" }) {
  const clock = new SimClock();
  const life = { phase: first };
  return { clock, life, reason: reasonAgainst({ phase: () => life.phase, clock, waitMs }) };
}

const WAIT = "Ingester not ready: waiting for 15s after being ready";

test("ready at once where no wait is wanted, until it stops", () => {
  const { life, reason } = given(0);
  assert.equal(reason(), undefined);
  life.phase = { name: "stopping" };
  assert.equal(reason(), "Ingester not ready: stopping");
});

test("the wait begins with the first question that finds everything good", async () => {
  const { clock, life, reason } = given(15_000, { name: "replaying", done: 1, total: 3 });
  assert.equal(reason(), "Ingester not ready: replaying the WAL, 33% of 3 bytes");
  life.phase = { name: "running" };
  await clock.advance(60_000);
  assert.equal(reason(), WAIT);
  await clock.advance(14_999);
  assert.equal(reason(), WAIT);
  await clock.advance(1);
  assert.equal(reason(), undefined);
});
