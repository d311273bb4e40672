/** Compares tenant shards and token replicas with results from dskit's ring, which Loki uses. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RingInstance } from "../../ports/ring.ts";
import { SimClock } from "../../sim/clock.ts";
import { GoRandom } from "./go-random.ts";
import { MemoryRingStore } from "./memory-store.ts";
import { DEFAULT_RING, StoredRing } from "./ring.ts";

/**
 * Creates a ring of nine instances in three zones with 16 tokens each, plus one instance without
 * tokens.
 */
async function createRing({ zoneAware }: { zoneAware: boolean }): Promise<StoredRing> {
  const clock = new SimClock();
  const store = new MemoryRingStore();
  const heartbeatSeconds = Math.floor(clock.nowMs() / 1000);
  const instances = Array.from({ length: 10 }, (_, index): [string, RingInstance] => {
    const id = `f${index}`;
    // The multiplier scatters the tokens over the ring deterministically.
    const tokens = Array.from({ length: index < 9 ? 16 : 0 }, (_, token) =>
      Number((BigInt(index * 16 + token + 1) * 2_654_435_761n) & 0xffffffffn),
    ).sort((a, b) => a - b);
    const times = { heartbeatSeconds, registeredSeconds: heartbeatSeconds };
    return [id, { id, address: id, zone: `z${index % 3}`, state: "ACTIVE", tokens, ...times }];
  });
  await store.update("ring", () => new Map(instances));
  return new StoredRing({ store, key: "ring", clock, settings: { ...DEFAULT_RING, zoneAware } });
}

const ids = (instances: readonly RingInstance[]) => instances.map(({ id }) => id).join(" ");

/** The instances that dskit gives a tenant for a shard size, without and with zone awareness. */
const EXPECTED_SHARDS: readonly (readonly [
  tenant: string,
  size: number,
  plain: string,
  zoned: string,
])[] = [
  ["fake", 1, "f6", "f0 f4 f8"],
  ["fake", 3, "f1 f2 f6", "f0 f4 f8"],
  ["fake", 5, "f1 f2 f3 f6 f7", "f0 f1 f4 f5 f6 f8"],
  ["team-a", 2, "f0 f8", "f1 f3 f5"],
  ["team-a", 5, "f0 f2 f4 f5 f8", "f1 f2 f3 f4 f5 f6"],
  ["team-b", 1, "f2", "f3 f4 f5"],
  ["team-b", 5, "f0 f2 f3 f4 f6", "f0 f1 f2 f3 f4 f5"],
  ["x", 3, "f0 f2 f6", "f3 f4 f8"],
  ["x", 5, "f0 f1 f2 f4 f6", "f0 f1 f3 f4 f5 f8"],
];

/** The replicas that dskit finds for a token, without and with zone awareness. */
const EXPECTED_REPLICAS: readonly (readonly [token: number, plain: string, zoned: string])[] = [
  [0, "f5 f2 f7", "f5 f7 f0"],
  [1_716_197_110, "f7 f4 f0", "f7 f0 f2"],
  [4_000_000_000, "f3 f0 f6", "f3 f2 f4"],
];

test("shard() selects the same instances as dskit", async () => {
  const plain = await createRing({ zoneAware: false });
  const zoned = await createRing({ zoneAware: true });
  for (const [tenant, size, expectedPlain, expectedZoned] of EXPECTED_SHARDS) {
    assert.equal(ids(plain.shard(tenant, size).instances()), expectedPlain, `${tenant} ${size}`);
    assert.equal(
      ids(zoned.shard(tenant, size).instances()),
      expectedZoned,
      `${tenant} ${size}, zones`,
    );
  }
});

test("replicas() selects the same instances as dskit", async () => {
  const plain = await createRing({ zoneAware: false });
  const zoned = await createRing({ zoneAware: true });
  for (const [token, expectedPlain, expectedZoned] of EXPECTED_REPLICAS) {
    assert.equal(ids(plain.replicas(token, "write").instances), expectedPlain);
    assert.equal(ids(zoned.replicas(token, "write").instances), expectedZoned);
  }
});

test("GoRandom matches Go's generator for seed 1", () => {
  const random = new GoRandom(1n);
  const numbers = [1, 2, 3].map(() => BigInt.asUintN(63, random.uint64()));
  const expected = [
    5_577_006_791_947_779_410n,
    8_674_665_223_082_153_551n,
    6_129_484_611_666_145_821n,
  ];
  assert.deepEqual(numbers, expected);
});
