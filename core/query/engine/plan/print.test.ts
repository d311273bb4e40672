/**
 * Snapshot tests of printed plans in fixtures/logql-plan. Run with REWRITE=1 to update them, and
 * review the diff.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { parseQuery } from "../../../logql/syntax/parse.ts";
import { DEFAULT_LIMITS } from "../../../model/default-limits.ts";
import { NS_PER_SECOND } from "../../../model/time.ts";
import type { QueryParams } from "./params.ts";
import { makePlan } from "./plan.ts";
import { planToJson, planToText } from "./print.ts";

const FOLDER = new URL("../../../../fixtures/logql-plan/", import.meta.url);
const START = 1_700_002_800n * NS_PER_SECOND;

const RANGE: QueryParams = {
  start: START,
  end: START + 3600n * NS_PER_SECOND,
  step: 60n * NS_PER_SECOND,
  interval: 0n,
  limit: 100,
  direction: "backward",
  instant: false,
  limits: { ...DEFAULT_LIMITS, enableMultiVariantQueries: true },
};

for (const file of readdirSync(FOLDER).filter((name) => name.endsWith(".txt"))) {
  test(`the plans match the snapshots in ${file}`, () => {
    const path = new URL(file, FOLDER);
    const text = readFileSync(path, "utf8");
    const got = text.split(/\n\n+/).filter((block) => block.trim() !== "");
    const regenerated = `${got.map(regenerate).join("\n\n")}\n`;
    if (process.env["REWRITE"] === "1") writeFileSync(path, regenerated);
    else assert.equal(regenerated, text);
  });
}

/**
 * Recomputes one snapshot. A snapshot consists of `range` or `instant` followed by the query, a
 * line of dashes, and the printed plan.
 */
function regenerate(block: string): string {
  const head = block.split("\n----")[0]!.trimEnd();
  const [, form, query] = /^(range|instant) (.*)$/s.exec(head) ?? [];
  const params = form === "instant" ? { ...RANGE, start: RANGE.end, instant: true } : RANGE;
  return `${head}\n----\n${planToText(makePlan(parseQuery(query ?? ""), params))}`;
}

test("planToJson() formats times as RFC 3339 timestamps and Go durations", () => {
  const plan = planToJson(makePlan(parseQuery('rate({a="b"}[5m] offset 1h)'), RANGE)) as {
    steps: unknown;
    leaves: unknown;
    scans: { from: string; through: string }[];
  };
  // Both ends of the hour are steps, which makes 61.
  assert.deepEqual(plan.steps, { first: "2023-11-14T23:00:00Z", step: "1m0s", count: 61 });
  assert.deepEqual(plan.leaves, [{ op: "rate", range: "5m0s", offset: "1h0m0s" }]);
  // The scan is shifted back by the offset, and starts 5 minutes earlier still. The extra
  // nanosecond turns (start, end] into [from, through).
  assert.equal(plan.scans[0]!.from, "2023-11-14T21:55:00.000000001Z");
  assert.equal(plan.scans[0]!.through, "2023-11-14T23:00:00.000000001Z");
});
