/** Tests how the replicas of a cluster divide the work of indexing, storing and querying. */

import assert from "node:assert/strict";
import { createTestWithFastPaths } from "../../../fixtures/fast-paths.ts";
import { byKey } from "../../ingest/recent/planned-chunk.ts";
import { Pacer } from "../../lib/concurrency/pacer.ts";
import { configureFastPaths, takeFastPathUses } from "../../model/fast-paths.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import type { SimMember } from "./testing/cluster.ts";
import { Pods, STREAMS } from "./testing/pods.ts";
import { AMPLE_BUDGET_BYTES } from "./testing/sim-server.ts";

// These tenants would otherwise have a single owner.
const test = createTestWithFastPaths("smallTenants=off");

const sum = (counts: readonly number[]) => counts.reduce((total, count) => total + count, 0);

test("replicas store each line once, also if one of them has missed some", async () => {
  const pods = await new Pods().start();
  await pods.push(90);
  await pods.pushWithout(pods.members[1]!, 45);
  await pods.push(90);
  await pods.flush();
  assert.equal(sum(await pods.listStored()), pods.lines.length);
  await pods.replaceAll();
  await pods.assertFinds("forward");
});

test("the chunks of a replica that leaves are uploaded once", async () => {
  const pods = new Pods({
    "ingester.sync_period": msToNs(300_000),
    "ingester.sync_min_utilization": 0,
  });
  const objects = new MemoryObjectStore();
  for (const member of pods.members) member.ownStore = objects;
  await pods.start();
  const put = objects.put.bind(objects);
  const uploads: string[] = [];
  objects.put = (key, ...rest) => {
    if (key.startsWith(`${SINGLE_TENANT}/`)) uploads.push(key);
    return put(key, ...rest);
  };
  await pods.push(450, (line) => line % 30);
  // The owners upload the closed chunks now, and would index them later.
  await pods.wait(30_000);
  await pods.run(pods.cluster.stop(pods.members[1]!));
  await pods.flush([pods.members[0]!, pods.members[2]!]);
  const chunks = await pods.listStored();
  assert.equal(sum(chunks), pods.lines.length);
  assert.equal(uploads.length, chunks.length);
});

test("during a long flush, a replica adopts chunks before their owner has released them", async () => {
  const pods = new Pods();
  const objects = new MemoryObjectStore();
  for (const member of pods.members) member.ownStore = objects;
  await pods.start();
  await pods.push(150, (line) => line);
  const { clock } = pods.cluster;
  const put = objects.put.bind(objects);
  objects.put = async (key, ...rest) => {
    if (key.startsWith(`${SINGLE_TENANT}/`)) await clock.sleep(4000);
    return await put(key, ...rest);
  };
  const ingesters = pods.members.map(({ running }) => running!.server.ingester!);
  const [chunks] = ingesters.map(({ ingester }) => {
    Object.assign(ingester.deps.settings, { flushBatchStreams: 3, concurrentFlushes: 1 });
    return [...ingester.lines.chunks.values()].sort(byKey);
  });
  const flushed = Promise.all(ingesters.map(({ lifecycle }) => lifecycle.flusher.flush()));
  await pods.wait(120_000);
  assert.ok(!chunks!.at(-1)!.indexed, "the flush is still running");
  assert.ok(chunks!.slice(0, 20).every(({ indexed }) => indexed));
  await pods.run(flushed);
  assert.equal(sum(await pods.listStored()), pods.lines.length);
  await pods.replaceAll();
  await pods.assertFinds("forward");
});

test("a replica that lags in a flush leaves open the chunks that began after the request", async () => {
  const pods = new Pods();
  const objects = new MemoryObjectStore();
  for (const member of pods.members) member.ownStore = objects;
  await pods.start();
  await pods.push(60, (line) => line);
  const put = objects.put.bind(objects);
  objects.put = async (key, ...rest) => {
    if (key.startsWith(`${SINGLE_TENANT}/`)) await pods.cluster.clock.sleep(2000);
    return await put(key, ...rest);
  };
  const ingesters = pods.members.map(({ running }) => running!.server.ingester!);
  Object.assign(ingesters[0]!.ingester.deps.settings, { flushBatchStreams: 1 });
  const flushed = Promise.all(ingesters.map(({ lifecycle }) => lifecycle.flusher.flush()));
  // The other replicas have closed all chunks by now.
  await pods.wait(1000);
  await pods.push(60, (line) => line % 60);
  await pods.run(flushed);
  assert.deepEqual(await pods.listStored(), Array(60).fill(1));
  await pods.flush();
  assert.deepEqual(await pods.listStored(), Array(120).fill(1));
  await pods.replaceAll();
  await pods.assertFinds("forward");
});

test("a replica stores the lines of an owner that cannot", async () => {
  for (const fault of ["failsUploads", "isPartitioned"] as const) {
    const pods = await new Pods().start();
    await pods.push(90);
    pods.members[1]![fault] = true;
    await pods.flush([pods.members[0]!]);
    assert.equal(sum(await pods.listStored()), pods.lines.length, fault);
  }
});

test("replicas that each have a store of their own all store every line", async () => {
  const pods = new Pods();
  for (const member of pods.members) member.ownStore = new MemoryObjectStore();
  await pods.start();
  await pods.push(90);
  await pods.flush();
  for (const member of pods.members) assert.equal(sum(await pods.listStored(member)), 90);
});

test("replicas keep their copies of what one of them has put in another index", async () => {
  const pods = new Pods();
  pods.members[2]!.indexPrefix = "other/";
  await pods.start();
  await pods.push(90, (line) => line % 30);
  await pods.flush();
  for (const member of pods.members) assert.equal(sum(await pods.listStored(member)), 90);
});

test("replicas cut their chunks at the same lines, whenever they have started", async () => {
  const pods = await new Pods({
    "ingester.sync_period": msToNs(100_000),
    "ingester.sync_min_utilization": 0,
  }).start();
  await pods.push(250, () => 0);
  pods.cluster.kill(pods.members[1]!);
  await pods.start([pods.members[1]!]);
  await pods.push(250, () => 0);
  await pods.flush();
  const chunks = await pods.listStored();
  assert.equal(sum(chunks), 500);
  assert.ok(chunks.length <= 6 && Math.max(...chunks) === 100, `chunks of ${chunks} lines`);
});

test("only the owner of a stream indexes its recent lines", async () => {
  const pods = await new Pods({ "storage_config.index_segments": true }).start();
  await pods.push(1800);
  const ingesters = pods.members.map(({ running }) => running!.server.ingester!.ingester);
  await pods.run(Promise.all(ingesters.map((ingester) => ingester.seal())));
  await pods.assertFinds("metric");
  await pods.wait(20_000);
  const groups = ingesters
    .flatMap(({ lines }) => lines.parts)
    .flatMap(({ index }) => index?.groups.get(SINGLE_TENANT) ?? []);
  assert.equal(sum(groups.map(({ group }) => group.rows)), pods.lines.length);
});

test("a replica indexes a stream if its owner is absent, but not if that lacks a push", async () => {
  const pods = await new Pods().start();
  const countStandIns = () =>
    pods.members
      .flatMap(({ running }) => [...(running?.server.ingester?.ingester.instances() ?? [])])
      .flatMap((instance) => [...instance.streams()])
      .filter(({ answeredMs }) => answeredMs !== undefined).length;
  await pods.push(90);
  await pods.pushWithout(pods.members[1]!, 90);
  await pods.assertFinds("metric");
  assert.equal(countStandIns(), 0);
  pods.cluster.kill(pods.members[1]!);
  await pods.assertFinds("metric");
  assert.ok(countStandIns() > 0);
});

test("a small tenant has one owner, and several from when it grows until hours later", async () => {
  configureFastPaths("smallTenants.maxBytes=20000");
  const pods = await new Pods().start();
  const countOwners = () =>
    pods.members.filter(({ running }) => {
      const { ingester } = running!.server.ingester!;
      const streams = [...ingester.find(SINGLE_TENANT)!.streams()];
      return streams.some((stream) => !ingester.ownership!.locate(SINGLE_TENANT, stream).rank);
    }).length;
  await pods.push(90, (line) => line % 30);
  assert.equal(countOwners(), 1);
  for (const member of pods.members.slice(1)) await pods.pushWithout(member, 9);
  await pods.push(1800, (line) => line % 300);
  assert.equal(countOwners(), 3);
  for (const kind of ["backward", "metric"] as const) await pods.assertFinds(kind);
  await pods.flush();
  assert.equal(sum(await pods.listStored()), pods.lines.length);

  const { ownership } = pods.members[0]!.running!.server.ingester!.ingester;
  const { clock } = pods.cluster;
  const nowMs = clock.nowMs.bind(clock);
  const countPlacements = async (hoursLater: number) => {
    await pods.wait(1000);
    clock.nowMs = () => nowMs() + hoursLater * 3_600_000;
    ownership!.refresh();
    clock.nowMs = nowMs;
    const locate = (_: unknown, index: number) =>
      ownership!.locate(SINGLE_TENANT, {
        labelText: `{a="${index}"}`,
        token: undefined,
        placement: undefined,
      });
    return new Set(Array.from({ length: 30 }, locate)).size;
  };
  assert.ok((await countPlacements(2)) > 1);
  assert.equal(await countPlacements(4), 1);
});

/** Gives each member a part of three frames. The returned function damages the first member's. */
async function startWithParts() {
  const pods = await new Pods().start();
  const padding = (number: number) => `${number} `.repeat(700);
  pods.formatLine = (number) => `line${number}; ${padding(number)}`;
  await pods.push(90);
  const getRole = ({ running } = pods.members[0]!) => running!.server.ingester!;
  await pods.run(Promise.all(pods.members.map((member) => getRole(member).ingester.seal())));
  const damage = async () => {
    const { lines } = getRole().ingester;
    pods.members[0]!.disk.corrupt(lines.parts[0]!.path, (bytes) => bytes.fill(0, 10, 20));
    await pods.run(lines.readChunks([...lines.chunks.values()], new Pacer(pods.cluster.clock)));
    assert.equal(lines.parts[0]!.lostFrames.size, 1);
  };
  return { pods, getRole, damage };
}

test("damage to a part whose chunks are stored is no loss, and hides no line", async () => {
  const { pods, getRole, damage } = await startWithParts();
  await pods.flush();
  await damage();
  assert.equal(getRole().lifecycle.losses!.current, undefined);
  for (const member of pods.members)
    assert.equal((await pods.query("forward", undefined, member)).length, pods.lines.length);
});

test("a chunk that has lost all its rows does not outlast a restart", async () => {
  const { pods, getRole, damage } = await startWithParts();
  for (const member of pods.members) member.failsUploads = true;
  await damage();
  await pods.wait(15_000);
  pods.cluster.kill(pods.members[0]!);
  for (const member of pods.members) member.failsUploads = false;
  await pods.start([pods.members[0]!]);
  await pods.flush();
  assert.equal(getRole().ingester.listUnindexedChunks().length, 0);
  assert.equal((await pods.query("forward")).length, pods.lines.length);
});

test("a query finds the lines that an owner has missed", async () => {
  const pods = await new Pods().start();
  await pods.push(900);
  await pods.pushWithout(pods.members[1]!, 90);
  await pods.push(900);
  await pods.pushWithout(pods.members[2]!, 90);
  for (const kind of ["forward", "backward", "metric"] as const) await pods.assertFinds(kind);
});

test("a limit gives the first lines, however they are spread over the owners", async () => {
  const pods = await new Pods().start();
  await pods.push(300, () => 1);
  await pods.push(900);
  await pods.push(300, () => 2);
  const byNumber = (a: string, b: string) => Number(a.slice(4, -1)) - Number(b.slice(4, -1));
  for (const limit of [1, 100, 290, 500, 1499]) {
    const [first, last] = [await pods.query("forward", limit), await pods.query("backward", limit)];
    assert.deepEqual(first.sort(byNumber), pods.lines.slice(0, limit));
    assert.deepEqual(last.sort(byNumber), pods.lines.slice(-limit));
  }
});

test("a query that parses all text is spread at a fraction of the size, also within a row group", async () => {
  const pods = new Pods({ "storage_config.index_segments": true });
  for (const member of pods.members) member.budgetBytes = AMPLE_BUDGET_BYTES;
  await pods.start();
  await pods.push(2400, (line) => line % 30);
  await pods.flush();
  await pods.wait(30_000);
  await pods.replaceAll();
  // The index counts each of the 30 chunks as 1 KiB.
  for (const [minBytes, shares] of [
    [128 << 10, 2],
    [1 << 20, 0],
  ]) {
    configureFastPaths(`spread.minBytes=${minBytes},paneReuse=off`);
    takeFastPathUses();
    await pods.assertFinds("metric");
    assert.equal(takeFastPathUses().spread ?? 0, shares);
  }
});

test("stored lines are spread over the queriers, and a dead or slow one changes no result", async () => {
  const pods = await new Pods({ "storage_config.index_segments": false }).start();
  await pods.push(360, (line) => line % 30);
  await pods.flush();
  await pods.replaceAll();
  configureFastPaths("spread.minBytes=0,paneReuse=off");
  const countShares = async () => {
    takeFastPathUses();
    await pods.assertFinds("metric");
    return takeFastPathUses().spread ?? 0;
  };
  assert.equal(await countShares(), 2);
  for (const fault of [{ delayMs: 30_000 }, { isPartitioned: true }]) {
    Object.assign(pods.members[1]!, fault);
    const startMs = pods.cluster.clock.ticksMs();
    assert.equal(await countShares(), 2);
    assert.ok(pods.cluster.clock.ticksMs() - startMs < 5000);
    assert.equal(await countShares(), 1);
    Object.assign(pods.members[1]!, { delayMs: 0, isPartitioned: false });
    await pods.wait(65_000);
    assert.equal(await countShares(), 2);
  }
});

test("a ranking counts the lines of a failed querier's share, and those of every pass", async () => {
  const pods = new Pods({ "storage_config.index_segments": true });
  pods.formatLine = (number) => `line=${number} user=u${number % 7 < 4 ? 0 : number % 7}`;
  for (const member of pods.members) member.budgetBytes = AMPLE_BUDGET_BYTES;
  await pods.start();
  await pods.push(700, (line) => line % 30);
  await pods.flush();
  await pods.wait(30_000);
  await pods.replaceAll();
  const rank = async (member: SimMember) => {
    const query = 'topk(1, sum by (user) (count_over_time({app="x"} | logfmt [2h])))';
    const time = pods.cluster.clock.now();
    const request = { kind: "instant", query, time, limit: 1, direction: "backward" } as const;
    const prepared = member.running!.server.querier!.prepare([SINGLE_TENANT], request);
    const { result } = await pods.run(prepared.run(new AbortController().signal));
    return (
      result.kind === "vector" && result.samples.map(({ labels, value }) => `${labels} ${value}`)
    );
  };
  configureFastPaths("spread.minBytes=0,paneReuse=off");
  takeFastPathUses();
  for (const member of pods.members) {
    const others = pods.members.filter((other) => other !== member);
    for (const other of others) other.unreadable = "chunks";
    for (const other of others) other.delayMs = 3000;
    assert.deepEqual(await rank(member), ["user,u0 400"], `shares of ${member.name}`);
    for (const other of others) Object.assign(other, { unreadable: undefined, delayMs: 0 });
    await pods.wait(65_000);
  }
  assert.ok(takeFastPathUses().spread! > 0);
  configureFastPaths("streamPasses.memoryFraction=0,streamPasses.minStreams=10,paneReuse=off");
  assert.deepEqual(await rank(pods.members[0]!), ["user,u0 400"], "passes");
  assert.ok(takeFastPathUses().streamPasses! > 0);
});

test("a querier caches no share that it could not read", async () => {
  for (const hasSegments of [false, true]) {
    const pods = await new Pods({ "storage_config.index_segments": hasSegments }).start();
    await pods.push(360, (line) => line % 30);
    await pods.flush();
    await pods.wait(30_000);
    await pods.replaceAll();
    configureFastPaths("spread.minBytes=0");
    for (const member of pods.members) member.unreadable = "chunks";
    await assert.rejects(pods.query("metric"), /simulated outage/);
    for (const member of pods.members) member.unreadable = undefined;
    await pods.wait(65_000);
    await pods.assertFinds("metric");
  }
});

test("a refreshed log query is continued by each ingester, and stays exact when one is lost", async () => {
  const pods = await new Pods().start();
  pods.logQuery = '{app="x"} != "7"';
  const assertNewest = async () => {
    const expected = pods.lines.filter((line) => !line.includes("7")).slice(-200);
    assert.deepEqual((await pods.query("backward", 200)).sort(), expected.sort());
  };
  await pods.push(900);
  await assertNewest();
  await pods.push(20);
  takeFastPathUses();
  await assertNewest();
  assert.equal(takeFastPathUses().rowReuse, 1 + pods.members.length, "the querier and ingesters");
  await pods.pushWithout(pods.members[1]!, 20);
  await assertNewest();
  await pods.flush();
  await pods.push(20);
  await assertNewest();
  pods.cluster.kill(pods.members[2]!);
  await pods.push(20);
  await assertNewest();
});

test("repeated urgent requests do not make waiting replicas start each other's sweeps", async (t) => {
  const pods = await new Pods().start();
  await pods.push(STREAMS);
  const { flusher } = pods.members[0]!.running!.server.ingester!.lifecycle;
  const requestSweep = t.mock.method(flusher, "requestSweep", () => {});
  const streams = Array.from({ length: STREAMS }, (_, stream) => ({
    tenant: SINGLE_TENANT,
    labels: `{app="x", stream="${stream}"}`,
    isUrgent: true,
    minTime: 0n,
    maxTime: pods.cluster.clock.now(),
  }));
  const ask = () =>
    flusher.sharing!.respond({ id: pods.members[1]!.name, streams, isLeaving: false });
  for (let count = 0; count < 10; count++) ask();
  assert.equal(requestSweep.mock.callCount(), 1);
  await pods.wait(1000);
  ask();
  assert.equal(requestSweep.mock.callCount(), 2);
});

test("a member that restarts alone remembers who else may hold lines", async () => {
  const pods = await new Pods().start();
  const [holder, lagging, replaced] = pods.members as [SimMember, SimMember, SimMember];
  pods.cluster.kill(lagging);
  await pods.push(STREAMS);
  pods.cluster.kill(holder);
  pods.cluster.kill(replaced, { losesDisk: true });
  await pods.wait(3000);
  for (const member of [lagging, replaced]) {
    void pods.cluster.start(member);
    await pods.wait(15_000);
  }
  await assert.rejects(pods.query("forward", undefined, lagging), /recent lines may be missing/);
  await pods.start([holder]);
  assert.deepEqual((await pods.query("forward", undefined, lagging)).sort(), pods.lines.toSorted());
});

test("a stopping replica keeps serving while the others need it for a quorum", async () => {
  const pods = await new Pods().start();
  const { cluster, members } = pods;
  await pods.run(cluster.stop(members[1]!));
  const stopped = cluster.stop(members[2]!);
  for (let second = 0; second < 20; second++) {
    await pods.push(9);
    await pods.wait(500);
  }
  await pods.assertFinds("forward");
  await pods.start([members[1]!]);
  assert.equal(members[2]!.running, undefined);
  await stopped;
  await pods.push(9);
  await pods.assertFinds("forward");
});

test("replicas that stop together go one at a time, unless all do", async () => {
  const pods = await new Pods().start();
  const { cluster, members } = pods;
  const countRunning = () => members.filter(({ running }) => running).length;
  for (const member of members.slice(1)) void cluster.stop(member);
  await pods.wait(20_000);
  assert.equal(countRunning(), 2);
  await pods.push(9);
  void cluster.stop(members[0]!);
  await pods.wait(15_000);
  assert.equal(countRunning(), 0);
});

test("a replica that waits for a quorum in vain still flushes within its timeout", async () => {
  const pods = await new Pods().start();
  const { cluster, members } = pods;
  await pods.run(cluster.stop(members[1]!));
  await pods.push(9);
  void cluster.stop(members[2]!);
  await pods.wait(60_000);
  assert.equal(members[2]!.running, undefined);
  await pods.replaceAll();
  await pods.assertFinds("forward");
});

test("another replica indexes and answers for the many streams of an owner that missed pushes", async () => {
  const pods = await new Pods({ "storage_config.index_segments": true }).start();
  const pickStream = (line: number) => line % 600;
  await pods.push(1200, pickStream);
  pods.cluster.kill(pods.members[1]!);
  await pods.push(600, pickStream);
  await pods.wait(3000);
  await pods.start([pods.members[1]!]);
  await pods.push(600, pickStream);
  const ingesters = pods.members.map(({ running }) => running!.server.ingester!.ingester);
  await pods.run(Promise.all(ingesters.map((ingester) => ingester.seal())));
  await pods.wait(20_000);
  for (const kind of ["metric", "forward", "backward"] as const) {
    await pods.assertFinds(kind);
    await pods.wait(10_000);
  }
  const indexed = [ingesters[0]!, ingesters[2]!]
    .flatMap(({ lines }) => [...lines.chunks.values()])
    .filter(({ firstIndexedPart, firstPart }) => firstIndexedPart <= firstPart);
  assert.equal(new Set(indexed.map(({ stream }) => stream.labelText)).size, 600);
});

test("a tenant is still large after a restart of its replicas", async () => {
  configureFastPaths("smallTenants.maxBytes=20000");
  const pods = await new Pods().start();
  await pods.push(3000, (line) => line % 300);
  for (const member of pods.members) pods.cluster.kill(member);
  await pods.start();
  for (const { running } of pods.members) {
    const { ingester } = running!.server.ingester!;
    const streams = [...ingester.find(SINGLE_TENANT)!.streams()];
    ingester.ownership!.refresh();
    const owned = streams.filter(
      (stream) => !ingester.ownership!.locate(SINGLE_TENANT, stream).rank,
    );
    assert.ok(owned.length > 0 && owned.length < 300, `${owned.length} streams`);
  }
});
