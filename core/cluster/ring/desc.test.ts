/** Tests the ring encoding against Loki's bytes, and the merging of rings. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { extractPacket, recordedConnections } from "../../../fixtures/gossip/capture.ts";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SimClock } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import { decodePacket, decompressMessage } from "../memberlist/packet.ts";
import { decodePushPull } from "../memberlist/push-pull.ts";
import { decodeRing, encodeRing } from "./codec.ts";
import { decodeDesc, encodeDesc, type InstanceDesc, type RingDesc } from "./desc.ts";
import { GossipRingStore, KEY_VALUE_PAIR } from "./gossip-store.ts";
import { mergeRings } from "./merge.ts";

const instance: InstanceDesc = {
  id: "ingester-0",
  address: "10.0.0.1:9095",
  zone: "z1",
  state: "ACTIVE",
  tokens: [1, 300, 4_294_967_295],
  heartbeatSeconds: 1_700_000_000,
  registeredSeconds: 1_699_999_999,
};
/** These are Loki's encodings of a ring with `instance`, and of a ring with its tombstone. */
const ACTIVE_HEX =
  "0a370a0a696e6765737465722d3012290a0d31302e302e302e313a393039351080e2cfaa06320801ac02ffffffff0f3a027a3140ffe1cfaa06";
const LEFT_HEX = "0a250a0a696e6765737465722d3012170a0d31302e302e302e313a393039351081e2cfaa061804";

test("encodeDesc() and decodeDesc() agree with Loki", () => {
  const desc: RingDesc = new Map([["ingester-0", instance]]);
  assert.equal(encodeDesc(desc).toHex(), ACTIVE_HEX);
  assert.deepEqual(decodeDesc(Uint8Array.fromHex(ACTIVE_HEX)), desc);
  const left = decodeDesc(Uint8Array.fromHex(LEFT_HEX));
  assert.equal(left.get("ingester-0")!.state, "LEFT");
  assert.equal(encodeDesc(left).toHex(), LEFT_HEX);
  assert.deepEqual(decodeRing(encodeRing(desc)), desc);
});

test("unknown fields from newer members are preserved", () => {
  // These are protobuf fields 9 to 13. Field 11 is the read-only flag, which is also decoded.
  const unknownFields = Uint8Array.fromHex("4a0a696e6765737465722d30500558016204080110026a0178");
  const desc: RingDesc = new Map([
    ["a", { ...instance, id: "a", unknownFields, isReadOnly: true }],
  ]);
  assert.deepEqual(decodeDesc(encodeDesc(desc)), desc);
});

test("replaying recorded gossip reproduces the cluster's ring", () => {
  const clock = new SimClock(BigInt(Date.parse("2026-11-23T07:19:46Z")) * 1_000_000n);
  const store = new GossipRingStore({
    clock,
    logger: NOOP_LOGGER,
    leftTimeoutMs: 300_000,
    broadcast() {},
  });
  const loadExpected = (name: string) => {
    const path = new URL(`../../../fixtures/gossip/${name}.json`, import.meta.url);
    const { shards } = JSON.parse(readFileSync(path, "utf8"));
    return new Map(
      shards.map(({ id, state, address, tokens }: InstanceDesc) => [
        id,
        { state, address, tokens },
      ]),
    );
  };
  const currentRing = () =>
    new Map(
      [...store.read("collectors/ring")].map(([id, { state, address, tokens }]) => [
        id,
        { state, address, tokens },
      ]),
    );
  // The recording has two members. Whenever both are in the ring and node-b is active, the ring
  // must match the fixture.
  let sawBoth = false;
  for (const connection of recordedConnections()) {
    const packet = extractPacket(connection);
    const payloads = packet === undefined ? [] : decodePacket(packet);
    for (const message of payloads) {
      if (message.kind !== "user") continue;
      const { key, codec: id, value } = KEY_VALUE_PAIR.decode(message.payload);
      assert.equal(
        KEY_VALUE_PAIR.encode({ key, codec: id, value }).toHex(),
        message.payload.toHex(),
      );
      if (id === "ringDesc")
        assert.deepEqual(decodeRing(encodeRing(decodeRing(value))), decodeRing(value));
      store.handleMessage(message.payload);
    }
    // A first byte of 2 marks a stream, whose response is a push/pull with the full state.
    if (connection.client[0] === 2 && connection.server.length > 0) {
      const { userState } = decodePushPull(decompressMessage(connection.server, 1 << 20));
      store.merge(userState);
    }
    if (currentRing().size === 2 && currentRing().get("node-b")?.state === "ACTIVE") {
      sawBoth = true;
      assert.deepEqual(currentRing(), loadExpected("ring-both"));
    }
  }
  assert.ok(sawBoth);
  assert.deepEqual(store.keys().includes("collectors/ring"), true);
});

test("mergeRings() gives the same ring for any order of changes", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Random(seed);
    const changes = Array.from({ length: 8 }, (): RingDesc => {
      const id = random.pick(["a", "b", "c"]);
      const state = random.pick(["ACTIVE", "LEAVING", "PENDING", "LEFT"] as const);
      const heartbeatSeconds = random.int(1, 1000);
      // With only eight possible tokens, conflicts are frequent.
      const tokens = state === "LEFT" ? [] : [random.int(0, 4), random.int(4, 8)];
      return new Map([[id, { ...instance, id, state, heartbeatSeconds, tokens }]]);
    });
    const mergeAll = (order: readonly RingDesc[]) =>
      order.reduce((ring, change) => mergeRings(ring, change, 0).value, new Map() as RingDesc);
    const states = (ring: RingDesc) =>
      [...ring.values()]
        .map(({ id, state, heartbeatSeconds }) => `${id} ${state} ${heartbeatSeconds}`)
        .sort();
    const one = mergeAll(changes);
    const other = mergeAll(changes.toReversed());
    assert.deepEqual(states(one), states(other), `seed ${seed}`);
    const tokens = [...one.values()].flatMap((member) => member.tokens);
    assert.equal(new Set(tokens).size, tokens.length, `seed ${seed}: a token of two`);
  }
});

test("a tombstone is kept for a while and then removed", () => {
  const left: RingDesc = new Map([["a", { ...instance, id: "a", state: "LEFT", tokens: [] }]]);
  const seconds = instance.heartbeatSeconds;
  // The last argument is the cutoff, before which tombstones are removed.
  const merged = mergeRings(new Map([["a", { ...instance, id: "a" }]]), left, seconds - 300);
  assert.equal(merged.value.get("a")!.state, "LEFT");
  const older: RingDesc = new Map([["a", { ...instance, id: "a", heartbeatSeconds: seconds - 5 }]]);
  assert.equal(mergeRings(merged.value, older, seconds - 300).change.size, 0);
  assert.equal(mergeRings(merged.value, older, seconds + 1).value.size, 0);
});
