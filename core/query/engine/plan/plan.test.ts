/**
 * Tests the planner: steps, shared scans, and filters pushed down to the index. In a metric plan,
 * `scans` are passes over the data, a scan's `reads` are its pipelines, and `leaves` are the range
 * aggregations that they feed.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../logql/syntax/parse.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import type { Limits } from "../../../model/limits.ts";
import type { Matcher } from "../../../model/matcher.ts";
import { NS_PER_SECOND } from "../../../model/time.ts";
import type { QueryParams } from "./params.ts";
import { type MetricPlan, makePlan } from "./plan.ts";
import { computeSteps, stepTimeMs } from "./steps.ts";
import { getSplitIndex, rangeCrossesSplits, stepsCrossSplits } from "./time-splits.ts";

const HOUR = 3600n * NS_PER_SECOND;
/** An arbitrary time on a whole hour. */
const START = 472_223n * HOUR;

function createParams(overrides: Partial<QueryParams> = {}): QueryParams {
  return {
    start: START,
    end: START + HOUR,
    step: 60n * NS_PER_SECOND,
    interval: 0n,
    limit: 100,
    direction: "backward",
    instant: false,
    limits: DEFAULT_LIMITS,
    ...overrides,
  };
}

function planMetric(query: string, overrides: Partial<QueryParams> = {}): MetricPlan {
  const plan = makePlan(parseQuery(query), createParams(overrides));
  assert.equal(plan.kind, "metric");
  return plan;
}

function formatMatchers(matchers: readonly Matcher[]): string {
  return matchers.map(({ name, op, value }) => `${name}${op}${value}`).join(" ");
}

test("computeSteps() aligns a range to multiples of its step", () => {
  const check = (
    { start, end, step }: Pick<QueryParams, "start" | "end" | "step">,
    want: number[],
  ) => {
    const steps = computeSteps(
      createParams({
        start: start * NS_PER_SECOND,
        end: end * NS_PER_SECOND,
        step: step * NS_PER_SECOND,
      }),
    );
    assert.deepEqual(
      Array.from({ length: steps.count }, (_, index) => stepTimeMs(steps, index) / 1000),
      want,
    );
  };
  // All times are in seconds.
  check({ start: 3n, end: 57n, step: 10n }, [0, 10, 20, 30, 40, 50, 60]);
  check({ start: 1n, end: 20n, step: 7n }, [0, 7, 14, 21]);
  check({ start: 0n, end: 10n, step: 10n }, [0, 10]);
  check({ start: 7n, end: 7n, step: 7n }, [7]);
  check({ start: 8n, end: 8n, step: 7n }, [7, 14]);
  check({ start: -3n, end: 3n, step: 5n }, [-5, 0, 5]);
});

test("computeSteps() does not align the range when splitting is disabled", () => {
  const limits = { ...DEFAULT_LIMITS, splitQueriesByIntervalMs: 0 };
  const step = 10n * NS_PER_SECOND;
  const start = 3n * NS_PER_SECOND + 1n;
  for (const [length, count] of [
    [0n, 1],
    [5n * step - 1n, 5],
    [5n * step, 6],
  ] as const) {
    const steps = computeSteps(createParams({ start, end: start + length, step, limits }));
    assert.deepEqual(steps, { first: start, step, count });
  }
});

test("an instant query has one step at its time, to the nanosecond", () => {
  const time = START + 123n;
  const { steps, scans } = planMetric('rate({a="b"}[1m])', {
    start: time,
    end: time,
    instant: true,
  });
  assert.deepEqual([steps.first, steps.count], [time, 1]);
  // The window (time - 1m, time] becomes [from, through) by adding 1 ns to both ends.
  assert.deepEqual(
    [scans[0]!.from, scans[0]!.through],
    [time - 60n * NS_PER_SECOND + 1n, time + 1n],
  );
});

test("a scan covers the windows of all steps", () => {
  const { scans } = planMetric('rate({a="b"}[5m] offset 1m)');
  // The 360 seconds are the range plus the offset.
  const from = START - 360n * NS_PER_SECOND + 1n;
  const through = START + HOUR - 60n * NS_PER_SECOND + 1n;
  assert.deepEqual([scans[0]!.from, scans[0]!.through], [from, through]);
});

test("range aggregations share scans, pipelines and identical leaves", () => {
  const check = (query: string, want: { scans: number; reads: number; leaves: number }) => {
    const { scans, leaves } = planMetric(query);
    assert.deepEqual(
      {
        scans: scans.length,
        reads: scans.flatMap(({ reads }) => reads).length,
        leaves: leaves.length,
      },
      want,
      query,
    );
  };
  check('rate({a="b"}[5m]) == rate({a="b"}[5m])', { scans: 1, reads: 1, leaves: 1 });
  check('rate({a="b"}[5m]) / count_over_time({a="b"}[5m])', { scans: 1, reads: 1, leaves: 2 });
  check('rate({a="b"}[5m]) / rate({a="b"}[10m])', { scans: 1, reads: 1, leaves: 2 });
  check('rate({a="b"} |= "x" [5m]) / rate({a="b"}[5m])', { scans: 1, reads: 2, leaves: 2 });
  check('rate({a="b"}[5m]) / bytes_rate({a="b"}[5m])', { scans: 1, reads: 2, leaves: 2 });
  check('sum(rate({a="b"}[5m])) / sum by (x) (rate({a="b"}[5m]))', {
    scans: 1,
    reads: 2,
    leaves: 2,
  });
  check('rate({a="b"}[5m]) / rate({a="c"}[5m])', { scans: 2, reads: 2, leaves: 2 });
  // The week between the two ranges must not be read.
  check('rate({a="b"}[5m]) / rate({a="b"}[5m] offset 1w)', { scans: 2, reads: 2, leaves: 2 });
  check("vector(1) + 1", { scans: 0, reads: 0, leaves: 0 });
});

test("label filters on stream labels narrow the selector", () => {
  const check = (stages: string, want: string) => {
    const plan = makePlan(parseQuery(`{a="b"} ${stages}`), createParams());
    assert.equal(plan.kind, "log");
    assert.equal(formatMatchers(plan.matchers), want, stages);
  };
  // The regex `x|` also selects streams without `pod`, whose lines may get it from metadata or a
  // parser.
  check('| pod="x"', "a=b pod=~x|");
  check('| pod="x.y"', "a=b pod=~x\\.y|");
  check('| pod!="x"', "a=b pod!=x");
  check('| pod=""', "a=b pod=");
  check('| pod="x" and b!="y"', "a=b pod=~x| b!=y");
  check('|= "t" | json | line_format "{{.x}}" | pod="x"', "a=b pod=~x|");
  check('| pod!="x" | pod!="x"', "a=b pod!=x");
  // The index cannot evaluate these filters.
  check('| pod=~"x.*"', "a=b");
  check('| pod!=""', "a=b");
  check('| pod="x" or b="y"', "a=b");
  check("| pod > 5", "a=b");
  check('| __error__=""', "a=b");
  check('| label_format pod="x" | pod="x"', "a=b");
  check('| drop pod | pod=""', "a=b");
  check('| keep a | pod=""', "a=b");
});

test("a shared scan is narrowed only by filters common to all its pipelines", () => {
  const { scans } = planMetric(
    'rate({a="b"} | pod="x" | c!="y" [5m]) / rate({a="b"} | c!="y" [5m])',
  );
  assert.deepEqual(
    scans.map(({ matchers }) => formatMatchers(matchers)),
    ["a=b c!=y"],
  );
});

test("the grouping of a sum is pushed down into an additive range aggregation", () => {
  const check = (query: string, want: unknown) =>
    assert.deepEqual(planMetric(query).scans[0]!.reads[0]!.aggregation.grouping, want, query);
  check('sum(rate({a="b"}[5m]))', { without: false, names: [] });
  check('sum by (x) (count_over_time({a="b"}[5m]))', { without: false, names: ["x"] });
  check('sum without (x) (bytes_rate({a="b"}[5m]))', { without: true, names: ["x"] });
  check('sum by (x) (sum_over_time({a="b"} | unwrap y [5m]))', { without: false, names: ["x"] });
  check('max by (x) (rate({a="b"}[5m]))', undefined);
  check('sum by (x) (max_over_time({a="b"} | unwrap y [5m]))', undefined);
  check('sum by (x) (max_over_time({a="b"} | unwrap y [5m]) by (z))', {
    without: false,
    names: ["z"],
  });
});

test("makePlan() rejects invalid parameters and exceeded limits", () => {
  const check = (query: string, overrides: Partial<QueryParams>, message: string) =>
    assert.throws(
      () => makePlan(parseQuery(query), createParams(overrides)),
      { message, status: 400 },
      query,
    );
  const limits = (overrides: Partial<Limits>) => ({ limits: { ...DEFAULT_LIMITS, ...overrides } });
  check(
    'rate({a="b"}[2h])',
    limits({ maxQueryRangeMs: 3_600_000 }),
    "[interval] value exceeds limit: [2h] > [1h]; see limits_config.max_query_range",
  );
  check(
    'variants(rate({a="b"}[1m])) of ({a="b"}[1m])',
    {},
    "multi variant queries are disabled for this instance",
  );
  check(
    '{a="b"}',
    { instant: true },
    "log queries are not supported as an instant query type, please change your query to a range query type",
  );
  check(
    'rate({a="b"}[2h])',
    { end: START - 1n },
    "end timestamp must not be before or equal to start time",
  );
  check(
    'rate({a="b"}[2h])',
    { step: 0n },
    "zero or negative query resolution step widths are not accepted. Try a positive integer",
  );
  check(
    'rate({a="b"}[2h])',
    { end: START + 11_001n * NS_PER_SECOND, step: NS_PER_SECOND },
    "exceeded maximum resolution of 11,000 points per time series. Try increasing the value of the step parameter",
  );
});

test("time splits are aligned to multiples of the interval since the epoch", () => {
  const halfHourMs = 1_800_000;
  assert.equal(getSplitIndex(START, halfHourMs) + 1n, getSplitIndex(START + HOUR / 2n, halfHourMs));
  assert.equal(getSplitIndex(START, halfHourMs), getSplitIndex(START + HOUR / 2n - 1n, halfHourMs));
  assert.equal(getSplitIndex(-1n, halfHourMs), -1n);
  assert.equal(getSplitIndex(START, 0), 0n);
  const log = { start: START, end: START + HOUR, direction: "forward" } as const;
  assert.equal(rangeCrossesSplits(log, halfHourMs), true);
  assert.equal(rangeCrossesSplits({ ...log, end: START + HOUR / 2n }, halfHourMs), false);
  // This query reached its limit while still in the first split.
  assert.equal(rangeCrossesSplits(log, halfHourMs, START + 1n), false);
  assert.equal(rangeCrossesSplits({ ...log, end: START }, halfHourMs), false);
  const minute = 60n * NS_PER_SECOND;
  // The last argument is the longest range selector. If it exceeds the split interval, it replaces
  // it.
  assert.equal(stepsCrossSplits({ first: START, step: minute, count: 30 }, halfHourMs, 0n), false);
  assert.equal(stepsCrossSplits({ first: START, step: minute, count: 32 }, halfHourMs, 0n), true);
  assert.equal(
    stepsCrossSplits({ first: START, step: minute, count: 32 }, halfHourMs, HOUR),
    false,
  );
  // A split includes both of its ends, so two long steps still fit in one.
  assert.equal(stepsCrossSplits({ first: START, step: HOUR, count: 2 }, halfHourMs, 0n), false);
  assert.equal(stepsCrossSplits({ first: START, step: HOUR, count: 3 }, halfHourMs, 0n), true);
});
