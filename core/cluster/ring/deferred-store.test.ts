/** Tests the ring store that lets a process start while Consul or etcd is down. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../model/errors.ts";
import type { RingMembers } from "../../ports/ring.ts";
import { SimClock } from "../../sim/clock.ts";
import { DeferredRingStore } from "./deferred-store.ts";
import { MemoryRingStore } from "./memory-store.ts";

const addMember =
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

test("a member runs alone while the KV server is down, and joins the others when it recovers", async () => {
  const clock = new SimClock();
  const server = new MemoryRingStore();
  await server.update("ring", addMember("b"));
  const { update } = server;
  server.update = () => Promise.reject(new Unavailable("down"));
  const store = new DeferredRingStore(server, clock, new AbortController().signal);
  let seen = "";
  store.watch("ring", () => {
    seen = [...store.read("ring").keys()].sort().join();
  });
  await store.update("ring", addMember("a"));
  await clock.advance(5000);
  assert.equal(seen, "a");
  server.update = update;
  await clock.advance(5000);
  assert.equal(seen, "a,b");
  await store.update("ring", addMember("c"));
  assert.equal(seen, "a,b,c");
  assert.equal(server.read("ring").size, 3);
});
