/**
 * Tests that a frontend that shards queries by stream returns the same results as a single querier.
 * A small `shardBytes` forces many shards.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  createTestFrontend,
  END,
  queryResult,
  rangeRequest,
  START,
} from "../../../fixtures/http/frontend.ts";
import { rounds } from "../../../fixtures/rounds.ts";
import type { QueryResult } from "../../model/result.ts";
import { Random } from "../../sim/random.ts";

const SEED_COUNT = rounds(30);
const SELECTORS = ['{cluster="myeks"}', '{namespace="shop"}', '{app=~"auth|checkout|gateway"}'];
const STAGES = [
  ...["", '|= "a"', '!= "info"', "| logfmt", "| json", '| logfmt | level="info"'],
  ...["| logfmt | drop app, pod", '| line_format "{{.app}}"', '| label_format app="x"'],
];
const RANGE_OPS = ["rate", "count_over_time", "bytes_rate", "bytes_over_time", "absent_over_time"];
const UNWRAP_OPS = ["sum_over_time", "max_over_time", "min_over_time", "avg_over_time", "rate"];
const VECTOR_OPS = ["sum", "max", "min", "avg", "count", "stddev"];

/** Generates a metric query. A `depth` of 2, which all operands use, rules out binary operators. */
function randomMetric(random: Random, depth = 0): string {
  if (depth < 2 && random.chance(0.15)) {
    const operator = random.pick(["+", "-", "/", "and", "or"]);
    const left = randomMetric(random, 2);
    const right = randomMetric(random, 2);
    return `sum by (app) (${left}) ${operator} sum by (app) (${right})`;
  }
  if (random.chance(0.6)) {
    const by = random.pick(["", "by (app)", "by (level, app)", "without (pod)"]);
    const inner = randomMetric(random, 2);
    if (random.chance(0.15)) return `topk(${random.int(1, 5)}, sum by (app) (${inner}))`;
    return `${random.pick(VECTOR_OPS)} ${by} (${inner})`;
  }
  const interval = random.pick(["1m", "5m", "10m"]);
  const offset = random.pick(["", "", " offset 3m"]);
  const selector = random.pick(SELECTORS);
  if (random.chance(0.3)) {
    const lines = `{app="auth"} | logfmt | unwrap bytes | __error__="" [${interval}]${offset}`;
    const by = random.pick(["", " by (level)", " without (pod, user)"]);
    const op = random.pick(UNWRAP_OPS);
    const isGrouping = op !== "rate" && op !== "sum_over_time";
    return `${op}(${lines})${isGrouping ? by : ""}`;
  }
  const stages = random.pick(["", '|= "a"', '!= "info"', '| logfmt | __error__=""', "| drop pod"]);
  return `${random.pick(RANGE_OPS)}(${selector} ${stages} [${interval}]${offset})`;
}

/**
 * Rounds values to ten significant digits, because the order of summation affects the last digits.
 */
function roundValues(result: QueryResult): unknown {
  const round = (value: number) => (Number.isFinite(value) ? Number(value.toPrecision(10)) : value);
  if (result.kind === "vector") {
    return result.samples.map((sample) => ({ ...sample, value: round(sample.value) }));
  }
  if (result.kind !== "matrix") return result;
  return result.series.map((series) => ({ ...series, values: [...series.values].map(round) }));
}

test("sharded queries return the same results as unsharded ones", async () => {
  const limits = { maxQuerySeries: 10_000 };
  const [small, large] = [2_000, 40_000].map((shardBytes) =>
    createTestFrontend({ ...limits, shardBytes }),
  );
  const splitting = createTestFrontend({ splitMs: 10 * 60_000, ...limits, shardBytes: 5_000 });
  let shards = 0;
  for (let seed = 1; seed <= SEED_COUNT; seed++) {
    const random = new Random(seed);
    const isLog = random.chance(0.4);
    const query = isLog
      ? `${random.pick(SELECTORS)} ${random.pick(STAGES)}`.trim()
      : randomMetric(random);
    const direction = random.pick(["forward", "backward"] as const);
    const limit = random.pick([1, 30, 400, 5000]);
    const { frontend, querier, sentUrls } = random.pick([small!, large!, splitting]);
    const from = START + BigInt(random.int(0, 900)) * 1_000_000_000n;
    const request =
      !isLog && random.chance(0.3)
        ? ({ kind: "instant", time: END, query, limit, direction } as const)
        : rangeRequest(query, { direction, limit, start: from } as never);
    // An error becomes its text, so that failures are compared too.
    const expected = await queryResult(querier, request).then(roundValues, String);
    const actual = await queryResult(frontend, request).then(roundValues, String);
    assert.deepEqual(actual, expected, `seed ${seed}: ${query}`);
    shards += sentUrls.filter((url) => url.includes("shards=")).length;
    sentUrls.length = 0;
  }
  assert.ok(shards > SEED_COUNT, `${shards} requests named a shard`);
});

test("groups that differ only in an empty label stay apart when sharding is on", async () => {
  const { frontend, querier } = createTestFrontend({ shardBytes: 2_000 });
  // Only the lines of one app keep the empty label.
  const lines = `{app=~"auth|checkout"} | label_format x="{{if ne .app \\"auth\\"}}1{{end}}" | drop x="1" | keep x, app | label_format n="1"`;
  for (const query of [
    `sum without (app) (count_over_time(${lines} [5m]))`,
    `count(sum without (app) (bytes_rate(${lines} [5m])))`,
    `sum by (x) (count_over_time(${lines} [5m]))`,
    `max without (app) (max_over_time(${lines} | unwrap n [5m]))`,
    `max_over_time(${lines} | unwrap n [5m]) without (app)`,
  ]) {
    const expected = roundValues(await queryResult(querier, rangeRequest(query)));
    assert.deepEqual(
      roundValues(await queryResult(frontend, rangeRequest(query))),
      expected,
      query,
    );
  }
});
