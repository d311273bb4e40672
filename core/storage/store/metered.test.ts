/** Tests the request metrics that `meteredStore` records for an object store. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Meter } from "../../ports/meter.ts";
import { objectStoreContract } from "../../ports/object-store.contract.ts";
import { SimClock } from "../../sim/clock.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { meteredStore } from "./metered.ts";

function setUp(store = new MemoryObjectStore()) {
  const observations: string[] = [];
  const meter: Meter = {
    count: () => {},
    gauge: () => {},
    observe: (name, _, labels) =>
      void observations.push(`${name} ${labels?.["operation"]} ${labels?.["status_code"]}`),
  };
  return {
    store,
    observations,
    metered: meteredStore(store, { meter, clock: new SimClock(), name: "duration" }),
  };
}

objectStoreContract("metered", async () => setUp().metered);

test("each store request is recorded with its operation and status", async () => {
  const { store, observations, metered } = setUp();
  await metered.put("a", new Uint8Array(1));
  await metered.get("a");
  await metered.get("b");
  await metered.folders("");
  await metered.delete("a");
  store.faults.add({ op: "get" });
  await assert.rejects(metered.get("a"));
  await assert.rejects(metered.get("a", { signal: AbortSignal.abort() }));
  assert.deepEqual(observations, [
    "duration PutObject 200",
    "duration GetObject 200",
    "duration GetObject 404",
    "duration List 200",
    "duration DeleteObject 200",
    "duration GetObject 500",
    "duration GetObject cancel",
  ]);
});
