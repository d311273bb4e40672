/** What comes after the last block has been read gives turns too: else no time limit would end it, and nobody else be answered. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableSearch } from "../../lib/bytes/search.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { parseQuery } from "../../logql/syntax/parse.ts";
import { DEFAULT_LIMITS } from "../../model/default-limits.ts";
import { newScanStats } from "../../model/stats.ts";
import { NS_PER_MS, NS_PER_SECOND } from "../../model/time.ts";
import type { Clock } from "../../ports/clock.ts";
import { MemoryScanner, type TestEntry } from "./scan/memory-scanner.ts";
import { evaluate } from "./testing/evaluate.ts";

const BASE = 1_700_002_800n * NS_PER_SECOND;
const SERIES = 100;
const STEPS = 4000;

function linesOf(count: number, streams: number): TestEntry[] {
  return Array.from({ length: count }, (_, index) => ({
    labels: createLabels({ app: "a", pod: `${index % streams}` }),
    time: BASE + BigInt(Math.floor(index / streams)) * NS_PER_MS,
    line: `n=${(index * 7919) % 1009}`,
    metadata: [],
  }));
}

/** By a clock on which every look comes too late. */
async function turnsOf(query: string, lines: TestEntry[], steps = STEPS): Promise<number> {
  let ms = 0;
  let turns = 0;
  const clock: Clock = {
    now: () => BASE,
    nowMs: () => ms,
    ticksMs: () => (ms += 1000),
    sleep: async () => void turns++,
  };
  const start = BASE + 100n * NS_PER_SECOND;
  await evaluate(
    parseQuery(query),
    {
      start,
      end: start + BigInt(steps - 1) * NS_PER_SECOND,
      step: NS_PER_SECOND,
      interval: 0n,
      limit: 100,
      direction: "forward",
      instant: false,
      limits: { ...DEFAULT_LIMITS, splitQueriesByIntervalMs: 0 },
    },
    { scanner: new MemoryScanner(lines), search: portableSearch, clock, stats: newScanStats() },
  );
  return turns;
}

const COUNTS = 'count_over_time({app="a"}[1d])';
const FEW = linesOf(SERIES, SERIES);

test("few series of many points give turns, and so does each operator that holds them all", async () => {
  const inner = await turnsOf(COUNTS, FEW);
  assert.ok(inner >= (await turnsOf(COUNTS, FEW, 2)) + 10, `${inner}`);
  for (const query of [`topk(${SERIES}, ${COUNTS})`, `max by (pod) (${COUNTS})`]) {
    const turns = await turnsOf(query, FEW);
    assert.ok(turns >= inner + 10, `${query}: ${turns} after ${inner}`);
  }
});

test("one series of many samples gives turns while they are ranked or put in order", async () => {
  const lines = linesOf(60_000, 2);
  const samples = '{app="a"} | logfmt | drop pod | unwrap n [1d]';
  const folded = await turnsOf(`max_over_time(${samples})`, lines, 2);
  for (const query of [`quantile_over_time(0.5, ${samples})`, `rate_counter(${samples})`]) {
    const turns = await turnsOf(query, lines, 2);
    assert.ok(turns >= folded + 3, `${query}: ${turns} after ${folded}`);
  }
});
