/**
 * Tests retention and deletes on a whole bucket. Both only drop chunks from the index and mark
 * them; the sweep deletes the marked chunks later.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DAY_MS } from "../../model/schema.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Logger } from "../../ports/logger.ts";
import type { PassOptions } from "./pass.ts";
import { runRetention, runSweep } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS, type Line } from "./testing/test-env.ts";

/** Noon of day 40. Day 0 is 2023-10-28, whose table is `index_19658`. */
const NOW = DAY_0 + 40 * DAY_MS + 12 * HOUR_MS;

/** Returns numbered lines, one minute apart. */
function linesPerMinute(fromMs: number, count: number, text = "line"): Line[] {
  return Array.from({ length: count }, (_, index) => ({
    timeMs: fromMs + index * 60_000,
    line: `${text} ${index}`,
  }));
}

async function sweepAll(env: CompactorTestEnv, delayMs = 0) {
  return await runSweep(env.passOptions({}, { sweepSettings: { delayMs, workers: 4 } }));
}

async function applyRetention(options: PassOptions) {
  return (await runRetention(options))!;
}

test("a chunk expires when its last line is older than its stream's retention period", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW });
  env.setLimits("t", {
    retentionPeriodMs: 20 * DAY_MS,
    retentionStream: [
      { selector: [{ name: "app", op: "=", value: "debug" }], priority: 1, periodMs: DAY_MS },
      { selector: [{ name: "app", op: "=~", value: "d.*" }], priority: 1, periodMs: 3 * DAY_MS },
      { selector: [{ name: "env", op: "=", value: "prod" }], priority: 2, periodMs: 0 },
    ],
  });
  const chunkOnDay = (day: number, labels: Record<string, string>) => ({
    tenant: "t",
    labels,
    lines: linesPerMinute(DAY_0 + day * DAY_MS, 3, `day ${day}`),
  });
  await env.storeChunks([
    chunkOnDay(19, { app: "x" }),
    chunkOnDay(21, { app: "x" }),
    chunkOnDay(38, { app: "debug" }),
    chunkOnDay(39, { app: "debug" }),
    chunkOnDay(40, { app: "debug" }),
    chunkOnDay(36, { app: "dull" }),
    chunkOnDay(38, { app: "dull" }),
    chunkOnDay(1, { app: "debug", env: "prod" }),
    { tenant: "u", labels: { app: "x" }, lines: linesPerMinute(DAY_0, 3, "kept for ever") },
  ]);
  const report = await applyRetention(env.passOptions());
  // Strips the timestamp and the line number, which leaves one text per chunk.
  const kept = new Set(
    (await env.indexedLines()).map((line) => line.replace(/ \d+ (.*) \d+$/, " $1")),
  );
  assert.deepEqual([...kept].sort(), [
    't {app="debug", env="prod"} day 1',
    't {app="debug"} day 40',
    't {app="dull"} day 38',
    't {app="x"} day 21',
    'u {app="x"} kept for ever',
  ]);
  assert.deepEqual(report.failures, []);
  assert.equal(report.oldestMs.get("t" as Tenant), DAY_0 + DAY_MS);
  assert.equal(report.oldestMs.get("u" as Tenant), DAY_0);
  const { total, days, streams } = report.removals.report({ streams: 1 });
  assert.deepEqual([total.chunks, total.lines], [4, 12]);
  assert.deepEqual(
    days.map(({ day }) => day),
    ["2023-11-16", "2023-12-03", "2023-12-05", "2023-12-06"],
  );
  assert.equal(streams.length, 1);
});

test("a chunk is deleted after the delay and no sooner", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", { retentionPeriodMs: DAY_MS });
  await env.storeChunks([
    { tenant: "t", labels: { app: "x" }, lines: linesPerMinute(DAY_0, 3) },
    { tenant: "t", labels: { app: "x" }, lines: linesPerMinute(NOW - HOUR_MS, 3) },
  ]);
  await applyRetention(env.passOptions());
  assert.equal((await env.chunkKeys()).length, 2);
  assert.equal((await sweepAll(env, 2 * HOUR_MS)).chunksDeleted, 0);
  await env.clock.advance(2 * HOUR_MS + 1);
  const { chunksDeleted, left } = await sweepAll(env, 2 * HOUR_MS);
  assert.deepEqual({ chunksDeleted, left }, { chunksDeleted: 1, left: 0 });
  assert.equal((await env.chunkKeys()).length, 1);
  assert.equal((await env.indexedLines()).length, 3);
});

test("a chunk that crosses midnight stays in the later table until its last line expires", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", {
    retentionPeriodMs: 10 * DAY_MS,
  });
  const midnight = DAY_0 + 31 * DAY_MS;
  await env.storeChunks([
    { tenant: "t", labels: { app: "x" }, lines: linesPerMinute(midnight - 5 * 60_000, 10) },
  ]);
  const tables = async () => (await env.objects.folders("index/")).folders;
  await applyRetention(env.passOptions());
  assert.deepEqual(await tables(), ["index_19688", "index_19689"]);
  // Moves the cutoff to one minute after that midnight, which is in the middle of the chunk.
  await env.clock.advance(-12 * HOUR_MS + DAY_MS + 60_000);
  await applyRetention(env.passOptions());
  assert.deepEqual(await tables(), ["index_19689"]);
  assert.equal((await sweepAll(env)).chunksDeleted, 0);
  assert.equal((await env.indexedLines()).length, 10);
  await env.clock.advance(DAY_MS);
  await applyRetention(env.passOptions());
  assert.deepEqual(await tables(), []);
  assert.equal((await sweepAll(env)).chunksDeleted, 1);
  assert.deepEqual(await env.chunkKeys(), []);
});

test("a chunk whose oldest table is already deleted is counted once when it expires", async () => {
  for (const shortensRetention of [false, true]) {
    const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", {
      retentionPeriodMs: 9.5 * DAY_MS,
    });
    const midnight = DAY_0 + 31 * DAY_MS;
    await env.storeChunks([
      { tenant: "t", labels: { app: "x" }, lines: linesPerMinute(midnight - 5 * 60_000, 10) },
      // This chunk spans four tables.
      {
        tenant: "t",
        labels: { app: "y" },
        lines: [-1, 0, 1, 2].map((day) => ({ timeMs: midnight + day * DAY_MS, line: `${day}` })),
      },
    ]);
    // The cutoff is exactly that midnight, so only the oldest table goes and no chunk expires.
    const trimmed = await applyRetention(env.passOptions());
    assert.deepEqual(trimmed.removals.total, { chunks: 0, lines: 0, bytes: 0 });
    assert.deepEqual((await env.objects.folders("index/")).folders.length, 3);
    if (shortensRetention) {
      env.setLimits("t", { retentionPeriodMs: DAY_MS });
      const unconfirmed = await applyRetention(env.passOptions());
      // This pass compacts the later tables, and so cuts the long chunk into its three last days.
      assert.deepEqual(unconfirmed.withheldRemovals.total, { chunks: 4, lines: 13, bytes: 4096 });
      assert.deepEqual(unconfirmed.removals.total.chunks, 0);
      // Each pass has the same random seed, so its mark files need another time in their keys.
      await env.clock.advance(1);
    } else await env.clock.advance(8 * DAY_MS);
    const options = env.passOptions({ confirmed: true });
    const preview = await applyRetention({ ...options, dryRun: true });
    const applied = await applyRetention(options);
    for (const { removals } of [preview, applied]) {
      const { total, days } = removals.report({ streams: 0 });
      const [chunks, lines] = shortensRetention ? [4, 13] : [2, 14];
      assert.deepEqual(total, { chunks, lines, bytes: chunks * 1024 });
      assert.deepEqual(
        days.map(({ day, lines }) => [day, lines]),
        shortensRetention
          ? [["2023-11-27", 10], ...[28, 29, 30].map((day) => [`2023-11-${day}`, 1])]
          : [["2023-11-27", 14]],
      );
    }
    await sweepAll(env);
    assert.deepEqual(await env.chunkKeys(), []);
    assert.deepEqual(await env.indexedLines(), []);
    assert.equal((await applyRetention(options)).removals.total.lines, 0);
  }
});

test("delete requests remove whole chunks and single lines, with exact receipts", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW });
  const day = DAY_0 + 38 * DAY_MS;
  await env.storeChunks([
    { tenant: "t", labels: { app: "x" }, lines: linesPerMinute(day, 20, "a") },
    { tenant: "t", labels: { app: "x" }, lines: linesPerMinute(day + HOUR_MS, 20, "b") },
    // Two tables reference this chunk.
    {
      tenant: "t",
      labels: { app: "y" },
      lines: linesPerMinute(day + DAY_MS - 10 * 60_000, 20, "c"),
    },
    { tenant: "u", labels: { app: "y" }, lines: linesPerMinute(day, 20, "d") },
  ]);
  await env.requestDelete({
    tenant: "t",
    id: "00000001",
    query: '{app="x"}',
    startMs: day + 30_000,
    endMs: day + 90 * 60_000,
  });
  await env.requestDelete({
    tenant: "t",
    id: "00000002",
    query: '{app=~".+"} |~ "[0-9]5$"',
    startMs: day,
    endMs: day + 2 * DAY_MS,
  });
  assert.deepEqual((await applyRetention(env.passOptions())).finished, [], "not yet");
  await env.clock.advance(24 * HOUR_MS + 60_000);
  const { finished } = await applyRetention(env.passOptions());
  assert.deepEqual(
    finished.map(({ request, receipt }) => {
      const { linesMatched, linesRemoved, chunksRemoved, chunksRewritten } = receipt;
      return { id: request.id, linesMatched, linesRemoved, chunksRemoved, chunksRewritten };
    }),
    // Request 2 starts earlier, so it is credited with line 15 of the two chunks that are
    // rewritten.
    [
      { id: "00000002", linesMatched: 2, linesRemoved: 2, chunksRemoved: 0, chunksRewritten: 2 },
      { id: "00000001", linesMatched: 38, linesRemoved: 38, chunksRemoved: 1, chunksRewritten: 1 },
    ],
  );
  const rest = await env.indexedLines();
  // Of the 80 stored lines, the two requests removed 2 and 38.
  assert.equal(rest.length, 80 - 40);
  assert.ok(rest.includes(`t {app="x"} ${day} a 0`));
  assert.deepEqual(await applyRetention(env.passOptions()).then((again) => again.finished), []);
  await sweepAll(env);
  assert.deepEqual(await env.indexedLines(), rest);
  assert.deepEqual(await env.leakedChunks(), []);
  assert.equal((await env.chunkKeys()).length, 3);
  const [first] = await env.requests.list("t" as Tenant);
  assert.equal(first!.status, "processed");
});

test("the oldest days are removed until the bucket fits retention_size", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW });
  for (let day = 30; day <= 40; day++) {
    await env.storeChunks([
      {
        tenant: day % 2 === 0 ? "t" : "u",
        labels: { app: "x" },
        lines: linesPerMinute(DAY_0 + day * DAY_MS, 50),
      },
    ]);
  }
  const sizes = async () => {
    let total = 0;
    for await (const { size, key } of env.objects.list(""))
      if (!key.startsWith("lokits/")) total += size;
    return total;
  };
  const before = await sizes();
  const sizeBytes = Math.floor(before * 0.6);
  await applyRetention(env.passOptions({ enabled: false, sizeBytes }));
  // Chunks marked for deletion no longer count towards the size, so a second run does not remove
  // too much.
  await applyRetention(env.passOptions({ enabled: false, sizeBytes }));
  await runSweep(env.passOptions({ enabled: false, sizeBytes }));
  const after = await sizes();
  assert.ok(after <= sizeBytes && after > sizeBytes - before / 5, `${before} → ${after}`);
  // The remaining days must be consecutive and end with day 40. A line's third field is its time.
  const days = [
    ...new Set(
      (await env.indexedLines()).map((line) =>
        Math.floor((Number(line.split(" ")[2]) - DAY_0) / DAY_MS),
      ),
    ),
  ];
  assert.deepEqual(
    days.sort((a, b) => a - b),
    Array.from({ length: days.length }, (_, index) => 41 - days.length + index),
  );
});

test("reduced retention awaits confirmation and reports what it would remove", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", {
    retentionPeriodMs: 30 * DAY_MS,
  });
  for (const day of [5, 20, 35]) {
    await env.storeChunks([
      { tenant: "t", labels: { app: "x" }, lines: linesPerMinute(DAY_0 + day * DAY_MS, 10) },
    ]);
  }
  assert.deepEqual((await applyRetention(env.passOptions())).unconfirmedReductions, []);
  assert.equal((await env.indexedLines()).length, 20);
  env.setLimits("t", { retentionPeriodMs: 10 * DAY_MS });
  const report = await applyRetention(env.passOptions());
  assert.deepEqual(report.unconfirmedReductions, ["tenant t: 720h becomes 240h"]);
  assert.equal(report.withheldRemovals.total.lines, 10);
  assert.equal((await env.indexedLines()).length, 20);
  await applyRetention(env.passOptions({ confirmed: true }));
  assert.equal((await env.indexedLines()).length, 10);
  // A new size limit is a reduction too.
  const sized = await applyRetention(env.passOptions({ sizeBytes: 100 }));
  assert.deepEqual(sized.unconfirmedReductions, ["retention_size: no limit becomes 100 bytes"]);
  assert.equal(sized.withheldRemovals.total.lines, 10);
  assert.equal((await env.indexedLines()).length, 10);
  assert.deepEqual((await applyRetention(env.passOptions())).unconfirmedReductions, []);
});

test("the oldest retained timestamp is reported for uncompacted tables, also in a dry run", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", {
    retentionPeriodMs: 5 * DAY_MS,
  });
  const keptMs = DAY_0 + 38 * DAY_MS + 3 * HOUR_MS;
  for (const [tenant, fromMs] of [
    ["t", DAY_0],
    ["t", keptMs + DAY_MS],
    ["t", keptMs],
    ["u", keptMs + HOUR_MS],
    ["u", keptMs + 2 * HOUR_MS],
  ] as const) {
    await env.storeChunks([{ tenant, labels: { app: "x" }, lines: linesPerMinute(fromMs, 10) }]);
  }
  for (const dryRun of [true, false]) {
    const { oldestMs } = await applyRetention({ ...env.passOptions(), dryRun });
    assert.deepEqual([...oldestMs].sort(), [
      ["t", keptMs],
      ["u", keptMs + HOUR_MS],
    ]);
  }
});

test("the first application of retention logs what it removes", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", {
    retentionPeriodMs: 5 * DAY_MS,
  });
  await env.storeChunks([{ tenant: "t", labels: { app: "x" }, lines: linesPerMinute(DAY_0, 10) }]);
  const logs: unknown[] = [];
  const logger: Logger = {
    log: (level, message, fields) => {
      if (message.includes("first time")) logs.push([level, message, fields]);
    },
  };
  const amount = { chunks: 1, lines: 10, bytes: 1024 };
  const options = env.passOptions({}, { logger });
  assert.equal((await applyRetention({ ...options, dryRun: true })).isFirst, true);
  assert.equal((await applyRetention(options)).isFirst, true);
  assert.equal((await applyRetention(options)).isFirst, false);
  assert.deepEqual(logs, [
    ["warn", "retention would be applied to this bucket for the first time", amount],
    ["warn", "retention is applied to this bucket for the first time", amount],
  ]);
});

test("a dry run reports what would be removed and writes nothing", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", {
    retentionPeriodMs: 5 * DAY_MS,
  });
  await env.storeChunks([
    { tenant: "t", labels: { app: "x" }, lines: linesPerMinute(DAY_0, 10) },
    { tenant: "t", labels: { app: "y" }, lines: linesPerMinute(DAY_0 + 38 * DAY_MS, 10) },
  ]);
  await env.requestDelete({
    tenant: "t",
    id: "00000001",
    query: '{app="y"} |= "line 3"',
    startMs: 0,
    endMs: NOW,
  });
  await env.clock.advance(25 * HOUR_MS);
  const keys = async () => {
    const found: string[] = [];
    for await (const { key } of env.objects.list("")) found.push(key);
    return found;
  };
  const before = await keys();
  const { removals } = await applyRetention({ ...env.passOptions(), dryRun: true });
  assert.deepEqual(await keys(), before);
  // Ten lines have expired, and one matches the delete request.
  assert.equal(removals.total.lines, 11);
});

test("a corrupt index file fails its table and keeps delete requests pending", async () => {
  const env = new CompactorTestEnv({ nowMs: NOW }).setLimits("t", {
    retentionPeriodMs: 5 * DAY_MS,
  });
  await env.storeChunks([{ tenant: "t", labels: { app: "x" }, lines: linesPerMinute(DAY_0, 10) }]);
  await env.storeChunks([
    { tenant: "t", labels: { app: "x" }, lines: linesPerMinute(DAY_0 + 38 * DAY_MS, 10) },
  ]);
  await env.requestDelete({
    tenant: "t",
    id: "00000001",
    query: '{app="x"}',
    startMs: 0,
    endMs: NOW,
  });
  await env.clock.advance(25 * HOUR_MS);
  const bad = "index/index_19658/1-a.tsdb.gz";
  await env.objects.put(bad, new Uint8Array([1, 2, 3]));
  const { failures, finished } = await applyRetention(env.passOptions());
  assert.deepEqual(
    failures.map(({ table }) => table),
    ["index_19658"],
  );
  assert.deepEqual(finished, []);
  await env.objects.delete(bad);
  const again = await applyRetention(env.passOptions());
  assert.deepEqual(
    again.finished.map(({ receipt }) => receipt.linesRemoved),
    [10],
  );
  assert.deepEqual(await env.indexedLines(), []);
});
