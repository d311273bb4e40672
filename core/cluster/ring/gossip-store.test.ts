/** Tests how the changes of a gossiped ring reach the other members. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOOP_LOGGER } from "../../ports/logger.ts";
import { SimClock } from "../../sim/clock.ts";
import { LOKI_GOSSIP_SETTINGS } from "../memberlist/settings.ts";
import { memberAddress, SimCluster } from "../memberlist/testing/sim-cluster.ts";
import { GossipRingStore } from "./gossip-store.ts";

const MEMBERS = 20;

function createCluster() {
  const cluster = new SimCluster(LOKI_GOSSIP_SETTINGS);
  const sender = cluster.add(0);
  for (let number = 1; number < MEMBERS; number++) cluster.sync(cluster.add(number), sender);
  const clock = new SimClock();
  const rings = new GossipRingStore({
    clock,
    logger: NOOP_LOGGER,
    leftTimeoutMs: 300_000,
    broadcast: (broadcast) => cluster.broadcast(sender, broadcast),
  });
  // The simulated members pass nothing on, so this counts those that the sender has reached.
  const countReached = (ms = 2000) => {
    cluster.run(ms);
    const received = Array.from(cluster.effects.values(), (effects) => effects.splice(0));
    return received.filter((effects) => effects.some(({ kind }) => kind === "user")).length;
  };
  const instance = {
    id: "ingester-0",
    address: memberAddress(0),
    zone: "",
    state: "ACTIVE",
    tokens: [1],
    heartbeatSeconds: 1,
    registeredSeconds: 1,
  } as const;
  return { rings, instance, countReached };
}

test("a heartbeat waits for a round of gossip, unless it comes with another change", async () => {
  const { rings, instance, countReached } = createCluster();
  const { gossipNodes, retransmitFactor } = LOKI_GOSSIP_SETTINGS;
  const update = (heartbeatSeconds: number, state: "ACTIVE" | "LEAVING" = "ACTIVE") =>
    rings.update("ring", () => new Map([[instance.id, { ...instance, heartbeatSeconds, state }]]));
  await update(1);
  countReached(10_000);
  await update(6);
  // A probe may fall into the second, and brings a round forward.
  assert.ok(countReached(1000) <= 2 * gossipNodes);
  assert.ok(countReached(5000) > 0);
  await update(11, "LEAVING");
  await update(16, "LEAVING");
  assert.ok(countReached(1000) > retransmitFactor);
  assert.equal(countReached(5000), 0);
});

test("a removal is sent to every member, and a heartbeat only to a few", async () => {
  const { rings, instance, countReached } = createCluster();
  await rings.update("ring", () => new Map([[instance.id, instance]]));
  const reached = countReached();
  assert.ok(reached > 0 && reached < MEMBERS / 2, `${reached} members`);
  await rings.update("ring", () => new Map());
  assert.equal(countReached(), MEMBERS - 1);
});
