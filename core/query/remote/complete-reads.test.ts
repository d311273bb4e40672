/** Tests the querier's rule against scripted statuses. The cluster simulation covers real ones. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_RING } from "../../cluster/ring/ring.ts";
import { handleUnary } from "../../cluster/rpc/call.ts";
import { QUERIER } from "../../cluster/rpc/methods.ts";
import { PeerPool } from "../../cluster/rpc/peer-pool.ts";
import type { Quorum } from "../../cluster/rpc/quorum.ts";
import { newScanStats } from "../../model/stats.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { RingIdentity } from "../../ports/ring.ts";
import { TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { CompleteReads } from "./complete-reads.ts";

/** Creates a ring of three ingesters, of which those in `down` refuse calls. */
function setup(down: readonly number[] = []) {
  const { ring, net, clock, links } = new TestIngesters(3);
  const statuses = ring.instances().map(({ address }) => {
    const status = {
      epoch: "first",
      departures: 0,
      isIncomplete: false,
      lowestFactor: 0,
      indexes: [],
      storeMismatch: "",
      roster: [] as RingIdentity[],
    };
    net.listen(
      address,
      handleUnary(QUERIER.chunkIds, async () => ({ status, chunkIDs: [address] })),
    );
    return status;
  });
  for (const index of down) links.set(`ingester-${index}`, "refused");
  const peers = new PeerPool({
    dialer: net.dialer("querier"),
    clock,
    checkIntervalMs: 0,
    checkTimeoutMs: 0,
  });
  let expiries = 0;
  const reads = new CompleteReads({
    ring,
    peers,
    clock,
    replication: DEFAULT_RING,
    expireListings: () => expiries++,
  });
  const listResponders = async (quorum: Quorum) =>
    (await quorum.unary(QUERIER.chunkIds, {})).flatMap(({ chunkIDs }) => chunkIDs);
  const read = async () => {
    const stats = newScanStats();
    const select = { tenant: SINGLE_TENANT, matchers: [], from: 0n, through: 1n, stats };
    const { value } = await reads.run(select, async ({ quorum, callLater }) => ({
      responders: await listResponders(quorum),
      fetchLater: () => callLater(listResponders),
    }));
    return { ...value, warnings: stats.warnings, expiries };
  };
  return { statuses, read };
}

test("a read includes a further ingester in place of an incomplete one", async () => {
  const { statuses, read } = setup();
  assert.deepEqual((await read()).responders, ["ingester-0", "ingester-1"]);
  statuses[0]!.isIncomplete = true;
  const { responders, warnings } = await read();
  assert.ok(responders.includes("ingester-2"));
  assert.deepEqual(warnings, []);
});

test("a read warns if one ingester is down and another is incomplete or outside the ring", async () => {
  const { statuses, read } = setup([2]);
  assert.deepEqual((await read()).warnings, []);
  statuses[0]!.isIncomplete = true;
  assert.match((await read()).warnings.join(), /may be missing.*: ingester-0, ingester-2$/);
  statuses[0]!.isIncomplete = false;
  statuses[1]!.roster.push({ id: "left", address: "left", zone: "" });
  assert.match((await read()).warnings.join(), /may be missing.*: ingester-2, left$/);
});

test("listings expire after a restart or a departure that the ring does not show", async () => {
  const { statuses, read } = setup([2]);
  const { expiries } = await read();
  assert.equal((await read()).expiries, expiries);
  statuses[0]!.epoch = "second";
  assert.equal((await read()).expiries, expiries + 1);
  statuses[1]!.departures++;
  assert.equal((await read()).expiries, expiries + 2);
});

test("a later fetch warns if it depends on an ingester that has restarted meanwhile", async () => {
  const { statuses, read } = setup([2]);
  const { fetchLater, warnings } = await read();
  await fetchLater();
  assert.equal(warnings.length, 0);
  statuses[0]!.epoch = "second";
  await fetchLater();
  assert.match(warnings.join(), /may be missing/);
});

test("a later fetch includes a further ingester in place of one that no longer counts", async () => {
  for (const change of [{ epoch: "second" }, { isIncomplete: true }]) {
    const { statuses, read } = setup();
    const { fetchLater, warnings } = await read();
    // The read has not heard from this one, so it counts only if it has been running for long.
    statuses[2]!.epoch = "";
    Object.assign(statuses[0]!, change);
    assert.ok((await fetchLater()).includes("ingester-2"));
    assert.deepEqual(warnings, []);
  }
});
