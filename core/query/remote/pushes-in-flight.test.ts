/** Tests queries that begin while the replicas differ in their newest lines, or answer at different moments. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { RowCollector } from "../../ingest/recent/row-collector.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { sumRows } from "../../model/block.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { TestIngesters } from "../../server/grpc/testing/ingesters.ts";
import { createReplicaCluster, replicaEntries } from "../../server/routes/testing/replicas.ts";
import {
  createLayoutQuerier,
  EPOCH,
  isSameMatrix,
  MEMORY,
  push,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { type SimClock, settle } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";
import type { Querier } from "../engine/querier.ts";
import type { TestEntry } from "../engine/scan/memory-scanner.ts";

const METRIC_QUERY = 'sum by (level) (sum_over_time({app="x"} | logfmt | unwrap n [5s]))';

/** Gives three replicas the earlier entries, and then those in `receivers` the latest push. */
async function createCluster(
  earlier: readonly TestEntry[],
  latest: readonly TestEntry[],
  receivers: readonly number[],
  flushes: readonly number[] = [],
) {
  const cluster = await createReplicaCluster([0, 1, 2].map(() => ({ entries: earlier, flushes })));
  for (const index of receivers)
    await push(cluster.ingesters.members[index]!.ingester, latest, { keepsPushOrder: true });
  return cluster;
}

test("a push that two replicas have is found, also if it is late or one of them is down", async () => {
  for (let seed = 1; seed <= rounds(12); seed++) {
    const random = new Random(seed);
    const all = replicaEntries(random, random.pick([40, 600]));
    const reference = await createLayoutQuerier(all, MEMORY);
    const earlier = [...all];
    const size = random.int(1, 20);
    const first = random.chance(0.5) ? all.length - size : random.int(0, all.length - size);
    const latest = earlier.splice(first, size);
    const receivers = [0, 1, 2].toSpliced(seed % 3, 1);
    const flushes = random.chance(0.3) ? [random.int(1, earlier.length)] : [];
    const { querier, ingesters } = await createCluster(earlier, latest, receivers, flushes);
    const start = EPOCH + BigInt(random.pick([0, random.int(0, 20)])) * SECOND;
    for (const down of ["none", "ingester-0", "ingester-1", "ingester-2"]) {
      ingesters.links.clear();
      ingesters.links.set(down, "refused");
      const run = (query: string, options = {}) =>
        Promise.all(
          [querier, reference].map((q) => runRangeQuery(q, query, { start, ...options })),
        );
      const [actual, expected] = await run(METRIC_QUERY);
      assert.ok(isSameMatrix(actual!, expected!), `seed ${seed}, ${down} down`);
      for (const direction of ["forward", "backward"]) {
        const [lines, expectedLines] = (await run('{app="x"}', { direction })).map((result) =>
          result.kind === "streams"
            ? result.streams.flatMap(({ entries }) => entries.map(({ line }) => line)).sort()
            : assert.fail(result.kind),
        );
        assert.deepEqual(lines, expectedLines, `seed ${seed}, ${down} down, ${direction}`);
      }
      await ingesters.clock.advance(600);
    }
  }
});

/** Each stream has a line of 1 kB every three seconds, so that its digests have only two cells. */
function createQuietStreams(firstRound: number, endRound: number): TestEntry[] {
  return Array.from({ length: 30 * (endRound - firstRound) }, (_, index) => ({
    labels: createLabels({ app: "x", pod: `p${index % 30}` }),
    time: EPOCH + BigInt(1 + 3 * (firstRound + Math.floor(index / 30))) * SECOND,
    line: `n=1 level=info pad=${"x".repeat(1000)}`,
    metadata: [],
  }));
}

test("no lines are transferred because of a push in flight", async () => {
  for (const receivers of [[0], [0, 1]]) {
    const earlier = createQuietStreams(0, 19);
    const { querier, ingesters } = await createCluster(
      earlier,
      createQuietStreams(19, 20),
      receivers,
    );
    await runRangeQuery(querier, METRIC_QUERY);
    assert.ok(ingesters.traffic.bytes < 15_000, `${receivers}: ${ingesters.traffic.bytes} bytes`);
  }
});

test("a replica that is a push ahead reads only that push", async (t) => {
  const finish = t.mock.method(RowCollector.prototype, "finish");
  for (const query of [
    '{app="x"}',
    'sum(count_over_time({app="x"} | line_format "a" |= "a" [5s]))',
  ]) {
    const latest = createQuietStreams(19, 20);
    const { querier, ingesters } = await createCluster(createQuietStreams(0, 19), latest, [1, 2]);
    for (const [rank, { ingester }] of ingesters.members.entries())
      ingester.ownership!.locate = () => ({ rank, others: [], view: {} });
    const before = finish.mock.callCount();
    await runRangeQuery(querier, query);
    // The owner has 19 lines of each stream, and the others one more.
    const counts = new Set(finish.mock.calls.slice(before).map(({ result }) => sumRows(result!)));
    assert.deepEqual(counts, new Set([19, 1]), query);
  }
});

test("a line that only one replica has is found once its push is no longer in flight", async () => {
  const all = createQuietStreams(0, 20);
  const { querier, ingesters } = await createCluster(all.slice(0, -30), all.slice(-30), [0]);
  await ingesters.clock.advance(11_000);
  const expected = await runRangeQuery(await createLayoutQuerier(all, MEMORY), METRIC_QUERY);
  assert.ok(isSameMatrix(await runRangeQuery(querier, METRIC_QUERY), expected));
});

test("a third replica is awaited briefly if the first two differ", async () => {
  const entries = createQuietStreams(0, 20);
  const replicas = [entries, entries.slice(300), entries].map((held) => ({ entries: held }));
  const { querier, ingesters } = await createReplicaCluster(replicas);
  const { clock, members, traffic } = ingesters;
  for (const [rank, { ingester }] of members.entries())
    ingester.ownership!.locate = () => ({ rank, others: [], view: {} });
  delayListing(ingesters, 2, 50);
  await runWithClock(querier, clock);
  assert.ok(traffic.bytes < 15_000, `${traffic.bytes} bytes`);
});

test("an owner that waits for its index is awaited, but not for ever", async () => {
  for (const [delayMs, isReplaced] of [
    [2000, false],
    [60_000, true],
  ] as const) {
    const { querier, ingesters } = await createCluster(createQuietStreams(0, 20), [], []);
    const { clock, members } = ingesters;
    delayListing(ingesters, 0, delayMs);
    await runWithClock(querier, clock);
    assert.ok(clock.ticksMs() < 5000, `${clock.ticksMs()} ms`);
    const streams = members.flatMap((member) => [
      ...member.ingester.find(SINGLE_TENANT)!.streams(),
    ]);
    const hasStandIn = streams.some(({ answeredMs }) => answeredMs !== undefined);
    assert.equal(hasStandIn, isReplaced);
  }
});

function delayListing({ members, clock }: TestIngesters, index: number, ms: number): void {
  const { ingester } = members[index]!;
  const prepareQuery = ingester.prepareQuery.bind(ingester);
  ingester.prepareQuery = (...args) => clock.sleep(ms).then(() => prepareQuery(...args));
}

async function runWithClock(querier: Querier, clock: SimClock): Promise<void> {
  let isDone = false;
  const result = runRangeQuery(querier, METRIC_QUERY).finally(() => (isDone = true));
  while (!isDone) {
    await settle(20_000);
    await clock.advance(50);
  }
  await result;
}
