/**
 * The contract of every wrapper of a log source: whichever way a query reads the lines below it,
 * the result is that of a plain scan of the lines that the wrapper shows.
 */

import assert from "node:assert/strict";
import { createTestWithFastPaths } from "../../../fixtures/fast-paths.ts";
import { Ingester } from "../../ingest/ingester/ingester.ts";
import { afterReplay } from "../../ingest/ingester/replayed-source.ts";
import { IngesterSource } from "../../ingest/ingester/source.ts";
import { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { createLabels, labelValue } from "../../lib/labels/labels.ts";
import type { StreamId } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import { SINGLE_TENANT as tenant } from "../../model/tenant.ts";
import { nsToMs } from "../../model/time.ts";
import type { LogSource, ReadHints, Select } from "../../ports/log-source.ts";
import { NOOP_METER as meter } from "../../ports/meter.ts";
import { withBlindSpotNotes } from "../../query/engine/blind-spots.ts";
import { TENANT_ID, TenantSource } from "../../query/engine/multi-tenant.ts";
import { Querier } from "../../query/engine/querier.ts";
import { restrictSource } from "../../query/engine/restricted-source.ts";
import type { TestEntry } from "../../query/engine/scan/memory-scanner.ts";
import { createClusterSource, createStandaloneSource } from "../../query/remote/cluster-source.ts";
import { SimClock } from "../../sim/clock.ts";
import { DeleteFilter } from "../../storage/deletes/filter.ts";
import { hideDeletedLines } from "../../storage/deletes/filtered-source.ts";
import { inShards } from "../../storage/store/index/shard.ts";
import { joinSources } from "../../storage/store/merged-source.ts";
import { meteredSource } from "../../storage/store/metered.ts";
import { Buckets } from "../../storage/store/objects/buckets.ts";
import { TestIngesters } from "../grpc/testing/ingesters.ts";
import { withLossCheck } from "../roles/loss-check.ts";
import { withStoreCheck } from "../roles/store-check.ts";
import { createReplicaCluster } from "./testing/replicas.ts";
import {
  createLayoutQuerier,
  EPOCH,
  indexRecentLines,
  MEMORY,
  push,
  runRangeQuery,
  SECOND,
} from "./testing/storage-layouts.ts";

const ID = "5f2c91d07be34a68";
const ENTRIES: readonly TestEntry[] = Array.from({ length: 120 }, (_, index) => ({
  labels: createLabels({ app: "x", pod: `${index % 6}` }),
  time: EPOCH + BigInt(index + 1) * (SECOND / 4n),
  line: `n=${index} level=${index % 5 === 0 ? "error" : "info"} id=${index % 7 === 0 ? ID : 0}`,
  metadata: [],
}));
const QUERIES = [
  '{app="x"}',
  `{app="x"} |= "${ID}"`,
  `{app="x"} | zone="${ID}" or ${TENANT_ID}="${tenant}"`,
  `{app="x"} | zone="${ID}"`,
  'count_over_time({app="x"} [5s])',
  `sum by (pod, level) (bytes_over_time({app="x"} |= "${ID}" | logfmt [5s]))`,
];
const SELECT: Select = {
  tenant,
  matchers: [{ name: "app", op: "=", value: "x" }],
  from: EPOCH,
  through: EPOCH + 60n * SECOND,
};
const ALL_HINTS: Required<ReadHints> = {
  literals: [["n="]],
  encodedPipeline: () => new Uint8Array(),
  groupFilter: () => async () => "all",
  allowsPushdown: true,
  listsOnly: true,
  locatesChunks: true,
  allowsRuns: true,
  byStream: true,
  page: { direction: "forward", limit: 10 },
  onUnlisted: () => {},
};
const FULL_LIST_HINTS = Object.keys(ALL_HINTS).filter(
  (name) => name !== "onUnlisted",
) as (keyof ReadHints)[];

const test = createTestWithFastPaths("unlistedStreams.minStreams=1");

const clock = new SimClock(EPOCH + 120n * SECOND, 0);
const stored = await createReplicaCluster([{ entries: ENTRIES, flushes: [ENTRIES.length] }]);
const remote = await createReplicaCluster(
  [0, 1, 2].map(() => ({ entries: ENTRIES })),
  { sliceBytes: 2000 },
);
const { deps } = remote.ingesters.members[0]!.ingester;
const SOURCES: Record<string, LogSource> = {
  "indexed memory": await indexInMemory(),
  "an indexed bucket": stored.bucket.source,
  "remote ingesters": remote.ingesters.source,
};

async function indexInMemory(): Promise<LogSource> {
  const indexMemory = new MemoryBudget().holder("live_segments");
  const ingester = new Ingester({ ...deps, clock, indexMemory });
  await push(ingester, ENTRIES.slice(0, -3), {});
  await indexRecentLines(ingester);
  await push(ingester, ENTRIES.slice(-3), {});
  return new IngesterSource(ingester);
}

interface Wrapper {
  wrap(source: LogSource): LogSource;
  readonly shows?: (entry: TestEntry) => boolean;
  readonly relabel?: (labels: Labels) => Labels;
  /** The hints that reach the source, if not all do. */
  readonly hints?: readonly (keyof ReadHints)[];
}

const getPod = ({ labels }: Pick<StreamId, "labels">) => labelValue(labels, "pod");
const addZone = (labels: Labels): Labels => [...labels, ["zone", ID]];
const podsOfShard = (await stored.bucket.source.series(SELECT))
  .filter(({ fingerprint }) => fingerprint < 2n ** 63n)
  .map(getPod);

function withDelete(source: LogSource, query: string): LogSource {
  const range = { startMs: nsToMs(SELECT.from), endMs: nsToMs(SELECT.through), createdMs: 0 };
  const filter = new DeleteFilter([
    { ...range, tenant, query, id: "1", part: 0, status: "received" },
  ]);
  return hideDeletedLines(source, {
    getFilter: async () => filter,
    listProblems: async () => [],
  });
}

function withPolicy(source: LogSource, pods: readonly string[]): LogSource {
  const selectors = pods.map((value) => [{ name: "pod", op: "=", value } as const]);
  return restrictSource(source, new Map([[tenant, selectors]]));
}

const WRAPPERS: Record<string, Wrapper> = {
  "a label policy": {
    wrap: (source) => withPolicy(source, ["1", "4"]),
    shows: (entry) => ["1", "4"].includes(getPod(entry)),
    hints: FULL_LIST_HINTS,
  },
  "a shard": {
    wrap: (source) => inShards(source, ["0_of_2"]),
    shows: (entry) => podsOfShard.includes(getPod(entry)),
  },
  "a delete of a stream": {
    wrap: (source) => withDelete(source, '{pod="2"}'),
    shows: (entry) => getPod(entry) !== "2",
    hints: FULL_LIST_HINTS,
  },
  "a delete of lines": {
    wrap: (source) => withDelete(source, '{app="x"} |= "error"'),
    shows: ({ line }) => !line.includes("error"),
    hints: FULL_LIST_HINTS,
  },
  "the tenant label": {
    wrap: (source) => new TenantSource(source, tenant),
    relabel: (labels) => [[TENANT_ID, tenant], ...labels],
    hints: ["literals", "listsOnly", "locatesChunks", "allowsRuns", "byStream", "page"],
  },
  "a join of two copies": { wrap: (source) => joinSources([source, source]) },
  "the check of the store": {
    wrap: (source) =>
      withStoreCheck(source, {
        checkIfCheap: async () => true,
        isUnchecked: false,
        mismatch: undefined,
      }),
  },
  "the check for a WAL's loss": { wrap: (source) => withLossCheck(source, () => undefined) },
  "the notes of a trial": {
    wrap: (source) => withBlindSpotNotes(source, { flushedAfterMs: 1000, notes: [] }, clock),
  },
  metering: { wrap: (source) => meteredSource(source, { meter, clock }) },
  "the wait for the replay": { wrap: (source) => afterReplay(source, Promise.resolve()) },
  "the store of a cluster": {
    wrap: (index) =>
      createClusterSource(new TestIngesters(3).source, {
        buckets: new Buckets([stored.bucket]),
        index,
        clock,
      }),
  },
  "an ingester that serves alone": { wrap: (source) => createStandaloneSource(source, source) },
  "a filter that passes on hints unseen": {
    wrap: (source) => ({
      ...joinSources([]),
      streams: async (...request) =>
        (await source.streams(...request)).filter(({ stream }) => getPod(stream) !== "0"),
    }),
    shows: (entry) => getPod(entry) !== "0",
  },
  "a relabelling that knows of no hints": {
    wrap: (source) => ({
      ...joinSources([]),
      streams: async (select) =>
        (await source.streams(select)).map(({ stream: { labels, fingerprint }, spans }) => ({
          stream: { labels: addZone(labels), fingerprint },
          spans,
        })),
    }),
    relabel: addZone,
    hints: [],
  },
};

test("the sources offer the shortcuts that a wrapper could overlook", async () => {
  const scan = new AbortController();
  const { allowsPushdown } = ALL_HINTS;
  const found = await joinSources(Object.values(SOURCES)).streams(
    { ...SELECT, signal: scan.signal },
    { allowsPushdown },
  );
  let unlistedStreams = 0;
  await remote.ingesters.source.streams(
    { ...SELECT, signal: scan.signal },
    {
      allowsPushdown,
      onUnlisted: (unlisted) => {
        for (const { count } of unlisted) unlistedStreams += count;
      },
    },
  );
  scan.abort();
  assert.equal(unlistedStreams, 6);
  const spans = found.flatMap(({ spans }) => spans);
  assert.ok(spans.some((span) => span.kind === "memory" && span.indexed?.groups.length));
  assert.ok(spans.some((span) => span.kind === "remote" && span.pushdown));
  assert.ok(spans.some((span) => span.kind === "stored" && span.chunk.index));
});

for (const [name, wrapper] of Object.entries(WRAPPERS)) {
  const { wrap, shows = () => true, relabel = (labels: Labels) => labels } = wrapper;

  test(`${name}: queries see exactly the lines that it shows`, async () => {
    const shown = ENTRIES.filter(shows).map((entry) => ({
      ...entry,
      labels: relabel(entry.labels),
    }));
    assert.ok(shown.length > 0);
    const reference = await createLayoutQuerier(shown, MEMORY);
    for (const query of QUERIES) {
      const expected = await runRangeQuery(reference, query);
      for (const [kind, source] of Object.entries(SOURCES)) {
        const querier = new Querier({
          sources: [wrap(source)],
          limits: deps.limits,
          clock,
        });
        assert.deepEqual(await runRangeQuery(querier, query), expected, `${query} on ${kind}`);
      }
    }
  });

  test(`${name}: passes on the caller's stream filter, and the hints that still hold`, async () => {
    const requests: Parameters<LogSource["streams"]>[] = [];
    const streams: LogSource["streams"] = async (...request) => {
      requests.push(request);
      return [];
    };
    await wrap({ ...joinSources([]), streams }).streams(
      { ...SELECT, wants: () => false },
      ALL_HINTS,
    );
    const [{ wants }, hints = {}] = requests[0]!;
    assert.deepEqual((await stored.bucket.source.series(SELECT)).filter(wants!), []);
    assert.deepEqual(Object.keys(hints), wrapper.hints ?? Object.keys(ALL_HINTS));
  });
}
