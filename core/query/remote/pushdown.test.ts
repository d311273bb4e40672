/**
 * Tests metric queries that ingesters aggregate themselves (pushdown). The results must equal those
 * over a single complete copy of the data, with few lines sent over the network.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import type { DeleteRequest } from "../../model/delete-request.ts";
import { literalTenant, SINGLE_TENANT, type Tenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import {
  createReplicaCluster,
  randomReplicas,
  replicaEntries,
} from "../../server/routes/testing/replicas.ts";
import {
  createLayoutQuerier,
  EPOCH,
  isSameMatrix,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { settle } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import type { Querier } from "../engine/querier.ts";
import type { TestEntry } from "../engine/scan/memory-scanner.ts";

const COUNT_QUERY = 'sum(count_over_time({app="x"}[1m]))';
const QUERIES = [
  'sum by (side) (bytes_over_time({app="x"}[2s]))',
  'sum by (pod) (rate({app="x"} |= "error" [5s]))',
  'sum by (level) (sum_over_time({app="x"} | logfmt | unwrap n [7s]))',
  'quantile_over_time(0.9, {app="x"} | logfmt | unwrap n [9s] offset 1s) by (pod)',
  'sum(count_over_time({app="x"} | pattern "n=<n> <_>" | n > 40 [3s])) / sum(rate({app="x"}[4s]))',
  'sum(count_over_time({app="x"} |~ "[0-7] level=(info|warn)" [5s]))',
  'sum(absent_over_time({app="x", pod="slow"}[1s]))',
];

/** Returns the sample values of an instant query, by default the line count of the first minute. */
async function queryValues(
  querier: Querier,
  overrides = {},
  tenants: readonly Tenant[] = [SINGLE_TENANT],
) {
  const time = EPOCH + 60n * SECOND;
  const request = {
    kind: "instant",
    query: COUNT_QUERY,
    time,
    limit: 1,
    direction: "forward",
  } as const;
  const run = querier.prepare(tenants, { ...request, ...overrides });
  const { result } = await run.run(new AbortController().signal);
  return result.kind === "vector" ? result.samples.map(({ value }) => value) : [];
}

function sumLineBytes(entries: readonly TestEntry[]): number {
  return entries.reduce((sum, { line }) => sum + line.length, 0);
}

test("identical replicas transfer few lines, even with different flush boundaries", async () => {
  const entries = replicaEntries(new Random(1), 12_000);
  const reference = await createLayoutQuerier(entries, MEMORY);
  // Each list holds the entry counts after which one replica flushes.
  const replicas = [[2000], [3000, 4000], [6000]].map((flushes) => ({ entries, flushes }));
  const { querier, ingesters } = await createReplicaCluster(replicas);
  for (const query of QUERIES.slice(0, 5)) {
    ingesters.traffic.bytes = 0;
    assert.ok(
      isSameMatrix(await runRangeQuery(querier, query), await runRangeQuery(reference, query)),
      query,
    );
    // Without pushdown, two replicas would send more than half of the bytes.
    const { bytes } = ingesters.traffic;
    assert.ok(bytes < sumLineBytes(entries) / 4, `${query}: ${bytes} bytes`);
  }
  await settle();
  assert.equal(ingesters.traffic.open, 0);
});

/** Returns a random delete request and the entries that survive it. */
function randomDelete(all: readonly TestEntry[], random: Random) {
  const timesMs = [nsToMs(random.pick(all).time), nsToMs(random.pick(all).time)];
  const startMs = Math.min(...timesMs);
  const endMs = Math.max(...timesMs);
  const text = random.pick(["", "warn"]);
  const request: DeleteRequest = {
    id: "a",
    part: 0,
    createdMs: 0,
    status: "received",
    tenant: SINGLE_TENANT,
    query: `{pod="p1"}${text && ` |= "${text}"`}`,
    startMs,
    endMs,
  };
  const isDeleted = ({ labels, time, line }: TestEntry) =>
    // The second label is `pod`.
    labels[1]![1] === "p1" &&
    line.includes(text) &&
    nsToMs(time) >= startMs &&
    nsToMs(time) <= endMs;
  return { deletes: [request], survivors: all.filter((entry) => !isDeleted(entry)) };
}

test("results are exact with missing, duplicate, flushed and deleted lines in replicas", async () => {
  for (let seed = 1; seed <= rounds(24); seed++) {
    const random = new Random(seed);
    const all = replicaEntries(random, 1500);
    const { deletes = [], survivors = all } = seed % 3 === 0 ? randomDelete(all, random) : {};
    const { querier, ingesters } = await createReplicaCluster(randomReplicas(all, random), {
      deletes,
      hasSegments: seed % 4 !== 0,
      settings: {
        chunkBlockSize: random.pick([2000, 12_000]),
        indexVisibilityDelayMs: random.pick([0, 1e5]),
      },
    });
    const reference = await createLayoutQuerier(survivors, MEMORY);
    for (const query of QUERIES) {
      ingesters.links.clear();
      // There is no ingester-3, so a quarter of the queries run without an outage.
      ingesters.links.set(`ingester-${random.int(0, 4)}`, "refused");
      const start = EPOCH + BigInt(random.pick([0, 9e9, random.int(0, 2e9)]));
      const times = { start, end: start + BigInt(random.int(5, 61)) * SECOND };
      const actual = await runRangeQuery(querier, query, times);
      const expected = await runRangeQuery(reference, query, times);
      assert.ok(isSameMatrix(actual, expected), `${seed}: ${query}`);
      await ingesters.clock.advance(600);
    }
  }
});

test("a sharded query counts each line once, and ingesters return only the streams of the requested shard", async () => {
  const entries = replicaEntries(new Random(2), 3000);
  const { querier, ingesters } = await createReplicaCluster([
    { entries },
    { entries },
    { entries },
  ]);
  await queryValues(querier);
  const unshardedBytes = ingesters.traffic.bytes;
  const counts: number[] = [];
  for (let shard = 0; shard < 8; shard++)
    counts.push(...(await queryValues(querier, { shards: [`${shard}_of_8`] })));
  assert.ok(counts.length > 1);
  assert.equal(
    counts.reduce((sum, count) => sum + count),
    3000,
  );
  // The traffic is cumulative. If each shard received every stream, the factor would be about nine.
  assert.ok(
    ingesters.traffic.bytes < 5 * unshardedBytes,
    `${ingesters.traffic.bytes} after ${unshardedBytes}`,
  );
});

test("series of a multi-tenant query carry their tenant label", async () => {
  const entries = replicaEntries(new Random(3), 600);
  const tenants = ["a", "b"].map(literalTenant);
  const { querier } = await createReplicaCluster([{ entries }, { entries }, { entries }], {
    tenants,
  });
  const query = 'sum by (__tenant_id__) (count_over_time({app="x"}[1m]))';
  assert.deepEqual(await queryValues(querier, { query }, tenants), [600, 600]);
});
