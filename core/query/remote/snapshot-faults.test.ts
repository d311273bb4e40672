/** An ingester that does not do its part of a metric query changes nothing in the answer, nor in the error. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { RELEASE, type TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { ask, isSameMatrix, MEMORY, querierOf } from "../../server/routes/testing/kept-lines.ts";
import {
  clusterOf,
  type ReplicaOptions,
  replicaEntries,
} from "../../server/routes/testing/replicas.ts";
import { settle } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import type { TaskWorkers } from "../engine/exchange/tasks.ts";

const QUERY = 'sum by (level) (count_over_time({app="x"} | logfmt | n > 7 [5s]))';
const entries = replicaEntries(new Random(1), 2000);
const replicas = [{ entries }, { entries }, { entries }];
const wanted = await ask(await querierOf(entries, MEMORY), QUERY);
/** No more than this comes where the lines stay. */
const FEW_BYTES = 20_000;

type Fault = (name: string, ingesters: TestIngesters) => unknown;

/** Asks, and has something happen to the ingester that has begun to read. Gives how long the answer took, and its traffic. */
async function askedThrough(fault: Fault, options: ReplicaOptions = {}) {
  let struck = false;
  const workersOf = (name: string, own: TaskWorkers): TaskWorkers => ({
    width: own.width,
    run: async (...task) => {
      const isFirst = !struck;
      struck = true;
      if (isFirst) await fault(name, ingesters);
      return await own.run(...task);
    },
  });
  const { querier, ingesters } = await clusterOf(replicas, { workersOf, ...options });
  const { clock, traffic } = ingesters;
  let tookMs: number | undefined;
  const answer = ask(querier, QUERY).finally(() => (tookMs = clock.ticksMs()));
  while (tookMs === undefined) {
    // Work takes no time on this clock.
    await settle(20_000);
    await clock.advance(100);
  }
  assert.ok(isSameMatrix(await answer, wanted));
  await settle();
  assert.equal(traffic.open, 0);
  return { tookMs, struck, bytes: traffic.bytes };
}

test("one that is killed, or fails, is replaced at once", async () => {
  const faults: Fault[] = [
    (name, { net }) => net.crash(name),
    () => assert.fail("its thread has ended"),
  ];
  for (const fault of faults) {
    const { tookMs, struck } = await askedThrough(fault);
    assert.ok(struck && tookMs < 500, `${tookMs} ms`);
  }
});

test("one that hangs is waited for two seconds", async () => {
  const { tookMs } = await askedThrough((name, { links }) => links.set(name, "silent"));
  assert.ok(tookMs >= 1500 && tookMs <= 2500, `${tookMs} ms`);
});

test("one that is slow is waited for", async () => {
  const { tookMs, bytes } = await askedThrough((_, { clock }) => clock.sleep(9000));
  assert.ok(tookMs >= 9000 && bytes < FEW_BYTES, `${tookMs} ms, ${bytes} bytes`);
});

test("lines that leave memory during the query are counted", async () => {
  const { bytes } = await askedThrough((_, { members }) => {
    for (const { ingester } of members) {
      const instance = ingester.find(SINGLE_TENANT)!;
      for (const stream of [...instance.index.values()]) instance.remove(stream);
    }
  });
  assert.ok(bytes < FEW_BYTES, `${bytes} bytes`);
});

test("ingesters of Loki, or of another release, are asked for their lines", async () => {
  const others: ReplicaOptions[] = [
    { asLoki: true },
    { releaseOf: () => "9.0.0" },
    { releaseOf: (name) => (name === "ingester-0" ? "9.0.0" : RELEASE) },
  ];
  for (const options of others) {
    const { struck, bytes, tookMs } = await askedThrough(() => {}, options);
    assert.ok(!struck && bytes > FEW_BYTES && tookMs < 500, `${bytes} bytes, ${tookMs} ms`);
  }
});

test("a line that fails in a stage, and a series too many, have the words of one process", async () => {
  const limits = { maxQuerySeries: 20 };
  const ours = await clusterOf(replicas, { limits });
  const lokis = await clusterOf(replicas, { limits, asLoki: true });
  for (const [query, words] of [
    [
      'sum by (n) (count_over_time({app="x", pod="p1"} | json [5s]))',
      /pipeline error: 'JSONParserErr'/,
    ],
    ['count_over_time({app="x"} | logfmt [5s])', /maximum of series \(20\)/],
  ] as const) {
    const error = await ask(lokis.querier, query).then(
      () => assert.fail(query),
      (it) => it as Error,
    );
    assert.match(error.message, words);
    await assert.rejects(ask(ours.querier, query), error);
  }
});
