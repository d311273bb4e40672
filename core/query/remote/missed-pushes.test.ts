/** Tests that lines with equal timestamps keep their order when a replica has missed pushes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import { createReplicaCluster } from "../../server/routes/testing/replicas.ts";
import {
  createLayoutQuerier,
  EPOCH,
  isSameMatrix,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import type { TestEntry } from "../engine/scan/memory-scanner.ts";

const QUERIES = ["first_over_time", "last_over_time", "rate_counter"].map(
  (name) => `${name}({app="x"} | logfmt | drop pad | unwrap v [3s])`,
);

/** Three lines a second, all at its beginning. */
const ALL: TestEntry[] = Array.from({ length: 150 }, (_, index) => ({
  labels: createLabels({ app: "x" }),
  time: EPOCH + BigInt(1 + Math.floor(index / 3)) * SECOND,
  line: `v=${index} pad=${"x".repeat(80)}`,
  metadata: [],
}));

const VARIANTS = {
  "read by the ingesters": [{}, []],
  "sent by the ingesters": [{ asLoki: true }, []],
  "in small blocks": [{ settings: { chunkBlockSize: 500 } }, []],
  stored: [{}, [ALL.length]],
} as const;

for (const [way, [options, flushes]] of Object.entries(VARIANTS))
  test(`lines with equal timestamps keep their order, ${way}`, async () => {
    const reference = await createLayoutQuerier(ALL, MEMORY);
    for (const missed of [0, 1, 2]) {
      const replicas = [0, 1, 2].map((replica) => ({
        entries: ALL.filter((_, index) => replica !== missed || index % 4 !== missed),
        flushes,
      }));
      const { querier, ingesters } = await createReplicaCluster(replicas, options);
      for (const down of [0, 1, 2]) {
        ingesters.links.clear();
        ingesters.links.set(`ingester-${down}`, "refused");
        for (const query of QUERIES) {
          const ours = await runRangeQuery(querier, query);
          const expected = await runRangeQuery(reference, query);
          assert.ok(isSameMatrix(ours, expected), `${missed} missed, ${down} away: ${query}`);
        }
        await ingesters.clock.advance(600);
      }
    }
  });
