/**
 * Tests when an ingester serves alone, and that it flushes when it meets a peer. Until then its
 * lines have one replica, so a query that reads a quorum of ingesters could miss them.
 */
import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { test } from "node:test";
import { until } from "../../../adapters/runtime/bun/testing/until.ts";
import { msToNs } from "../../../core/model/time.ts";
import { inProcessCluster } from "../../testing/in-process-cluster.ts";
import { pushLines } from "../../testing/process.ts";

const MEMBERS = ["write-0", "write-1"];
const SETTINGS = {
  common: { replication_factor: 3 },
  ingester: { wal: { flush_on_shutdown: false } },
};

/** Starts the first member with itself as its only seed. */
async function startAlone(cluster: Awaited<ReturnType<typeof inProcessCluster>>): Promise<string> {
  const seeds = (await cluster.load("write-0")).loaded.config.list("memberlist.join_members");
  return await cluster.start("write-0", { memberlist: { join_members: seeds.slice(0, 1) } });
}

function pushOneLine(url: string): Promise<void> {
  return pushLines(url, { app: "shop" }, [[msToNs(Date.now()), "accepted while alone"]]);
}

/** Whether the store has an index file, which is the last thing that a flush writes. */
async function hasFlushed(clusterFolder: string): Promise<boolean> {
  const paths = await readdir(`${clusterFolder}/store`, { recursive: true });
  return paths.some((path) => path.endsWith(".tsdb.gz"));
}

test("a running ingester flushes when its first peer joins", async () => {
  await using cluster = await inProcessCluster(MEMBERS, SETTINGS);
  await pushOneLine(await startAlone(cluster));
  assert.equal(await hasFlushed(cluster.folder), false);

  await cluster.start("write-1");
  await until("the line is flushed", () => hasFlushed(cluster.folder));
});

test("an ingester that meets its first peer while starting flushes the replayed lines", async () => {
  await using cluster = await inProcessCluster(MEMBERS, SETTINGS);
  await pushOneLine(await startAlone(cluster));
  await cluster.stop("write-0");
  await cluster.start("write-1");
  assert.equal(await hasFlushed(cluster.folder), false);

  await cluster.start("write-0");
  await until("the line is flushed", () => hasFlushed(cluster.folder));
});

const withMembership = (membership: string) => ({ ingester: { lifecycler: { membership } } });
const isAccepted = (url: string) =>
  pushOneLine(url).then(
    () => true,
    () => false,
  );

test("with membership single, an ingester serves alone although it has had a peer", async () => {
  await using cluster = await inProcessCluster(MEMBERS, SETTINGS);
  const url = await cluster.start("write-0", withMembership("single"));
  await pushOneLine(url);
  await cluster.start("write-1");
  await until("the line is flushed", () => hasFlushed(cluster.folder));
  await cluster.stop("write-1");
  await until("pushes are accepted again", () => isAccepted(url));

  await cluster.stop("write-0");
  await pushOneLine(await cluster.start("write-0", withMembership("single")));
});

test("with membership cluster, a new ingester neither serves nor is ready alone", async () => {
  await using cluster = await inProcessCluster(MEMBERS, SETTINGS);
  const url = await cluster.start("write-0", withMembership("cluster"));
  const fetchReadiness = async () => (await fetch(`${url}/ready`)).text();
  assert.equal(await isAccepted(url), false);
  assert.match(await fetchReadiness(), /quorum/);

  await cluster.start("write-1", withMembership("cluster"));
  await until("there is a quorum", async () => !/quorum/.test(await fetchReadiness()));
  await until("pushes are accepted", () => isAccepted(url));
});

test("a new ingester that cannot join its seeds neither accepts lines nor answers without them", async () => {
  await using cluster = await inProcessCluster(MEMBERS, SETTINGS);
  const ingesterAndQuerier = { target: "all" };
  const getStatuses = async (url: string) => ({
    isAccepted: await isAccepted(url),
    query: (await fetch(`${url}/loki/api/v1/labels`)).status,
    readiness: await (await fetch(`${url}/ready`)).text(),
  });
  const early = await getStatuses(await cluster.start("write-1", ingesterAndQuerier));
  assert.deepEqual([early.isAccepted, early.query >= 500], [false, true]);
  assert.doesNotMatch(early.readiness, /refuses/);
  await cluster.stop("write-1");

  await cluster.start("write-0");
  const mislabelled = { ...ingesterAndQuerier, memberlist: { cluster_label: "typo" } };
  const url = await cluster.start("write-1", mislabelled);
  await until("the refusal is reported", async () =>
    /refuses this member.*cluster_label/.test((await getStatuses(url)).readiness),
  );
  const refused = await getStatuses(url);
  assert.deepEqual([refused.isAccepted, refused.query >= 500], [false, true]);
});
