/**
 * Compares range aggregations with a naive implementation on random samples. The cases cover
 * overlapping windows, gaps between windows, equal timestamps across streams, infinities, and time
 * ranges too long for a double to hold in nanoseconds.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { Pacer } from "../../../../lib/concurrency/pacer.ts";
import { fingerprint } from "../../../../lib/labels/fingerprint.ts";
import { createLabels } from "../../../../lib/labels/labels.ts";
import { LabelSet } from "../../../../logql/stages/label-set.ts";
import type { StreamId } from "../../../../model/block.ts";
import { NS_PER_MS } from "../../../../model/time.ts";
import type { Leaf } from "../../plan/scans.ts";
import type { Steps } from "../../plan/steps.ts";
import { blockOf } from "../../scan/memory-scanner.ts";
import { createStoppedClock } from "../../testing/evaluate.ts";
import { isClose } from "../../testing/float-equality.ts";
import { evaluateWindowsNaively, type NaiveSample } from "../../testing/reference-ranges.ts";
import { LeafRun } from "./leaf.ts";

const SEED = 20231028;
const BASE = 1_700_002_800_000_000_000n;
const CLOCK = createStoppedClock(BASE);

const STREAMS: readonly StreamId[] = ["a", "b", "c"].map((name) => {
  const labels = createLabels({ stream: name });
  return { labels, fingerprint: fingerprint(labels) };
});

const RANGE_OPS = [
  "rate",
  "rate_counter",
  "count_over_time",
  "bytes_over_time",
  "bytes_rate",
  "avg_over_time",
  "sum_over_time",
  "min_over_time",
  "max_over_time",
  "stdvar_over_time",
  "stddev_over_time",
  "quantile_over_time",
  "first_over_time",
  "last_over_time",
] as const;

interface InputSample {
  readonly stream: number;
  /** The offset from BASE, in the test's time unit. */
  readonly time: number;
  readonly value: number;
}

const finiteValues = fc.oneof(
  fc.integer({ min: -50, max: 50 }),
  fc.double({ min: -1e6, max: 1e6, noNaN: true }),
);
const specialValues = fc.constantFrom(
  Number.NaN,
  Number.POSITIVE_INFINITY,
  Number.NEGATIVE_INFINITY,
  0,
);

function arbitrarySamples(value: fc.Arbitrary<number>): fc.Arbitrary<InputSample[]> {
  return fc.array(
    fc.record({ stream: fc.nat(2), time: fc.integer({ min: -20, max: 120 }), value }),
    {
      maxLength: 60,
    },
  );
}

const aggregationParams = fc.record({
  op: fc.constantFrom(...RANGE_OPS),
  quantile: fc.constantFrom(-1, 0, 0.1, 0.5, 0.99, 1, 1.5),
  range: fc.integer({ min: 0, max: 40 }),
  offset: fc.integer({ min: -10, max: 10 }),
  step: fc.integer({ min: 1, max: 30 }),
  count: fc.integer({ min: 1, max: 12 }),
  blockRows: fc.integer({ min: 1, max: 20 }),
});

/**
 * Runs the aggregation over the samples as one series, and returns its value at each step. Each
 * stream's samples are split into blocks, which are added in order of their first timestamp.
 */
async function runAggregation(
  samples: readonly InputSample[],
  leaf: Leaf,
  steps: Steps,
  { unit, blockRows }: { unit: bigint; blockRows: number },
): Promise<(number | undefined)[]> {
  const leafRun = new LeafRun(leaf, steps, () => {});
  const labelSet = new LabelSet(createLabels({ g: "x" }), new Uint8Array(1));
  const blocks = STREAMS.flatMap((stream, streamIndex) => {
    const streamSamples = samples
      .filter((sample) => sample.stream === streamIndex)
      .sort((a, b) => a.time - b.time);
    const samplesByBlock = [];
    for (let first = 0; first < streamSamples.length; first += blockRows)
      samplesByBlock.push(streamSamples.slice(first, first + blockRows));
    return samplesByBlock.map((blockSamples) => ({ stream, blockSamples }));
  });
  for (const { stream, blockSamples } of blocks.sort(
    (a, b) => a.blockSamples[0]!.time - b.blockSamples[0]!.time,
  )) {
    leafRun.addSamples(
      stream,
      blockOf(blockSamples.map(({ time }) => entryAt(BASE + BigInt(time) * unit))),
      {
        count: blockSamples.length,
        rows: Uint32Array.from(blockSamples.keys()),
        labels: labelSet,
        values: Float64Array.from(blockSamples, ({ value }) => value),
      },
    );
  }
  const results = new Array<number | undefined>(steps.count).fill(undefined);
  for await (const batch of leafRun.series(new Pacer(CLOCK))) {
    for (const series of batch) {
      series.steps.forEach((step, index) => {
        assert.equal(results[step], undefined, "each step must appear only once");
        results[step] = series.values[index];
      });
    }
  }
  return results;
}

function entryAt(time: bigint) {
  return { time, line: "", metadata: [] };
}

/**
 * Compares LeafRun with the naive implementation on random cases. `unit` is the length of one
 * generated time unit in nanoseconds, and `value` generates the sample values.
 */
function checkAgainstNaive(unit: bigint, value: fc.Arbitrary<number>): void | Promise<void> {
  const property = fc.property(
    arbitrarySamples(value),
    aggregationParams,
    async (samples, params) => {
      const leaf: Leaf = {
        op: params.op,
        parameter: params.quantile,
        range: BigInt(params.range) * unit,
        offset: BigInt(params.offset) * unit,
      };
      const steps: Steps = { first: BASE, step: BigInt(params.step) * unit, count: params.count };
      const naive = [0, 1, 2].flatMap((streamIndex) =>
        samples
          .filter(({ stream }) => stream === streamIndex)
          .map(({ time, value }): NaiveSample => {
            const hash = STREAMS[streamIndex]!.fingerprint;
            return { time: BASE + BigInt(time) * unit, hash, value };
          }),
      );
      const expected = evaluateWindowsNaively(naive, leaf, steps);
      const actual = await runAggregation(samples, leaf, steps, {
        unit,
        blockRows: params.blockRows,
      });
      actual.forEach((result, step) => {
        assert.ok(
          isClose(result, expected[step]),
          `${params.op} at step ${step}: ${result}, expected ${expected[step]}`,
        );
      });
    },
  );
  return fc.assert(property, { seed: SEED, numRuns: 400 });
}

test("LeafRun matches the naive aggregations at millisecond scale", () =>
  checkAgainstNaive(NS_PER_MS, finiteValues));

test("LeafRun matches the naive aggregations for NaN and infinities", () =>
  checkAgainstNaive(NS_PER_MS, fc.oneof(finiteValues, specialValues)));

test("LeafRun matches the naive aggregations over years", () =>
  checkAgainstNaive(NS_PER_MS * 86_400_000n * 30n, finiteValues));

test("a window is open at its start and closed at its end, to the nanosecond", async () => {
  const leaf: Leaf = { op: "count_over_time", range: 10n * NS_PER_MS, offset: 0n };
  const assertCounts = (time: bigint, expected: (number | undefined)[]) =>
    runAggregation(
      [{ stream: 0, time: Number(time), value: 1 }],
      leaf,
      { first: BASE, step: 10n * NS_PER_MS, count: 2 },
      {
        unit: 1n,
        blockRows: 1,
      },
    ).then((actual) => assert.deepEqual(actual, expected, `${time}`));
  // The two steps have the windows (-10 ms, 0] and (0, 10 ms], relative to `BASE`.
  await assertCounts(0n, [1, undefined]);
  await assertCounts(1n, [undefined, 1]);
  await assertCounts(-10n * NS_PER_MS, [undefined, undefined]);
  await assertCounts(-10n * NS_PER_MS + 1n, [1, undefined]);
  await assertCounts(10n * NS_PER_MS, [undefined, 1]);
  await assertCounts(10n * NS_PER_MS + 1n, [undefined, undefined]);
});

test("window bounds stay exact for time ranges longer than 2^53 nanoseconds", async () => {
  const year = 365n * 86_400_000n * NS_PER_MS;
  const leaf: Leaf = { op: "count_over_time", range: year, offset: 0n };
  const steps: Steps = { first: BASE, step: year, count: 5 };
  // Each case is a sample's time and the index of the step whose window must contain it.
  for (const [time, expected] of [
    [3n * year, 3],
    [3n * year + 1n, 4],
  ] as const) {
    const leafRun = new LeafRun(leaf, steps, () => {});
    const labelSet = new LabelSet([], new Uint8Array(0));
    leafRun.addSamples(STREAMS[0]!, blockOf([entryAt(BASE + time)]), {
      count: 1,
      rows: Uint32Array.of(0),
      labels: labelSet,
      values: Float64Array.of(1),
    });
    for await (const [series] of leafRun.series(new Pacer(CLOCK))) {
      assert.deepEqual([...series!.steps], [expected], `${time}`);
    }
  }
});
