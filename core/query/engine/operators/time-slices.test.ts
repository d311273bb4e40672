/**
 * Tests `TimeSlicer`, which runs a pipeline over a block in batches so that the event loop is not
 * blocked. The batches must be short and must not change any result. The simulated work advances
 * the clock, so nothing depends on the machine.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { createLabels } from "../../../lib/labels/labels.ts";
import { concatMatchedRows, MatchedRows } from "../../../logql/stages/matched-rows.ts";
import type { RunOptions } from "../../../logql/stages/pipeline.ts";
import type { RowRange } from "../../../logql/stages/stage-runner.ts";
import { blockOf } from "../../../logql/stages/testing/blocks.ts";
import { parseQuery } from "../../../logql/syntax/parse.ts";
import type { Block } from "../../../model/block.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { QueryParams } from "../plan/params.ts";
import { MemoryScanner } from "../scan/memory-scanner.ts";
import { createStoppedClock, evaluate } from "../testing/evaluate.ts";
import { TimeSlicer } from "./time-slices.ts";

const BASE = 1_700_002_800_000_000_000n;

/** A manually advanced clock that records the time between yields. */
class WorkClock implements Clock {
  ms = 0;
  readonly blockedDurationsMs: number[] = [];
  #lastYieldMs = 0;

  now = () => BASE;
  nowMs = () => this.ms;
  ticksMs = () => this.ms;
  async sleep(): Promise<void> {
    this.blockedDurationsMs.push(this.ms - this.#lastYieldMs);
    this.#lastYieldMs = this.ms;
  }
}

/** Stages that take a given simulated time per row. */
class SlowStages {
  readonly steps: number;
  readonly ranges: RowRange[] = [];
  readonly #clock: WorkClock;
  readonly #getRowMs: (row: number) => number;

  constructor(clock: WorkClock, options: { getRowMs: (row: number) => number; steps?: number }) {
    this.steps = options.steps ?? 1;
    this.#clock = clock;
    this.#getRowMs = options.getRowMs;
  }

  run(block: Block, rows: RowRange, { limit, backward = false }: RunOptions): MatchedRows {
    this.ranges.push(rows);
    for (let row = rows.first; row < rows.end; row++) this.#clock.ms += this.#getRowMs(row);
    const all = Uint32Array.from(
      { length: rows.end - rows.first },
      (_, index) => rows.first + index,
    );
    const kept = backward ? all.slice(-limit!) : all.slice(0, limit);
    return new MatchedRows(block, kept, []);
  }
}

function createBlock(count: number, size = 10): Block {
  const entry = (_: unknown, row: number) => ({ time: BASE + BigInt(row), line: "x".repeat(size) });
  return blockOf(Array.from({ length: count }, entry));
}

function createRunner(clock: WorkClock) {
  const slicer = new TimeSlicer(clock);
  return {
    runStages: async (stages: SlowStages, block: Block, rows: RowRange, options?: RunOptions) =>
      concatMatchedRows(block, await slicer.run(stages, block, rows, options)),
  };
}

test("fast stages process a block in one batch", async () => {
  const clock = new WorkClock();
  const runner = createRunner(clock);
  const stages = new SlowStages(clock, { getRowMs: () => 0 });
  for (let round = 0; round < 5; round++) {
    await runner.runStages(stages, createBlock(5000), { first: 0, end: 5000 });
  }
  assert.deepEqual(stages.ranges.at(-1), { first: 0, end: 5000 });
  // The first blocks may take a few batches, while the batch size is still growing.
  assert.ok(stages.ranges.length < 20);
  assert.deepEqual(clock.blockedDurationsMs, []);
});

test("once the batch size has adapted, the event loop is blocked for at most 50 ms", async () => {
  // The first batch may block for longer, because it is sized before any timing is known.
  for (const { msPerRow, steps, maxFirstWaitMs } of [
    { msPerRow: 0.01, steps: 1, maxFirstWaitMs: 75 },
    { msPerRow: 0.1, steps: 100, maxFirstWaitMs: 60 },
    { msPerRow: 1, steps: 1000, maxFirstWaitMs: 60 },
    { msPerRow: 5, steps: 1000, maxFirstWaitMs: 300 },
  ] as const) {
    const clock = new WorkClock();
    const stages = new SlowStages(clock, { getRowMs: () => msPerRow, steps });
    const runner = createRunner(clock);
    for (const backward of [false, true]) {
      const rows = { first: 100, end: 5000 };
      const found = await runner.runStages(stages, createBlock(5000), rows, { backward });
      assert.equal(found.count, 4900);
      assert.ok(found.rows.every((row, index) => row === 100 + index));
    }
    const [first, ...others] = clock.blockedDurationsMs;
    assert.ok(first! <= maxFirstWaitMs, `${first} ms at first, ${msPerRow} ms a row`);
    assert.ok(Math.max(...others) <= 50, `${Math.max(...others)} ms, ${msPerRow} ms a row`);
  }
});

test("batches stay small for many stages, even after fast blocks", async () => {
  const clock = new WorkClock();
  const runner = createRunner(clock);
  // The first blocks take no time, as if a filter dropped every row. In the last block, each row
  // passes through 1000 stages and takes 0.2 ms.
  const idle = new SlowStages(clock, { getRowMs: () => 0, steps: 1000 });
  for (let round = 0; round < 20; round++) {
    await runner.runStages(idle, createBlock(5000, 200), { first: 0, end: 5000 });
  }
  const busy = new SlowStages(clock, { getRowMs: () => 0.2, steps: 1000 });
  await runner.runStages(busy, createBlock(5000, 200), { first: 0, end: 5000 });
  assert.ok(
    Math.max(...clock.blockedDurationsMs) <= 50,
    `${Math.max(...clock.blockedDurationsMs)} ms`,
  );
});

test("a limit applies across batches", async () => {
  const clock = new WorkClock();
  const rows = { first: 0, end: 3000 };
  const checkLimit = async ({ backward, firstRow }: { backward: boolean; firstRow: number }) => {
    const limit = 100;
    const stages = new SlowStages(clock, { getRowMs: () => 1 });
    const runner = createRunner(clock);
    // This first run shrinks the batch size, so that the limit spans several batches.
    await runner.runStages(stages, createBlock(3000), rows);
    const before = stages.ranges.length;
    const found = await runner.runStages(stages, createBlock(3000), rows, { limit, backward });
    assert.equal(found.count, limit);
    assert.deepEqual([found.rows[0], found.rows[limit - 1]], [firstRow, firstRow + limit - 1]);
    assert.ok(stages.ranges.length - before < limit, "no batches run after the limit is reached");
  };
  await checkLimit({ backward: false, firstRow: 0 });
  await checkLimit({ backward: true, firstRow: 2900 });
});

const PARAMS: QueryParams = {
  start: BASE,
  end: BASE + 1_000_000_000n,
  step: 1_000_000_000n,
  interval: 0n,
  limit: 50,
  direction: "forward",
  instant: false,
  limits: { ...DEFAULT_LIMITS, splitQueriesByIntervalMs: 0 },
};

test("a query returns the same result in batches as over whole blocks", async () => {
  const line = fc.constantFrom(
    "a=1 b=x",
    "a=2.5 b=y",
    "",
    "a=0.1",
    "b=z c=é",
    'a="3"',
    "x".repeat(2000),
  );
  const queries = [
    '{app="x"}',
    '{app="x"} |= "b" | logfmt | line_format "{{.a}}-{{.b}}"',
    '{app="x"} | logfmt | a > 1',
    '{app="x"} | app="x"',
    'sum by (b) (count_over_time({app="x"} | logfmt [1m]))',
    'sum_over_time({app="x"} | logfmt | unwrap a | __error__="" [1m])',
    'bytes_over_time({app="x"} [1m])',
    'quantile_over_time(0.5, {app="x"} | logfmt | unwrap a | __error__="" [1m]) by (b)',
  ];
  await fc.assert(
    fc.property(
      fc.array(line, { minLength: 1, maxLength: 400 }),
      fc.constantFrom(...queries),
      fc.constantFrom("forward" as const, "backward" as const),
      fc.constantFrom(3, 50, 5000),
      async (lines, query, direction, limit) => {
        const entries = lines.map((text, index) => ({
          labels: createLabels({ app: "x" }),
          time: BASE + BigInt(Math.floor(index / 3)),
          line: text,
          metadata: index % 5 === 0 ? createLabels({ trace: "t" }) : [],
        }));
        const runQuery = (clock: Clock) =>
          evaluate(
            parseQuery(query),
            { ...PARAMS, direction, limit },
            {
              scanner: new MemoryScanner(entries, { blockRows: 150 }),
              clock,
              stats: newScanStats(),
              memory: unlimitedMemory(),
            },
          );
        // Each reading advances this clock by a second, which forces the smallest batches.
        let ms = 0;
        const fastClock = { ...FROZEN_CLOCK, ticksMs: () => (ms += 1000) };
        assert.deepEqual(await runQuery(fastClock), await runQuery(FROZEN_CLOCK), query);
      },
    ),
    { seed: 61, numRuns: 150 },
  );
});

const FROZEN_CLOCK = createStoppedClock(BASE);

test("a query can be aborted in the middle of a block", async () => {
  const lines = Array.from({ length: 20_000 }, (_, index) => ({
    labels: createLabels({ app: "x" }),
    time: BASE + BigInt(index % 10_000),
    line: "x".repeat(100),
    metadata: [],
  }));
  for (const query of ['{app="x"}', 'count_over_time({app="x"} | regexp "(?P<a>x+)" [1m])']) {
    const controller = new AbortController();
    let ms = 0;
    let yields = 0;
    const clock = {
      ...FROZEN_CLOCK,
      ticksMs: () => (ms += 20),
      sleep: async () => {
        // Abort at the fifth yield after the only block has been read.
        if (scanner.blocksRead > 0 && ++yields === 5) controller.abort(new Error("stopped"));
      },
    };
    const stats = newScanStats();
    const scanner = new MemoryScanner(lines, { blockRows: 20_000 });
    const context = {
      scanner,
      clock,
      stats,
      memory: unlimitedMemory(),
      signal: controller.signal,
    };
    const params = { ...PARAMS, limit: 100_000 };
    await assert.rejects(evaluate(parseQuery(query), params, context), /stopped/);
    assert.equal(yields, 5);
    assert.equal(scanner.blocksRead, 1);
  }
});
