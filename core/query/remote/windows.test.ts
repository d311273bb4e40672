/** Tests log queries over more lines than a querier may fetch from its ingesters at once. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { rounds } from "../../../fixtures/rounds.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { sumRows } from "../../model/block.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import type { Select, StreamSpans } from "../../ports/log-source.ts";
import {
  createReplicaCluster,
  randomReplicas,
  replicaEntries,
} from "../../server/routes/testing/replicas.ts";
import {
  createLayoutQuerier,
  EPOCH,
  indexRecentLines,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { settle } from "../../sim/clock.ts";
import { Random } from "../../sim/random.ts";

const STREAMS = 40;
const LINES_PER_STREAM = 60;
const LINE_BYTES = 200;
const TOTAL_BYTES = STREAMS * LINES_PER_STREAM * LINE_BYTES;

/** Every stream writes one line a second. */
const steadyEntries = Array.from({ length: STREAMS * LINES_PER_STREAM }, (_, index) => ({
  labels: createLabels({ app: "x", pod: `p${index % STREAMS}` }),
  time: EPOCH + (BigInt(index) * SECOND) / BigInt(STREAMS),
  line: `n=${index} `.padEnd(LINE_BYTES, "x"),
  metadata: [],
}));

const BACKWARD = { page: { direction: "backward", limit: 10 } } as const;
const SELECT_NEWEST: Select = {
  tenant: SINGLE_TENANT,
  matchers: [{ name: "app", op: "=", value: "x" }],
  from: EPOCH,
  through: EPOCH + 60n * SECOND,
  signal: new AbortController().signal,
};

async function countRows({ spans }: StreamSpans): Promise<number> {
  const handles = await Promise.all(spans.map((span) => span.open()));
  return sumRows(handles.flat());
}

test("a stored chunk that overlaps the newest lines does not make a query fetch all streams", async () => {
  // One stream has flushed all but its last line.
  const flushed = steadyEntries.filter((_, index) => index % STREAMS === 0).slice(0, -1);
  const unflushed = steadyEntries.filter((entry) => !flushed.includes(entry));
  const replica = { entries: [...flushed, ...unflushed], flushes: [flushed.length] };
  const { querier, ingesters } = await createReplicaCluster([replica, replica, replica], {
    sliceBytes: TOTAL_BYTES / 5,
  });
  const reference = await createLayoutQuerier(steadyEntries, MEMORY);
  const newest = { direction: "backward", limit: 2 * STREAMS } as const;
  assert.deepEqual(
    await runRangeQuery(querier, '{app="x"}', newest),
    await runRangeQuery(reference, '{app="x"}', newest),
  );
  // Fetching everything from a quorum would take twice this much.
  assert.ok(ingesters.traffic.bytes < TOTAL_BYTES, `${ingesters.traffic.bytes} bytes`);
  await settle();
  assert.equal(ingesters.traffic.open, 0);
});

test("other replicas supply the lines of an ingester that crashes during a query", async () => {
  for (const name of ["ingester-0", "ingester-1", "ingester-2"]) {
    const { ingesters } = await createReplicaCluster(Array(3).fill({ entries: steadyEntries }));
    const streams = await ingesters.source.streams(SELECT_NEWEST, BACKWARD);
    ingesters.net.crash(name);
    assert.ok(streams.length >= STREAMS);
    for (const stream of streams) assert.equal(await countRows(stream), LINES_PER_STREAM);
  }
});

test("lines from Loki's ingesters count toward the query's memory until their stream is read", async () => {
  const { ingesters } = await createReplicaCluster(Array(3).fill({ entries: steadyEntries }), {
    asLoki: true,
    sliceBytes: TOTAL_BYTES / 2,
  });
  let reservedBytes = 0;
  const [first, ...others] = await ingesters.source.streams(
    {
      ...SELECT_NEWEST,
      memory: {
        reserve: (bytes) => (reservedBytes += bytes),
        release: (bytes) => (reservedBytes -= bytes),
      },
    },
    BACKWARD,
  );
  const listBytes = reservedBytes;
  await countRows(first!);
  assert.ok(reservedBytes - listBytes >= others.length * LINES_PER_STREAM * LINE_BYTES);
  await Promise.all(others.map(countRows));
  assert.equal(reservedBytes, listBytes);
});

test("results equal those of one process, with missing, late, repeated and flushed lines", async () => {
  const queries = [
    '{app="x"}',
    '{app="x"} |= "warn"',
    '{app="x"} | logfmt | n > 200 and side != "1"',
    '{app="x"} | logfmt | sort by n desc',
  ];
  for (let seed = 1; seed <= rounds(16); seed++) {
    const random = new Random(seed);
    // Timestamps are made unique, because replicas need not agree on the order of equal ones.
    const entries = replicaEntries(random, 800).filter(
      ({ time }, index, all) => time !== all[index - 1]?.time,
    );
    const { querier, ingesters } = await createReplicaCluster(randomReplicas(entries, random), {
      sliceBytes: random.pick([2000, 20_000]),
      settings: { chunkBlockSize: 2000, indexVisibilityDelayMs: random.pick([0, 60_000]) },
    });
    for (const { ingester } of ingesters.members)
      if (random.chance(0.5)) await indexRecentLines(ingester);
    const reference = await createLayoutQuerier(entries, MEMORY);
    for (const query of queries) {
      const options = {
        start: random.pick(entries.slice(0, 100)).time,
        end: random.pick(entries.slice(-100)).time,
        direction: random.pick(["forward", "backward"] as const),
        limit: random.pick([1, 50, 1000]),
      };
      assert.deepEqual(
        await runRangeQuery(querier, query, options),
        await runRangeQuery(reference, query, options),
        `seed ${seed}: ${query}`,
      );
    }
  }
});
