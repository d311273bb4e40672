/** Tests replica lookups, quorums and shuffle sharding. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { streamToken } from "../../lib/labels/fingerprint.ts";
import type { RingInstance } from "../../ports/ring.ts";
import { SimClock } from "../../sim/clock.ts";
import { MemoryRingStore } from "./memory-store.ts";
import { DEFAULT_RING, type RingSettings, StoredRing } from "./ring.ts";

const KEY = "collectors/ring";

/**
 * Creates a ring whose instances are by default ACTIVE, with the tokens 100, 200, 300 and so on.
 */
async function createRing(
  instances: readonly (Partial<RingInstance> & { readonly id: string })[],
  settings: Partial<RingSettings> = {},
) {
  const clock = new SimClock();
  const store = new MemoryRingStore();
  const heartbeatSeconds = Math.floor(clock.nowMs() / 1000);
  const entries = instances.map(({ id, ...rest }, index): [string, RingInstance] => [
    id,
    {
      id,
      address: `${id}:9095`,
      zone: "",
      state: "ACTIVE",
      tokens: [(index + 1) * 100],
      heartbeatSeconds,
      registeredSeconds: heartbeatSeconds,
      ...rest,
    },
  ]);
  const replaceEntries = (members: typeof entries) => store.update(KEY, () => new Map(members));
  await replaceEntries(entries);
  const ring = new StoredRing({
    store,
    key: KEY,
    clock,
    settings: { ...DEFAULT_RING, ...settings },
  });
  return { ring, clock, replaceEntries, entries };
}

const ids = (instances: readonly RingInstance[]) => instances.map(({ id }) => id).join(" ");

test("streamToken() is FNV-1 of tenant and labels", () => {
  assert.equal(streamToken("fake", '{foo="bar"}'), 1_716_197_110);
  assert.equal(streamToken("", ""), 2_166_136_261);
});

test("replicas() walks clockwise from the first larger token, and wraps around", async () => {
  const { ring } = await createRing([{ id: "a" }, { id: "b" }, { id: "c" }, { id: "d" }]);
  // The default replication factor is 3, so a quorum of 2 allows one error.
  assert.equal(ids(ring.replicas(0, "write").instances), "a b c");
  assert.equal(ids(ring.replicas(100, "write").instances), "b c d");
  assert.equal(ids(ring.replicas(300, "write").instances), "d a b");
  assert.equal(ids(ring.replicas(2 ** 32 - 1, "write").instances), "a b c");
  assert.equal(ring.replicas(0, "write").maxErrors, 1);
});

test("replicas() without a quorum names the unhealthy instances, as Loki does", async () => {
  const { ring } = await createRing([{ id: "a" }, { id: "b", state: "LEAVING" }, { id: "c" }]);
  assert.equal(ids(ring.replicas(0, "write").instances), "a c");
  assert.equal(ring.replicas(0, "write").maxErrors, 0);
  const two = await createRing([{ id: "a" }, { id: "b", state: "LEAVING" }]);
  assert.throws(
    () => two.ring.replicas(0, "write"),
    /^Unavailable: at least 2 live replicas required, could only find 1 - unhealthy instances: b:9095$/,
  );
  const none = await createRing([]);
  assert.throws(() => none.ring.replicas(0, "write"), /^Unavailable: empty ring$/);
});

test("replicas() for a read extends past a pending instance", async () => {
  const { ring } = await createRing([
    { id: "a" },
    { id: "b", state: "PENDING" },
    { id: "c" },
    { id: "d" },
  ]);
  assert.equal(ids(ring.replicas(0, "read").instances), "a b c d");
});

test("replicas() picks one instance per zone", async () => {
  const members = ["a1", "a2", "b1", "b2", "c1", "c2"].map((id) => ({ id, zone: id[0]! }));
  const { ring } = await createRing(members, { zoneAware: true });
  assert.equal(ids(ring.replicas(0, "write").instances), "a1 b1 c1");
  assert.equal(ids(ring.replicas(100, "write").instances), "a2 b1 c1");
  const without = await createRing(members, { excludedZones: ["b"] });
  assert.equal(ids(without.ring.replicas(100, "write").instances), "a2 c1 c2");
});

test("one healthy replica is enough with a quorum of one", async () => {
  const dead = { heartbeatSeconds: 1 };
  const { ring } = await createRing([{ id: "a", ...dead }, { id: "b", ...dead }, { id: "c" }], {
    quorum: "one",
  });
  assert.deepEqual(ring.replicas(0, "reporting").maxErrors, 0);
  assert.equal(ids(ring.replicas(0, "reporting").instances), "c");
});

test("the full replication set tolerates as many failures as replication covers", async () => {
  const five = ["a", "b", "c", "d", "e"].map((id) => ({ id }));
  const { ring, clock, replaceEntries, entries } = await createRing(five);
  assert.equal(ring.allReplicas("read").maxErrors, 1);
  // Only `a` stops sending heartbeats. The default timeout is 60 s.
  const heartbeatAdvanceSeconds = (id: string) => (id === "a" ? 0 : 120);
  await clock.advance(120_000);
  await replaceEntries(
    entries.map(([id, member]) => [
      id,
      { ...member, heartbeatSeconds: member.heartbeatSeconds + heartbeatAdvanceSeconds(id) },
    ]),
  );
  assert.deepEqual(
    [ids(ring.allReplicas("read").instances), ring.allReplicas("read").maxErrors],
    ["b c d e", 0],
  );
  // Now all heartbeats have expired.
  await clock.advance(120_000);
  assert.throws(
    () => ring.allReplicas("read"),
    /^Unavailable: too many unhealthy instances in the ring$/,
  );
});

test("the full replication set excludes a zone with a dead instance", async () => {
  const members = ["a1", "a2", "b1", "b2", "c1", "c2"].map((id) => ({ id, zone: id[0]! }));
  const whole = await createRing(members, { zoneAware: true });
  assert.equal(whole.ring.allReplicas("read").maxFailingZones, 1);
  const dead = members.map((member) =>
    member.id === "b1" ? { ...member, heartbeatSeconds: 1 } : member,
  );
  const { ring } = await createRing(dead, { zoneAware: true });
  const { instances, maxFailingZones } = ring.allReplicas("read");
  assert.deepEqual([ids(instances), maxFailingZones], ["a1 a2 c1 c2", 0]);
});

test("watch() reports changes but not heartbeats", async () => {
  const { ring, replaceEntries, entries } = await createRing([{ id: "a" }]);
  let changes = 0;
  const unsubscribe = ring.watch(() => changes++);
  const [id, instance] = entries[0]!;
  await replaceEntries([[id, { ...instance, heartbeatSeconds: instance.heartbeatSeconds + 5 }]]);
  assert.equal(changes, 0);
  await replaceEntries([[id, { ...instance, state: "LEAVING" }]]);
  assert.equal(changes, 1);
  unsubscribe();
  await replaceEntries([]);
  assert.equal(changes, 1);
});

test("shard() is stable per tenant and differs between tenants", async () => {
  const many = Array.from({ length: 12 }, (_, index) => ({
    id: `i${index}`,
    tokens: [index * 2 ** 28],
  }));
  const { ring } = await createRing(many);
  const shardIds = (tenant: string) => ids(ring.shard(tenant, 3).instances());
  assert.equal(ring.shard("one", 3).instances().length, 3);
  assert.equal(shardIds("one"), shardIds("one"));
  assert.ok(new Set(["one", "two", "three", "four"].map(shardIds)).size > 1);
  assert.equal(ring.shard("one", 0).instances().length, 12);
  assert.equal(ring.shard("one", 12).instances().length, 12);
});
