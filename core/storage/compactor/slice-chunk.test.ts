/** Tests that no line of a long chunk outlives its retention by more than a day. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { DAY_MS } from "../../model/schema.ts";
import { Random } from "../../sim/random.ts";
import { runPass } from "./pass.ts";
import { CompactorTestEnv, DAY_0, HOUR_MS, type Line } from "./testing/test-env.ts";

const NOW = DAY_0 + 12 * DAY_MS + 12 * HOUR_MS;
const LINES = Array.from({ length: 12 * 4 }, (_, index) => ({
  timeMs: DAY_0 + index * 6 * HOUR_MS,
  line: `<${index}>`,
}));

async function setUp(periodDays: number, lines: readonly Line[] = LINES) {
  const env = new CompactorTestEnv({ nowMs: NOW });
  env.setLimits("t", { retentionPeriodMs: periodDays * DAY_MS });
  await env.storeChunks([{ tenant: "t", labels: { app: "a" }, lines }]);
  const pass = (dryRun = false) =>
    runPass(env.passOptions({}, { dryRun, sweepSettings: { delayMs: 2 * HOUR_MS, workers: 4 } }));
  const indexed = async () => new Set((await env.indexedLines()).map((line) => line.split(" ")[3]));
  const stored = async () => {
    const objects = await Promise.all((await env.chunkKeys()).map((key) => env.objects.get(key)));
    return objects.map((bytes) => fromUtf8(bytes!)).join();
  };
  return { env, pass, indexed, stored };
}

for (const seed of [1, 2, 3]) {
  test(`each line of a long chunk stays for its period and at most a day more, seed ${seed}`, async () => {
    const random = new Random(seed);
    const lines = LINES.filter(() => random.chance(seed / 3)).map(({ timeMs, line }) => ({
      timeMs: timeMs + random.pick([0, 6 * HOUR_MS - 1, random.int(0, HOUR_MS)]),
      line,
    }));
    const { env, pass, indexed, stored } = await setUp(9, lines);
    for (let step = 0; step < 12; step++) {
      const cutoffMs = env.clock.nowMs() - 9 * DAY_MS;
      const { retention } = await pass();
      assert.deepEqual(retention!.failures, []);
      await env.clock.advance(2 * HOUR_MS + 1);
      assert.deepEqual((await pass()).sweep!.failures, []);
      const [found, text] = [await indexed(), await stored()];
      for (const { timeMs, line } of lines) {
        if (timeMs >= cutoffMs + 3 * HOUR_MS) assert.ok(found.has(line), line);
        if (timeMs < cutoffMs - DAY_MS) assert.ok(!found.has(line) && !text.includes(line), line);
      }
      await env.clock.advance(random.int(12, 30) * HOUR_MS);
    }
  });
}

test("a dry run and a pass count the expired lines of a long chunk once", async () => {
  const { pass } = await setUp(9);
  for (const dryRun of [true, false])
    assert.equal((await pass(dryRun)).retention!.removals.total.lines, 12);
});

test("a longer period brings the expired lines of a long chunk back", async () => {
  const { env, pass, indexed } = await setUp(9);
  await pass();
  assert.equal((await indexed()).size, 36);
  env.setLimits("t", { retentionPeriodMs: 30 * DAY_MS });
  await pass();
  await env.clock.advance(3 * HOUR_MS);
  await pass();
  assert.equal((await indexed()).size, 48);
});

test("a delete request and retention both apply to a long chunk", async () => {
  const { env, pass, indexed, stored } = await setUp(9);
  const query = '{app="a"} |= "<40>"';
  await env.requestDelete({ tenant: "t", id: "00000001", query, startMs: 0, endMs: NOW });
  for (const hours of [25, 3, 3, 3]) {
    await env.clock.advance(hours * HOUR_MS);
    await pass();
  }
  const kept = LINES.slice(20).flatMap(({ line }) => (line === "<40>" ? [] : line));
  assert.deepEqual([...(await indexed())].sort(), kept);
  assert.doesNotMatch(await stored(), /<40>|<19>/);
});
