import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../model/errors.ts";
import type { RingMembers } from "../ports/ring.ts";
import { SimClock } from "../sim/clock.ts";
import { DeferredRingStore } from "./deferred-store.ts";
import { MemoryRingStore } from "./memory-store.ts";

const adding =
  (id: string) =>
  (members: RingMembers): RingMembers =>
    new Map(members).set(id, {
      id,
      address: id,
      zone: "",
      state: "ACTIVE",
      tokens: [],
      heartbeatSeconds: 0,
      registeredSeconds: 0,
    });

test("a member is alone while the server is down, and joins the others when it answers", async () => {
  const clock = new SimClock();
  const server = new MemoryRingStore();
  await server.update("ring", adding("b"));
  const { update } = server;
  server.update = () => Promise.reject(new Unavailable("down"));
  const store = new DeferredRingStore(server, clock, new AbortController().signal);
  let seen = "";
  store.watch("ring", () => {
    seen = [...store.read("ring").keys()].sort().join();
  });
  await store.update("ring", adding("a"));
  await clock.advance(5000);
  assert.equal(seen, "a");
  server.update = update;
  await clock.advance(5000);
  assert.equal(seen, "a,b");
  await store.update("ring", adding("c"));
  assert.equal(seen, "a,b,c");
  assert.equal(server.read("ring").size, 3);
});
