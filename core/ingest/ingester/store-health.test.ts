/** Tests that periodic probes detect an unwritable object store even when no chunk is uploaded. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { NOOP_METER } from "../../ports/meter.ts";
import { SimClock } from "../../sim/clock.ts";
import { StoreHealth } from "./store-health.ts";

const CHECK_INTERVAL_MS = 5000;
/** The outage at which the alert LokitsBucketUnwritable fires. */
const ALERT_THRESHOLD_MS = 90_000;

test("without uploads, a store that turns read-only reaches the alert's threshold in three minutes", async () => {
  const clock = new SimClock();
  let isWritable = true;
  let writes = 0;
  const probeStore = async (kind: string) => {
    if (kind !== "write") return;
    if (!isWritable) throw new Error("AccessDenied");
    writes++;
  };
  const unusedSink = { put: async () => {}, uploadIndex: async () => {} };
  const health = new StoreHealth(unusedSink, {
    probeStore,
    clock,
    logger: NOOP_LOGGER,
    meter: NOOP_METER,
  });
  const runMinutes = async (minutes: number) => {
    for (let elapsedMs = 0; elapsedMs < minutes * 60_000; elapsedMs += CHECK_INTERVAL_MS) {
      await clock.advance(CHECK_INTERVAL_MS);
      health.check();
    }
  };

  await runMinutes(5);
  assert.equal(health.outageMs, 0);
  // One probe per minute is a write.
  assert.equal(writes, 5);

  isWritable = false;
  await runMinutes(3);
  assert.ok(health.outageMs > ALERT_THRESHOLD_MS, `${health.outageMs} ms`);

  isWritable = true;
  await runMinutes(1);
  assert.equal(health.outageMs, 0);
});
