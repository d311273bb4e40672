/**
 * Tests that rules combined into one query get the same results and errors as when they run
 * separately.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { corpus, START_MS } from "../../../scripts/bench/corpus.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { SINGLE_TENANT } from "../../model/tenant.ts";
import { SimClock } from "../../sim/clock.ts";
import { parseExpression } from "../rules/expression.ts";
import { createMemoryQuerier } from "../tools/memory-querier.ts";
import { createDirectEvaluator, type EvaluateExpression } from "./queries.ts";
import { SharedScans } from "./shared-scans.ts";

const LINES = [...corpus({ seed: 3, lines: 1200, pods: 2, span: 60 })].map((entry) => ({
  ...entry,
  labels: createLabels(entry.labels),
  metadata: [],
}));

const SHOP = '{namespace="shop"}';
const COUNT = `sum by (app) (count_over_time(${SHOP}[1m]))`;
const VALID_RULES = [
  ...[
    "",
    "> 200",
    ">=200.5",
    "< 200",
    "<= 1",
    "!= 0",
    "== 0",
    "> bool 200",
    "> 100 < 200",
    "> 100 + 100",
    "> 200 # not > 5",
    "# all\n > 200",
    "/ 0 != 1",
  ].map((suffix) => `${COUNT} ${suffix}`),
  `sum(rate(${SHOP} |= "error" [1m])) / sum(rate(${SHOP}[1m])) > 0.0000001`,
  `sum(rate(${SHOP} |= "nothing such" [1m])) or vector(0.0000001)`,
  `absent_over_time(${SHOP} |= "nothing such" [1m])`,
  `topk(2, bytes_over_time(${SHOP}[1m]))`,
  `sort(${COUNT})`,
  `quantile_over_time(0.9, ${SHOP} | logfmt | unwrap duration(took) | __error__="" [1m]) by (level) > 0`,
];
const FAILING_RULE = `sum by (level) (count_over_time(${SHOP} | json [1m])) > 0`;
/** This exceeds the series limit unless a threshold filters it. */
const HIGH_CARDINALITY = `sum by (l) (count_over_time(${SHOP} | regexp "(?P<l>.*)" [1m]))`;

/**
 * Evaluates twice, checks the results against separate queries, and returns each round's query
 * count.
 */
async function countQueries(texts: readonly string[]): Promise<number[]> {
  const clock = new SimClock();
  const runQuery = createMemoryQuerier(LINES, clock);
  const evaluateAll = (evaluateExpression: EvaluateExpression) =>
    Promise.all(
      texts.map((text) =>
        evaluateExpression(SINGLE_TENANT, parseExpression(text), START_MS + 60_000).then(
          (samples) => samples.map(({ labels, value }) => `${printLabels(labels)} ${value}`).sort(),
          (error) => error.message,
        ),
      ),
    );
  const expected = await evaluateAll(createDirectEvaluator(runQuery));
  const counts: number[] = [];
  let queryCount = 0;
  const scans = new SharedScans((...args) => {
    queryCount++;
    return runQuery(...args);
  }, clock);
  for (let round = 0; round < 2; round++) {
    queryCount = 0;
    const [shared] = await Promise.all([
      evaluateAll((...args) => scans.evaluate(...args)),
      clock.advance(10),
    ]);
    assert.deepEqual(shared, expected);
    counts.push(queryCount);
  }
  return counts;
}

test("rules over the same streams share one query and get the same results as alone", async () => {
  assert.deepEqual(await countQueries(VALID_RULES), [1, 1]);
});

test("a failing rule gets its own error and is queried separately afterwards", async () => {
  const [, secondRoundQueries] = await countQueries([...VALID_RULES, FAILING_RULE]);
  // There is one shared query, and one for the failing rule.
  assert.equal(secondRoundQueries, 2);
});

test("the series limit applies after the threshold", async () => {
  const [, secondRoundQueries] = await countQueries([
    ...VALID_RULES,
    `${HIGH_CARDINALITY} > 1`,
    `${HIGH_CARDINALITY} > 2`,
  ]);
  // Without its threshold, the operand exceeds the limit. Each of its two rules therefore gets its
  // own query, besides the shared one.
  assert.equal(secondRoundQueries, 3);
});
