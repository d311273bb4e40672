/** Tests a cluster in which a member's disk, address or configuration is not what it was. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Addressing } from "../../cluster/rpc/addressing.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import type { RpcHandlers } from "../../ports/rpc.ts";
import { SimDisk } from "../../sim/disk.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import type { SimMember } from "./testing/cluster.ts";
import { createStranger, FACTOR_KEY, removeWalFiles } from "./testing/mix-ups.ts";
import { patch } from "./testing/patch.ts";
import { Pods, STREAMS } from "./testing/pods.ts";

type Three = [SimMember, SimMember, SimMember];

const KEEPS_WAL = { "ingester.wal.flush_on_shutdown": false };

/** The other two respond first, and would make a quorum. */
async function assertWholeWithSlow(pods: Pods, slow: SimMember): Promise<void> {
  slow.delayMs = 200;
  await pods.assertFinds("forward");
  await pods.assertFinds("metric");
  slow.delayMs = 0;
}

for (const kind of ["without WAL files", "that is older", "of another member"] as const) {
  test(`a member on a disk ${kind} does not make a quorum with one that missed a push`, async () => {
    const pods = await new Pods().start();
    const [holder, member, lagging] = pods.members as Three;
    await pods.push(STREAMS);
    const older = member.disk.copy();
    await pods.pushWithout(member, STREAMS);
    await pods.pushWithout(lagging, STREAMS);
    pods.cluster.kill(member);
    if (kind === "without WAL files") await removeWalFiles(member.disk);
    else member.disk = kind === "that is older" ? older : lagging.disk.copy();
    await pods.start([member]);
    pods.cluster.kill(holder);
    assert.equal((await pods.query("forward", undefined, lagging)).length, pods.lines.length);
  });
}

/** Kills the members together, and starts them without their WAL files. */
async function loseWals(pods: Pods, members: readonly SimMember[]): Promise<void> {
  for (const member of members) pods.cluster.kill(member);
  for (const member of members) await removeWalFiles(member.disk);
  await pods.run(Promise.all(members.map((member) => pods.cluster.start(member))));
}

test("no query fails if the other replicas have the lines of a damaged WAL", async () => {
  const pods = await new Pods().start();
  for (const member of pods.members) {
    await pods.push(STREAMS);
    await loseWals(pods, [member]);
    await pods.wait(1000);
    await pods.assertFinds("forward");
    await pods.wait(20_000);
    await pods.assertFinds("metric");
    assert.equal(member.running!.server.ingester!.lifecycle.losses!.current, undefined);
  }
});

for (const [factor, damagedCount] of [
  [3, 2],
  [1, 1],
] as const) {
  test(`queries fail until the loss is accepted if ${damagedCount} of ${factor} WALs are damaged`, async () => {
    const pods = await new Pods({ [FACTOR_KEY]: factor }).start();
    await pods.push(30, (line) => line);
    const damaged = pods.members.slice(-damagedCount);
    await loseWals(pods, damaged);
    for (const waitMs of [1000, 30_000]) {
      await pods.wait(waitMs);
      for (const kind of ["forward", "metric"] as const)
        await assert.rejects(pods.query(kind), /the WAL of ingester \S+ was damaged/);
    }
    for (const { running } of damaged)
      assert.ok(await pods.run(running!.server.ingester!.lifecycle.acceptLoss()));
    assert.notDeepEqual(await pods.query("forward"), []);
  });
}

test("members that restart on their own disks cause no flush", async () => {
  const pods = await new Pods(KEEPS_WAL).start();
  await pods.push(STREAMS);
  for (const member of [...pods.members, ...pods.members]) {
    await pods.run(pods.cluster.stop(member));
    await pods.start([member]);
  }
  assert.deepEqual(await pods.listStored(), []);
});

test("results are whole during and after a rise of the replication factor", async () => {
  const pods = await new Pods({ ...KEEPS_WAL, [FACTOR_KEY]: 1 }).start();
  await pods.push(60, (line) => line % 30);
  for (const member of pods.members) {
    await pods.run(pods.cluster.stop(member));
    member.config = { [FACTOR_KEY]: 3 };
    await pods.start([member]);
    await assertWholeWithSlow(pods, pods.members[2]!);
  }
  await pods.wait(10_000);
  pods.cluster.kill(pods.members[2]!);
  await pods.assertFinds("forward");
});

test("results are whole if only a distributor has a lower replication factor", async () => {
  const pods = await new Pods().start();
  const distributor: SimMember = {
    ...pods.cluster.members[3]!,
    roles: ["distributor"],
    config: { [FACTOR_KEY]: 1 },
  };
  await pods.start([distributor]);
  await pods.push(60, (line) => line % 30, distributor);
  await assertWholeWithSlow(pods, pods.members[2]!);
  await pods.wait(45_000);
  pods.cluster.kill(pods.members[2]!);
  await pods.assertFinds("forward");
});

test("a querier whose index differs from that of the ingesters warns", async () => {
  const pods = new Pods();
  pods.members[2]!.indexPrefix = "other/";
  await pods.start();
  await pods.push(STREAMS);
  await pods.assertFinds("forward");
  await assert.rejects(
    pods.query("forward", undefined, pods.members[2]),
    /differ in schema_config/,
  );
});

test("a separate querier warns if all ingesters miss their store", async () => {
  const pods = await new Pods().start();
  const ownStore = new MemoryObjectStore();
  const querier: SimMember = { ...pods.cluster.members[3]!, roles: ["querier"], ownStore };
  await pods.push(STREAMS);
  for (const member of pods.members) pods.cluster.kill(Object.assign(member, { ownStore }));
  await pods.start([...pods.members, querier]);
  await assert.rejects(pods.query("forward", undefined, querier), /confirm_store/);
});

for (const checks of [true, false]) {
  test(`a peer at a dead member's address counts once, if it ${checks ? "checks" : "ignores"} the addressee`, async (t) => {
    if (!checks)
      t.after(patch(Addressing.prototype, { guard: (handlers: RpcHandlers) => handlers }));
    const pods = await new Pods().start();
    const [peer, dead, holder] = pods.members as Three;
    pods.cluster.kill(peer);
    await pods.push(STREAMS, undefined, holder);
    pods.cluster.kill(dead);
    await pods.wait(3000);
    [peer.host, dead.host] = [dead.host, peer.host];
    await pods.run(pods.cluster.start(peer));
    await assertWholeWithSlow(pods, holder);
    pods.cluster.kill(holder);
    await assert.rejects(pods.push(STREAMS));
  });
}

test("an ingester of another cluster with a dead member's name and address gets no lines", async () => {
  const pods = await new Pods().start();
  pods.cluster.kill(pods.members[1]!);
  const stranger = createStranger(pods.members[1]!);
  await pods.run(pods.cluster.start(stranger));
  await pods.push(STREAMS);
  assert.deepEqual(stranger.running!.server.ingester!.ingester.tenants(), []);
});

for (const names of ["the same", "new"]) {
  test(`a rollout onto empty disks under ${names} names loses no line`, async () => {
    const pods = await new Pods({
      ...KEEPS_WAL,
      "ingester.lifecycler.min_ready_duration": 0n,
      "ingester_client.remote_timeout": msToNs(20_000),
    }).start();
    await pods.push(STREAMS);
    for (const member of pods.members) {
      await pods.run(pods.cluster.stop(member));
      const name = names === "new" ? `new-${member.name}` : member.name;
      Object.assign(member, { name, disk: new SimDisk(), indexFolder: new MemoryObjectStore() });
      await pods.run(pods.cluster.start(member));
    }
    await pods.replaceAll();
    await pods.assertFinds("forward");
  });
}

test("a member on an empty disk becomes ready while another one is down", async () => {
  const pods = await new Pods().start();
  await pods.push(STREAMS);
  pods.cluster.kill(pods.members[1]!);
  pods.cluster.kill(pods.members[2]!, { losesDisk: true });
  await pods.run(pods.cluster.start(pods.members[2]!));
  assert.equal((await pods.listStored()).length, STREAMS);
});

for (const fault of ["frozen", "cut off"]) {
  test(`a member that was ${fault} repeats the delete request that it missed`, async () => {
    const pods = new Pods({
      "compactor.retention_enabled": true,
      "compactor.compaction_interval": msToNs(10_000),
      "compactor.delete_request_cancel_period": msToNs(1000),
      "compactor.retention_delete_delay": 0n,
    });
    const [first, second, away] = pods.members as Three;
    for (const member of [second, away]) Object.assign(member, { roles: ["ingester"] });
    await pods.start();
    await pods.push(STREAMS);
    const setAway = (isAway: boolean) => {
      if (fault === "frozen") away.running!.clock.setPaused(isAway);
      // A member that can still reach the store flushes at once, and so misses nothing.
      else away.isPartitioned = away.failsUploads = isAway;
    };
    setAway(true);
    await pods.wait(45_000);
    const { requests } = first.running!.server;
    const nowMs = pods.cluster.clock.nowMs();
    const times = { startMs: nowMs - 7_200_000, endMs: nowMs, createdMs: nowMs - 60_000 };
    const request = {
      tenant: SINGLE_TENANT,
      id: "0000abcd",
      part: 0,
      query: '{app="x"}',
      ...times,
    };
    await pods.run(requests.add([{ ...request, status: "received" }]));
    await pods.wait(30_000);
    assert.deepEqual(await pods.listStored(), []);
    setAway(false);
    await pods.wait(120_000);
    await pods.flush();
    assert.deepEqual(await pods.listStored(), []);
  });
}
