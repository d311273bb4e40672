/** Tests log query pushdown: ingesters run the pipeline and send only the matching rows. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { RowCollector } from "../../../ingest/recent/row-collector.ts";
import { sumRows } from "../../../model/block.ts";
import { literalTenant } from "../../../model/tenant.ts";
import { Random } from "../../../sim/random.ts";
import { patch } from "../../roles/testing/patch.ts";
import {
  createReplicaCluster,
  type ReplicaOptions,
  replicaEntries,
} from "../../routes/testing/replicas.ts";
import {
  createLayoutQuerier,
  EPOCH,
  indexRecentLines,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../routes/testing/storage-layouts.ts";
import { RELEASE } from "../testing/ingesters.ts";

const entries = replicaEntries(new Random(1), 2000);
/**
 * Three ingesters with copies of the same entries. The first flushes after 300 entries, and the
 * third has missed the last 500.
 */
const replicas = [{ entries, flushes: [300] }, { entries }, { entries: entries.slice(0, 1500) }];
/**
 * Queries that match few lines. None of them requires a literal substring, so ingesters can filter
 * only by running the pipeline.
 */
const SELECTIVE_QUERIES = [
  '{app="x"} | logfmt | n > 1995',
  '{app="x"} != "level"',
  '{app="x"} |~ "^..[0-9] "',
  '{app="x"} | logfmt | line_format "{{.n}}-{{.pod}}" |~ "^1.0-" | label_format m=n',
  '{app="x"} | pattern "n=<n> <_>" | n < 30 and side != "" | drop zone',
];

test("rows that the pipeline drops are not transferred", async () => {
  const { querier, ingesters } = await createReplicaCluster(replicas, { sliceBytes: 80_000 });
  for (const query of SELECTIVE_QUERIES) {
    ingesters.traffic.bytes = 0;
    await runRangeQuery(querier, query);
    assert.ok(ingesters.traffic.bytes < 10_000, `${query}: ${ingesters.traffic.bytes} bytes`);
  }
});

test("cluster results equal those of a single process, even if some ingesters cannot run the pipeline", async () => {
  const reference = await createLayoutQuerier(entries, MEMORY);
  const variants: ReplicaOptions[] = [
    {},
    { asLoki: true },
    { releaseOf: (name) => (name === "ingester-1" ? "9.0.0" : RELEASE) },
  ];
  const otherQueries = [
    '{app="x"} | logfmt | n > 900',
    '{app="x"} | json | __error__ != ""',
    '{app="x"} | logfmt | n > 50 | distinct level',
  ];
  for (const variant of variants) {
    const { querier, ingesters } = await createReplicaCluster(replicas, {
      sliceBytes: 80_000,
      ...variant,
    });
    for (const query of [...SELECTIVE_QUERIES, ...otherQueries])
      for (const direction of ["forward", "backward"] as const) {
        const options = { direction, limit: 200 };
        assert.deepEqual(
          await runRangeQuery(querier, query, options),
          await runRangeQuery(reference, query, options),
          query,
        );
        await ingesters.clock.advance(600);
      }
  }
});

test("a filter that depends on __tenant_id__ runs on the querier, because ingesters do not have that label", async () => {
  const tenants = ["a", "b"].map(literalTenant);
  const { querier } = await createReplicaCluster(replicas, { tenants });
  const query = '{app="x"} | logfmt | n > 1990 | line_format "{{.__tenant_id__}}" |= "b"';
  const times = { start: EPOCH, end: EPOCH + 60n * SECOND, stepMs: 1000, interval: 0n };
  const request = { kind: "range", ...times, limit: 99, direction: "forward" } as const;
  const run = querier.prepare(tenants, { ...request, query });
  const { result } = await run.run(new AbortController().signal);
  // Lines 1991 to 1999 of tenant `b` match, and each has its own labels.
  assert.equal(result.kind === "streams" && result.streams.length, 9);
});

test("an ingester decodes only the rows that the index of its parts selects", async (context) => {
  let decodedRows = 0;
  const { finish } = RowCollector.prototype;
  const restore = patch(RowCollector.prototype, {
    finish() {
      const blocks = finish.call(this);
      decodedRows += sumRows(blocks);
      return blocks;
    },
  });
  context.after(restore);
  const { querier, ingesters } = await createReplicaCluster(Array(3).fill({ entries }));
  const query = '{app="x"} | logfmt | n = 701';
  const expected = await runRangeQuery(querier, query);
  assert.ok(decodedRows >= entries.length);
  for (const { ingester } of ingesters.members) await indexRecentLines(ingester);
  decodedRows = 0;
  assert.deepEqual(await runRangeQuery(querier, query), expected);
  assert.equal(decodedRows, 1);
});
