/**
 * Tests that the metric operators that run after the scan yield to the event loop. Otherwise they
 * would block timeouts and other requests.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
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

function generateEntries({ count, streams }: { count: number; streams: number }): TestEntry[] {
  return Array.from({ length: count }, (_, index) => ({
    labels: createLabels({ app: "a", pod: `${index % streams}` }),
    time: BASE + BigInt(Math.floor(index / streams)) * NS_PER_MS,
    // The two primes scramble the values, so that they do not arrive sorted.
    line: `n=${(index * 7919) % 1009}`,
    metadata: [],
  }));
}

/** Counts yields under a clock on which every time slice has already expired. */
async function countYields(
  query: string,
  lines: TestEntry[],
  { steps = STEPS } = {},
): Promise<number> {
  let ms = 0;
  let yields = 0;
  const clock: Clock = {
    now: () => BASE,
    nowMs: () => ms,
    ticksMs: () => (ms += 1000),
    sleep: async () => void yields++,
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
    {
      scanner: new MemoryScanner(lines),
      clock,
      stats: newScanStats(),
      memory: unlimitedMemory(),
    },
  );
  return yields;
}

const COUNTS = 'count_over_time({app="a"}[1d])';
const ONE_LINE_PER_SERIES = generateEntries({ count: SERIES, streams: SERIES });

test("range and vector operators yield on few series with many points", async () => {
  const baseline = await countYields(COUNTS, ONE_LINE_PER_SERIES);
  // The same query with only two steps must yield clearly less often.
  assert.ok(
    baseline >= (await countYields(COUNTS, ONE_LINE_PER_SERIES, { steps: 2 })) + 10,
    `${baseline}`,
  );
  for (const query of [`topk(${SERIES}, ${COUNTS})`, `max by (pod) (${COUNTS})`]) {
    const yields = await countYields(query, ONE_LINE_PER_SERIES);
    assert.ok(yields >= baseline + 10, `${query}: ${yields} after ${baseline}`);
  }
});

test("quantile_over_time and rate_counter yield while sorting a large series", async () => {
  const lines = generateEntries({ count: 60_000, streams: 2 });
  const samples = '{app="a"} | logfmt | drop pod | unwrap n [1d]';
  // `max_over_time` reads the same samples but does not sort them.
  const baseline = await countYields(`max_over_time(${samples})`, lines, { steps: 2 });
  for (const query of [`quantile_over_time(0.5, ${samples})`, `rate_counter(${samples})`]) {
    const yields = await countYields(query, lines, { steps: 2 });
    assert.ok(yields >= baseline + 3, `${query}: ${yields} after ${baseline}`);
  }
});
