/**
 * Crashes the compactor at each store call during compaction, retention and deletes. No retained
 * line may be lost, no index may reference a missing chunk, and no chunk may leak. Each delete
 * request's receipt (its counts of removed lines and chunks) must be the same as without a crash.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Unavailable } from "../../model/errors.ts";
import { DAY_MS } from "../../model/schema.ts";
import { Faults } from "../../sim/faults.ts";
import { MemoryObjectStore } from "../../sim/store.ts";
import { runPass } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS, type Line } from "./testing/test-env.ts";

const NOW = DAY_0 + 20 * DAY_MS + HOUR_MS;
const SWEEP_DELAY_MS = 2 * HOUR_MS;
const LIMITS = { retentionPeriodMs: 10 * DAY_MS };

/** Returns `count` numbered lines, one minute apart. */
function linesPerMinute(fromMs: number, count: number, text: string): Line[] {
  return Array.from({ length: count }, (_, index) => ({
    timeMs: fromMs + index * 60_000,
    line: `${text} ${index}`,
  }));
}

/** Creates a bucket that needs compaction, retention and deletes. */
async function setUp(): Promise<CompactorTestEnv> {
  const env = new CompactorTestEnv({ nowMs: NOW });
  const day = (number: number) => DAY_0 + number * DAY_MS;
  const stream = { tenant: "t", labels: { app: "x" } };
  await env.storeChunks([
    { ...stream, lines: linesPerMinute(day(3), 5, "old") },
    { ...stream, lines: linesPerMinute(day(15), 10, "some") },
    { tenant: "u", labels: { app: "x" }, lines: linesPerMinute(day(3), 5, "kept") },
  ]);
  await env.storeChunks([
    { ...stream, lines: linesPerMinute(day(15) + HOUR_MS, 10, "whole") },
    // This chunk crosses midnight, so two tables reference it.
    { ...stream, lines: linesPerMinute(day(16) - 5 * 60_000, 10, "night") },
    { tenant: "t", labels: { app: "y" }, lines: linesPerMinute(day(11) - 5 * 60_000, 10, "edge") },
  ]);
  await env.requestDelete({
    tenant: "t",
    id: "00000001",
    query: '{app="x"} |= "3"',
    startMs: 0,
    endMs: NOW,
  });
  await env.requestDelete({
    tenant: "t",
    id: "00000002",
    query: '{app="x"}',
    startMs: day(15) + 30 * 60_000,
    endMs: day(15) + 2 * HOUR_MS,
  });
  await env.clock.advance(25 * HOUR_MS);
  return env;
}

async function cloneEnv(env: CompactorTestEnv, faults = new Faults()): Promise<CompactorTestEnv> {
  const objects = new MemoryObjectStore({ faults });
  for await (const { key } of env.objects.list("")) {
    await objects.put(key, (await env.objects.get(key))!);
  }
  return new CompactorTestEnv({ nowMs: env.clock.nowMs(), objects }).setLimits("t", LIMITS);
}

/** Reopens the bucket as a new process would. */
function restart(env: CompactorTestEnv): CompactorTestEnv {
  env.objects.faults.clear();
  env.objects.restart();
  const { objects, clock } = env;
  return new CompactorTestEnv({ nowMs: clock.nowMs(), objects }).setLimits("t", LIMITS);
}

function runCompactorPass(env: CompactorTestEnv) {
  return runPass(env.passOptions({}, { sweepSettings: { delayMs: SWEEP_DELAY_MS, workers: 3 } }));
}

async function readReceipts(env: CompactorTestEnv): Promise<unknown> {
  const requests = await env.requests.list();
  return requests.map(({ id, status, receipt }) => {
    const { linesMatched, linesRemoved, chunksRemoved, chunksRewritten } = receipt ?? {};
    return { id, status, counts: { linesMatched, linesRemoved, chunksRemoved, chunksRewritten } };
  });
}

test("a crash at any store call of a pass or sweep loses no lines and leaks no chunks", async () => {
  const origin = await setUp();
  // A run without a crash gives the expected results.
  const reference = await cloneEnv(origin);
  const before = new Set(await reference.indexedLines());
  await runCompactorPass(reference);
  const retainedLines = await reference.indexedLines();
  await reference.clock.advance(SWEEP_DELAY_MS + HOUR_MS);
  await runCompactorPass(reference);
  const expected = await readReceipts(reference);
  assert.ok(retainedLines.length < before.size);
  // The first request removes "some 3" and "night 3", and the second the chunk "whole".
  assert.deepEqual(expected, [
    {
      id: "00000001",
      status: "processed",
      counts: { linesMatched: 2, linesRemoved: 2, chunksRemoved: 0, chunksRewritten: 2 },
    },
    {
      id: "00000002",
      status: "processed",
      counts: { linesMatched: 10, linesRemoved: 10, chunksRemoved: 1, chunksRewritten: 0 },
    },
  ]);
  const objectsLeft = (await reference.chunkKeys()).length;
  assert.equal(objectsLeft, (await reference.indexedChunks()).length);

  const calls = await recordCalls(origin);
  assert.ok(calls.length > 100, `only ${calls.length} calls`);
  const crashPoints = calls.flatMap((op, index) => {
    // An interrupted put is tested twice: with nothing stored and with the whole object stored.
    const fractions = op === "put" ? [0, 1] : [0];
    return fractions.map((writtenFraction) => ({ nth: index + 1, writtenFraction }));
  });
  for (const { nth, writtenFraction } of crashPoints) {
    const faults = new Faults();
    const env = await cloneEnv(origin, faults);
    faults.add({ op: "*", nth, writtenFraction, stop: true });
    await assert.rejects(runTwice(env), Unavailable);
    const restarted = restart(env);
    const seen = new Set(await restarted.indexedLines());
    for (const line of retainedLines) assert.ok(seen.has(line), `killed at ${nth}: lost ${line}`);
    for (const line of seen)
      assert.ok(before.has(line), `killed at ${nth}: unexpected line ${line}`);
    assert.deepEqual(await restarted.leakedChunks(), [], `killed at ${nth}: leaked chunks`);

    await restarted.clock.advance(60_000);
    await runCompactorPass(restarted);
    assert.deepEqual(
      await restarted.indexedLines(),
      retainedLines,
      `killed at ${nth}: after the next run`,
    );
    // After the delay and another run, no unindexed chunk remains.
    await restarted.clock.advance(SWEEP_DELAY_MS + 60_000);
    await runCompactorPass(restarted);
    assert.deepEqual(
      await restarted.indexedLines(),
      retainedLines,
      `killed at ${nth}: after the sweep`,
    );
    assert.deepEqual(await readReceipts(restarted), expected, `killed at ${nth}: receipts`);
    assert.equal(
      (await restarted.chunkKeys()).length,
      objectsLeft,
      `killed at ${nth}: objects left`,
    );
  }
});

/** Returns the store calls of two uninterrupted runs. */
async function recordCalls(origin: CompactorTestEnv): Promise<string[]> {
  const calls: string[] = [];
  const faults = new (class extends Faults {
    override match(op: string, path: string) {
      calls.push(op);
      return super.match(op, path);
    }
  })();
  const env = await cloneEnv(origin, faults);
  // Discards the calls that copied the bucket.
  calls.length = 0;
  await runTwice(env);
  return calls;
}

/**
 * Runs a pass, waits for the deletion delay, and runs a second pass that deletes the marked chunks.
 */
async function runTwice(env: CompactorTestEnv): Promise<void> {
  // Table failures are reported in the result instead of being thrown.
  const report = await runCompactorPass(env);
  if (report.retention!.failures.length + report.compaction.failures.length > 0) {
    throw new Unavailable("stopped in a table");
  }
  await env.clock.advance(SWEEP_DELAY_MS + 1000);
  await runCompactorPass(env);
}
