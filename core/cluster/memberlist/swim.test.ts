/** Tests convergence and failure detection in a simulated cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { utf8 } from "../../lib/bytes/text.ts";
import { type GossipSettings, LAN_GOSSIP_SETTINGS, LOKI_GOSSIP_SETTINGS } from "./settings.ts";
import type { GossipNode } from "./state.ts";
import { memberAddress, SimCluster } from "./testing/sim-cluster.ts";

/** Creates a cluster of `count` members that all know each other. */
function createCluster(
  count: number,
  settings: GossipSettings = LOKI_GOSSIP_SETTINGS,
  seed = 1,
): SimCluster {
  const cluster = new SimCluster(settings, seed);
  for (let number = 0; number < count; number++) {
    cluster.add(number);
    if (number > 0) cluster.sync(memberAddress(number), memberAddress(0));
  }
  // `run` returns undefined if the condition does not hold within the time limit.
  const took = cluster.run(10_000, () => allMembersSee(cluster, () => true, count));
  assert.ok(took !== undefined, "members do not find each other");
  return cluster;
}

/** Whether every reachable member knows exactly `count` nodes that pass the check. */
function allMembersSee(
  cluster: SimCluster,
  check: (node: GossipNode) => boolean,
  count: number,
): boolean {
  for (const [address, { nodes }] of cluster.members) {
    if (cluster.unreachable.has(address)) continue;
    let seen = 0;
    for (const node of nodes.values()) if (check(node)) seen++;
    if (seen !== count) return false;
  }
  return true;
}

test("100 members converge within 10 s of any change", () => {
  const cluster = createCluster(100);
  const expectConvergence = (what: string, isDone: () => boolean) =>
    assert.ok(cluster.run(10_000, isDone) !== undefined, what);
  cluster.dispatch(memberAddress(7), { kind: "meta", meta: utf8("new") });
  expectConvergence("update", () => allMembersSee(cluster, ({ meta }) => meta.length === 3, 1));
  cluster.dispatch(memberAddress(8), { kind: "leave" });
  expectConvergence("leave", () => allMembersSee(cluster, ({ state }) => state === "left", 1));
  cluster.add(100);
  cluster.sync(memberAddress(100), memberAddress(50));
  expectConvergence("join", () => allMembersSee(cluster, ({ name }) => name === "n100", 1));
  // The byte 0x08 is the type of a user message.
  cluster.broadcast(memberAddress(9), { subject: "key", bytes: utf8("\x08value") });
  // Act as the application, which rebroadcasts a message on first receipt.
  const reached = new Set([memberAddress(9)]);
  expectConvergence("user message", () => {
    for (const [address, effects] of cluster.effects) {
      if (reached.has(address) || !effects.some(({ kind }) => kind === "user")) continue;
      reached.add(address);
      cluster.broadcast(address, { subject: "key", bytes: utf8("\x08value") });
    }
    // There are again 100 members, since one left and one joined.
    return reached.size === 100;
  });
});

test("a dead member is detected, and false suspicions are refuted", () => {
  for (const settings of [LOKI_GOSSIP_SETTINGS, LAN_GOSSIP_SETTINGS]) {
    const cluster = createCluster(10, settings);
    cluster.packetLossRate = 0.05;
    cluster.unreachable.add(memberAddress(3));
    const dead = ({ state }: { state: string }) => state === "dead";
    const intervals = 50 * settings.probeIntervalMs;
    assert.ok(cluster.run(intervals, () => allMembersSee(cluster, dead, 1)) !== undefined);
    cluster.run(intervals);
    assert.ok(allMembersSee(cluster, ({ state }) => state === "alive", 9));
  }
});

test("a partitioned member refutes its death and rejoins", () => {
  const cluster = createCluster(5, LAN_GOSSIP_SETTINGS);
  const partitioned = memberAddress(2);
  cluster.unreachable.add(partitioned);
  const isDead = () =>
    allMembersSee(cluster, ({ name, state }) => name === "n2" && state === "dead", 1);
  assert.ok(cluster.run(60_000, isDead) !== undefined);
  cluster.unreachable.delete(partitioned);
  cluster.sync(partitioned, memberAddress(0));
  const isBack = () => allMembersSee(cluster, ({ state }) => state === "alive", 5);
  assert.ok(cluster.run(10_000, isBack) !== undefined);
  assert.ok(cluster.members.get(partitioned)!.nodes.get("n2")!.incarnation > 1);
});

test("no member stays suspect or dead after heavy packet loss", () => {
  const cluster = createCluster(5, LAN_GOSSIP_SETTINGS);
  // 30% of packets are lost but no member is down, so every suspicion must be refuted.
  cluster.packetLossRate = 0.3;
  cluster.run(120_000);
  cluster.packetLossRate = 0;
  cluster.run(30_000);
  assert.ok(allMembersSee(cluster, ({ state }) => state === "alive", 5));
});
