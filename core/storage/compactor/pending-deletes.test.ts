/**
 * Tests when a delete request stays pending (status "received"), and that it does not block other
 * requests. A request's receipt counts the lines and chunks that it removed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../model/schema.ts";
import type { Logger } from "../../ports/logger.ts";
import { runPass, runSweep } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const NOW = DAY_0 + 3 * DAY_MS;

/**
 * Stores two chunks, one spanning two tables, and a due request that matches some lines of each.
 */
async function setUp() {
  const env = new CompactorTestEnv({ nowMs: NOW });
  const lines = (fromMs: number) =>
    ["secret a", "plain b", "secret c"].map((line, index) => ({ timeMs: fromMs + index, line }));
  const withinDay = lines(DAY_0 + HOUR_MS);
  const acrossMidnight = lines(DAY_0 + DAY_MS - 1);
  await env.storeChunks([
    { tenant: "t", labels: { app: "x" }, lines: withinDay },
    { tenant: "t", labels: { app: "y" }, lines: acrossMidnight },
  ]);
  const indexed = await env.indexedChunks();
  const { key } = indexed.find(({ name }) => name.fromMs === acrossMidnight[0]!.timeMs)!;
  await requestDelete(env, "00000001", '{app=~"x|y"} |= "secret"');
  // This takes the request past its cancellation period.
  await env.clock.advance(25 * HOUR_MS);
  return { env, key, object: (await env.objects.get(key))! };
}

function requestDelete(env: CompactorTestEnv, id: string, query: string): Promise<void> {
  return env.requestDelete({ tenant: "t", id, query, startMs: 0, endMs: NOW });
}

async function runCompactor(env: CompactorTestEnv) {
  const logs: string[] = [];
  const logger: Logger = {
    log: (level, message, fields) => {
      if (level === "error") logs.push(`${message} ${String(fields?.chunk)}`);
    },
  };
  const report = await runPass(env.passOptions({ enabled: false }, { logger }));
  return { logs, finished: report.retention!.finished };
}

async function readStatuses(env: CompactorTestEnv): Promise<Record<string, string>> {
  return Object.fromEntries((await env.requests.list()).map(({ id, status }) => [id, status]));
}

test("a request stays received while a selected chunk is corrupt, and its final receipt is exact", async () => {
  const { env, key, object } = await setUp();
  await env.objects.put(key, object.slice(0, object.length - 9));
  for (let run = 0; run < 3; run++) {
    const { logs, finished } = await runCompactor(env);
    // The error is logged once per run, although two tables reference the chunk.
    assert.deepEqual(logs, [`chunk not searched for deletes ${key}`]);
    assert.deepEqual(finished, []);
    assert.deepEqual(await readStatuses(env), { "00000001": "received" });
  }

  // A later request that does not select the corrupt chunk completes.
  await requestDelete(env, "00000002", '{app="x"} |= "plain"');
  await env.clock.advance(25 * HOUR_MS);
  const other = await runCompactor(env);
  assert.deepEqual(
    other.finished.map(({ request, receipt }) => [request.id, receipt.linesRemoved]),
    [["00000002", 1]],
  );
  assert.deepEqual(await readStatuses(env), { "00000001": "received", "00000002": "processed" });

  // Once the chunk is repaired, the receipt counts two lines from each of the two chunks.
  await env.objects.put(key, object);
  const last = await runCompactor(env);
  assert.deepEqual(last.logs, []);
  const [done] = last.finished;
  const { linesRemoved, chunksRewritten } = done!.receipt;
  assert.deepEqual([done!.request.id, linesRemoved, chunksRewritten], ["00000001", 4, 2]);
  assert.deepEqual(await env.indexedLines(), [`t {app="y"} ${DAY_0 + DAY_MS} plain b`]);
  assert.equal((await runCompactor(env)).finished.length, 0);
});

test("a missing chunk does not block a request", async () => {
  const { env, key } = await setUp();
  await env.objects.delete(key);
  const { logs, finished } = await runCompactor(env);
  assert.deepEqual(logs, []);
  assert.deepEqual(
    finished.map(({ receipt }) => receipt.linesRemoved),
    [2],
  );
});

test("a request stays received until the replaced chunks have left the store", async () => {
  const { env, key } = await setUp();
  const options = env.passOptions(
    { enabled: false },
    { sweepSettings: { delayMs: 2 * HOUR_MS, workers: 1 } },
  );
  // The first pass applies the request. The second comes before the sweep delay has passed.
  for (const expectedFinished of [1, 0]) {
    assert.equal((await runPass(options)).retention!.finished.length, expectedFinished);
    assert.deepEqual(await readStatuses(env), { "00000001": "received" });
    assert.ok(await env.objects.get(key), "a reader with the old index still finds it");
    await env.clock.advance(HOUR_MS);
  }
  await runSweep(options);
  assert.equal(await env.objects.get(key), undefined);
  const [request] = await env.requests.list();
  assert.deepEqual([request!.status, request!.receipt!.linesRemoved], ["processed", 4]);
});

test("a request also waits for chunks that retention dropped before its run", async () => {
  const { env } = await setUp();
  env.setLimits("t", { retentionPeriodMs: DAY_MS });
  const options = env.passOptions({}, { sweepSettings: { delayMs: HOUR_MS, workers: 1 } });
  assert.equal((await runPass(options)).retention!.finished[0]!.receipt.linesRemoved, 0);
  assert.deepEqual(await readStatuses(env), { "00000001": "received" });
  await env.clock.advance(HOUR_MS);
  await runSweep(options);
  assert.deepEqual(
    [await readStatuses(env), await env.chunkKeys()],
    [{ "00000001": "processed" }, []],
  );
});
