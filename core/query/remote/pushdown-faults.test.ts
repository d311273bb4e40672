/**
 * Tests ingester failures during pushdown, in which ingesters aggregate their own lines for a
 * metric query instead of sending them. The querier must recover and return the same result or
 * error as without pushdown.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { RELEASE, type TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import {
  createReplicaCluster,
  type ReplicaOptions,
  replicaEntries,
} from "../../server/routes/testing/replicas.ts";
import {
  createLayoutQuerier,
  isSameMatrix,
  MEMORY,
  runRangeQuery,
} from "../../server/routes/testing/storage-layouts.ts";
import { settle } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import type { TaskWorkers } from "../engine/exchange/tasks.ts";

const QUERY = 'sum by (level) (count_over_time({app="x"} | logfmt | n > 7 [5s]))';
const entries = replicaEntries(new Random(1), 2000);
const replicas = [{ entries }, { entries }, { entries }];
const expected = await runRangeQuery(await createLayoutQuerier(entries, MEMORY), QUERY);
/** The traffic limit for a query that transfers no lines. */
const MAX_PUSHDOWN_TRAFFIC_BYTES = 20_000;

type Fault = (name: string, ingesters: TestIngesters) => unknown;

/**
 * Runs the query and injects a fault into the first ingester that starts a task. Returns the
 * duration and the traffic.
 */
async function queryWithFault(fault: Fault, options: ReplicaOptions = {}) {
  let faultInjected = false;
  const wrapWorkers = (name: string, workers: TaskWorkers): TaskWorkers => ({
    maxThreads: workers.maxThreads,
    run: async (...task) => {
      const isFirst = !faultInjected;
      faultInjected = true;
      if (isFirst) await fault(name, ingesters);
      return await workers.run(...task);
    },
  });
  const { querier, ingesters } = await createReplicaCluster(replicas, { wrapWorkers, ...options });
  const { clock, traffic } = ingesters;
  let tookMs: number | undefined;
  const result = runRangeQuery(querier, QUERY).finally(() => (tookMs = clock.ticksMs()));
  while (tookMs === undefined) {
    // Let pending work finish before advancing the simulated clock.
    await settle(20_000);
    await clock.advance(100);
  }
  assert.ok(isSameMatrix(await result, expected));
  await settle();
  assert.equal(traffic.open, 0);
  return { tookMs, faultInjected, bytes: traffic.bytes };
}

test("an ingester that crashes or fails is replaced at once", async () => {
  const faults: Fault[] = [
    (name, { net }) => net.crash(name),
    () => assert.fail("simulated worker crash"),
  ];
  for (const fault of faults) {
    const { tookMs, faultInjected } = await queryWithFault(fault);
    assert.ok(faultInjected && tookMs < 500, `${tookMs} ms`);
  }
});

test("a hung ingester is replaced after two seconds, and the others aggregate its lines", async () => {
  const { tookMs, bytes } = await queryWithFault((name, { links }) => links.set(name, "silent"));
  assert.ok(tookMs >= 1500 && tookMs <= 2500, `${tookMs} ms`);
  assert.ok(bytes < MAX_PUSHDOWN_TRAFFIC_BYTES, `${bytes} bytes`);
});

test("a query waits for a slow ingester that sends keepalives", async () => {
  const { tookMs, bytes } = await queryWithFault((_, { clock }) => clock.sleep(9000));
  assert.ok(tookMs >= 9000 && bytes < MAX_PUSHDOWN_TRAFFIC_BYTES, `${tookMs} ms, ${bytes} bytes`);
});

test("lines that leave memory during the query are counted", async () => {
  const { bytes } = await queryWithFault((_, { members }) => {
    for (const { ingester } of members) {
      const instance = ingester.find(SINGLE_TENANT)!;
      for (const stream of [...instance.index.values()]) instance.remove(stream);
    }
  });
  assert.ok(bytes < MAX_PUSHDOWN_TRAFFIC_BYTES, `${bytes} bytes`);
});

test("lines are fetched from ingesters of Loki or of another release", async () => {
  const variants: ReplicaOptions[] = [
    { asLoki: true },
    { releaseOf: () => "9.0.0" },
    { releaseOf: (name) => (name === "ingester-0" ? RELEASE : "9.0.0") },
  ];
  for (const options of variants) {
    // The empty fault only detects whether any ingester ran a task.
    const { faultInjected, bytes, tookMs } = await queryWithFault(() => {}, options);
    assert.ok(
      !faultInjected && bytes > MAX_PUSHDOWN_TRAFFIC_BYTES && tookMs < 500,
      `${bytes} bytes, ${tookMs} ms`,
    );
  }
});

test("a quorum of the querier's release aggregates the lines of the others", async () => {
  const releaseOf = (name: string) => (name === "ingester-0" ? "9.0.0" : RELEASE);
  const { faultInjected, bytes } = await queryWithFault(() => {}, { releaseOf });
  assert.ok(faultInjected && bytes < MAX_PUSHDOWN_TRAFFIC_BYTES, `${bytes} bytes`);
});

test("pipeline and series limit errors are the same with and without pushdown", async () => {
  const limits = { maxQuerySeries: 20 };
  const withPushdown = await createReplicaCluster(replicas, { limits });
  const withoutPushdown = await createReplicaCluster(replicas, { limits, asLoki: true });
  for (const [query, message] of [
    [
      'sum by (n) (count_over_time({app="x", pod="p1"} | json [5s]))',
      /pipeline error: 'JSONParserErr'/,
    ],
    ['count_over_time({app="x"} | logfmt [5s])', /maximum of series \(20\)/],
  ] as const) {
    const error = await runRangeQuery(withoutPushdown.querier, query).then(
      () => assert.fail(query),
      (cause) => cause as Error,
    );
    assert.match(error.message, message);
    await assert.rejects(runRangeQuery(withPushdown.querier, query), error);
  }
});
