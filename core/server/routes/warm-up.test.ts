/** Tests that the warm-up still reaches the code that it is meant to get compiled. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableSearch } from "../../lib/bytes/search.ts";
import { portableCodecs } from "../../lib/compress/codecs.ts";
import type { QueryOutput } from "../../ports/query-service.ts";
import { Querier } from "../../query/engine/querier.ts";
import { SimClock } from "../../sim/clock.ts";
import { countResultEntries } from "../http/encode-json.ts";
import { EPOCH } from "./testing/storage-layouts.ts";
import { runWarmUpQueries, waitForLull } from "./warm-up.ts";

/** Returns the output of each query that `work` runs, which has more statistics than its response. */
async function recordOutputs(work: () => Promise<void>): Promise<QueryOutput[]> {
  const outputs: QueryOutput[] = [];
  const { prepare } = Querier.prototype;
  Querier.prototype.prepare = function (...args) {
    const prepared = prepare.apply(this, args);
    const run = async (signal: AbortSignal) => {
      const output = await prepared.run(signal);
      outputs.push(output);
      return output;
    };
    return { ...prepared, run };
  };
  try {
    await work();
  } finally {
    Querier.prototype.prepare = prepare;
  }
  return outputs;
}

test("every warm-up query has results, from stored and in-memory segments", async () => {
  const deps = { clock: new SimClock(EPOCH, 0), codecs: portableCodecs, search: portableSearch };
  const outputs = await recordOutputs(async () => {
    for await (const body of runWarmUpQueries(deps))
      assert.equal(JSON.parse(body).status, "success");
  });
  let indexedLines = 0;
  for (const { result, stats } of outputs) {
    assert.ok(countResultEntries(result) > 0);
    assert.ok(stats.scan.chunksRef > 0 && stats.scan.ingesterChunks > 0);
    // `textReasons` tells why lines were read as text. A missing index segment must not be a
    // reason.
    assert.doesNotMatch(Object.keys(stats.scan.textReasons).join(), /not stored|no index segment/);
    indexedLines += stats.scan.indexedLines;
  }
  assert.ok(indexedLines > 0);
});

test("waitForLull() waits for one quiet second, but for a minute at most", async () => {
  const measureWaitMs = async (busyMs: number) => {
    const clock = new SimClock();
    const readCpuMs = () => Math.min(busyMs, clock.ticksMs());
    const lull = waitForLull(clock, readCpuMs, new AbortController().signal);
    const waitedMs = lull.then(() => clock.ticksMs());
    await clock.advance(100_000);
    return await waitedMs;
  };
  assert.equal(await measureWaitMs(0), 1000);
  assert.equal(await measureWaitMs(5500), 7000);
  assert.equal(await measureWaitMs(Number.POSITIVE_INFINITY), 60_000);
});
