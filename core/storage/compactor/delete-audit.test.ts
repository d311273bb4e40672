/** Tests what happens to delete requests when a chunk that they replaced returns to the index. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../model/schema.ts";
import type { Logger } from "../../ports/logger.ts";
import { CREATED, Marker } from "./marks.ts";
import { runPass, runSweep } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS } from "./testing/test-env.ts";

const DAMAGED_OBJECT = new Uint8Array(10);

/** Stores a line in the stream {app="a"} and deletes it with two requests, up to the sweep. */
async function applyTwoRequests() {
  const env = new CompactorTestEnv({ nowMs: DAY_0 + DAY_MS });
  const storeLine = (app: string) =>
    env.storeChunks([{ tenant: "t", labels: { app }, lines: [{ timeMs: DAY_0, line: "secret" }] }]);
  await storeLine("a");
  for (const id of ["00000001", "00000002"])
    await env.requestDelete({
      tenant: "t",
      id,
      query: '{app="a"} |= "secret"',
      startMs: 0,
      endMs: DAY_0,
    });
  await env.clock.advance(2 * DAY_MS);
  await runPass(env.passOptions({}, { sweepSettings: { delayMs: HOUR_MS, workers: 1 } }));
  await env.clock.advance(HOUR_MS);
  const readStatuses = async () => (await env.requests.list()).map(({ status }) => status);
  return { env, storeLine, readStatuses };
}

test("every request that matches a returned line is repeated", async () => {
  const { env, storeLine, readStatuses } = await applyTwoRequests();
  await storeLine("a");
  await runSweep(env.passOptions());
  assert.deepEqual(await readStatuses(), ["received", "received"]);
  assert.deepEqual(await env.indexedLines(), []);
  const appliedTimes = (await env.requests.rewritten()).map(({ receipt }) => receipt.processedMs);
  assert.deepEqual(appliedTimes, [env.clock.nowMs(), env.clock.nowMs()]);
});

test("a damaged chunk of a selected stream is logged, and holds requests back until it is removed", async () => {
  const { env, storeLine, readStatuses } = await applyTwoRequests();
  await storeLine("a");
  const [key] = await env.chunkKeys();
  await env.objects.put(key!, DAMAGED_OBJECT);
  const loggedChunks: unknown[] = [];
  const logger: Logger = {
    log: (_level, _message, fields) => void loggedChunks.push(fields?.["chunk"]),
  };
  await runSweep(env.passOptions({}, { logger }));
  assert.deepEqual(await readStatuses(), ["received", "received"]);
  assert.deepEqual(loggedChunks, [key]);
  await env.objects.delete(key!);
  await runSweep(env.passOptions());
  assert.deepEqual(await readStatuses(), ["processed", "processed"]);
});

test("a damaged chunk of another stream does not hold requests back", async () => {
  const { env, storeLine, readStatuses } = await applyTwoRequests();
  await storeLine("b");
  const { key, name } = (await env.indexedChunks())[0]!;
  await env.objects.put(key, DAMAGED_OBJECT);
  await new Marker({ ...env.passOptions(), store: env.objects }).mark([
    { ...name, reason: CREATED },
  ]);
  await runSweep(env.passOptions());
  assert.deepEqual(await readStatuses(), ["processed", "processed"]);
});

test("a request is not processed before its repetition", async () => {
  const { env, readStatuses } = await applyTwoRequests();
  const [original] = await env.requests.list();
  await env.requests.add([{ ...original!, id: "00000003" }]);
  await runSweep(env.passOptions());
  assert.deepEqual(await readStatuses(), ["received", "received", "received"]);
  await runPass(env.passOptions());
  assert.deepEqual(await readStatuses(), ["processed", "processed", "processed"]);
});
