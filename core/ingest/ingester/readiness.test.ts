/** Tests the ingester's readiness check and its minimum wait. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../sim/clock.ts";
import type { IngesterPhase } from "./lifecycle.ts";
import { createReadinessCheck } from "./readiness.ts";

function setup(waitMs: number, initialPhase: IngesterPhase = { name: "running" }) {
  const clock = new SimClock();
  const lifecycle = { phase: initialPhase };
  return {
    clock,
    lifecycle,
    getNotReadyReason: createReadinessCheck({ phase: () => lifecycle.phase, clock, waitMs }),
  };
}

const WAITING_MESSAGE = "Ingester not ready: waiting for 15s after being ready";

test("without a minimum wait, an ingester is ready until it stops", () => {
  const { lifecycle, getNotReadyReason } = setup(0);
  assert.equal(getNotReadyReason(), undefined);
  lifecycle.phase = { name: "stopping" };
  assert.equal(getNotReadyReason(), "Ingester not ready: stopping");
});

test("the minimum wait starts at the first successful check", async () => {
  const { clock, lifecycle, getNotReadyReason } = setup(15_000, {
    name: "replaying",
    done: 1,
    total: 3,
  });
  assert.equal(getNotReadyReason(), "Ingester not ready: replaying the WAL, 33% of 3 bytes");
  lifecycle.phase = { name: "running" };
  await clock.advance(60_000);
  assert.equal(getNotReadyReason(), WAITING_MESSAGE);
  await clock.advance(14_999);
  assert.equal(getNotReadyReason(), WAITING_MESSAGE);
  await clock.advance(1);
  assert.equal(getNotReadyReason(), undefined);
});
