/** A replica has missed pushes: lines of one moment keep the order that the others have, whoever answers first. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import {
  ask,
  EPOCH,
  isSameMatrix,
  MEMORY,
  querierOf,
  SECOND,
} from "../../server/routes/testing/kept-lines.ts";
import { clusterOf } from "../../server/routes/testing/replicas.ts";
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

const WAYS = {
  "read by the ingesters": [{}, []],
  "sent by the ingesters": [{ asLoki: true }, []],
  "in small blocks": [{ settings: { chunkBlockSize: 500 } }, []],
  stored: [{}, [ALL.length]],
} as const;

for (const [way, [options, flushes]] of Object.entries(WAYS))
  test(`lines of one moment keep their order, ${way}`, async () => {
    const whole = await querierOf(ALL, MEMORY);
    for (const missed of [0, 1, 2]) {
      const replicas = [0, 1, 2].map((replica) => ({
        entries: ALL.filter((_, index) => replica !== missed || index % 4 !== missed),
        flushes,
      }));
      const { querier, ingesters } = await clusterOf(replicas, options);
      for (const away of [0, 1, 2]) {
        ingesters.links.clear();
        ingesters.links.set(`ingester-${away}`, "refused");
        for (const query of QUERIES) {
          const ours = await ask(querier, query);
          const wanted = await ask(whole, query);
          assert.ok(isSameMatrix(ours, wanted), `${missed} missed, ${away} away: ${query}`);
        }
        await ingesters.clock.advance(600);
      }
    }
  });
