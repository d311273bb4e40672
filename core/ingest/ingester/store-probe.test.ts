/** Tests that the probe tells a bucket without overwrites from one that cannot be written. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimClock } from "../../sim/clock.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { listKeys } from "../../storage/store/objects/list-keys.ts";
import { createStoreProbe } from "./store-probe.ts";

test("a forbidden overwrite is no outage, but a forbidden new object is", async () => {
  const objects = new MemoryObjectStore();
  const clock = new SimClock();
  const probe = createStoreProbe(objects, clock);
  objects.faults.add({ op: "put", path: "lokits/probe", error: "EACCES" });
  for (let minute = 0; minute < 60; minute++) {
    await probe("write");
    await clock.advance(60_000);
  }
  assert.equal((await listKeys(objects, "")).length, 1);
  objects.faults.add({ op: "put", error: "EACCES" });
  await assert.rejects(probe("write"), /EACCES/);
});
