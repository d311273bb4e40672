/**
 * Runs the table-driven tests of pipeline stages in fixtures/logql/stages. Each case has a query,
 * input lines and the expected outcome of each line. An `eval` case runs the stages of a log query,
 * and a `samples` case extracts the samples of a metric query.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { printLabels } from "../../lib/labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import type { Expr, LogExpr, RangeAggregation } from "../syntax/ast.ts";
import { parseQuery } from "../syntax/parse.ts";
import { compilePipeline } from "./pipeline.ts";
import { compileExtractor, pushGrouping } from "./sample-extractor.ts";
import { blockOf } from "./testing/blocks.ts";
import { type Case, type CaseLine, type Outcome, parseCases } from "./testing/cases.ts";

const FOLDER = new URL("../../../fixtures/logql/stages/", import.meta.url);
const TIME = 1698462000_000000000n;

for (const file of readdirSync(FOLDER).filter((name) => name.endsWith(".test"))) {
  for (const testCase of parseCases(file, readFileSync(new URL(file, FOLDER), "utf8"))) {
    test(`${testCase.location} ${testCase.text} ${testCase.description}`, () => runCase(testCase));
  }
}

function runCase(testCase: Case): void {
  if (testCase.compileError !== undefined) {
    assert.throws(() => compile(testCase), { message: testCase.compileError });
    return;
  }
  const run = compile(testCase);
  for (const line of testCase.lines) {
    const { outcome } = line;
    if (outcome.kind === "fails") {
      const { message } = outcome;
      assert.throws(
        () => run(line),
        (error: Error) => error.message.startsWith(message),
      );
    } else assert.equal(run(line), formatExpected(testCase.stream, line, outcome), line.location);
  }
}

/** Processes a line and formats the result. */
type LineProcessor = (line: CaseLine) => string;

function compile({ kind, stream, text }: Case): LineProcessor {
  const id = { labels: stream, fingerprint: 1n };
  const rows = { first: 0, end: 1 };
  if (kind === "eval") {
    const pipeline = compilePipeline(parseStages(text)).forStream(id);
    return (line) => {
      const matched = pipeline.run(blockOf([{ ...line, time: TIME }]), rows);
      if (matched.count === 0) return "dropped";
      return formatResult(matched.labelsOf(0).labels, JSON.stringify(matched.line(0)));
    };
  }
  const extractor = compileExtractor(toRangeAggregation(parseQuery(text)), {}).forStream(id);
  return (line) => {
    const samples = extractor.run(blockOf([{ ...line, time: TIME }]), rows);
    if (samples.count === 0) return "dropped";
    // The samples have either one shared label set or an array with a set for each.
    const set = "labels" in samples.labels ? samples.labels : samples.labels[0]!;
    return formatResult(set.labels, `${samples.values[0]}`);
  };
}

function parseStages(stages: string): LogExpr {
  const expr = parseQuery(`{p="s"} ${stages}`);
  assert.ok(expr.kind === "log");
  return expr;
}

function toRangeAggregation(expr: Expr): RangeAggregation {
  if (expr.kind === "range") return expr;
  const pushed = expr.kind === "vector-aggregation" ? pushGrouping(expr) : undefined;
  assert.ok(pushed !== undefined);
  return pushed;
}

/**
 * A `keeps` outcome lists only the labels added to the stream's, whereas a `labels` outcome lists
 * all of them.
 */
function formatExpected(stream: Labels, { line }: CaseLine, outcome: Outcome): string {
  switch (outcome.kind) {
    case "value":
      return formatResult(outcome.labels, `${outcome.value}`);
    case "keeps":
    case "labels": {
      const base = outcome.kind === "labels" ? [] : stream;
      const all = [...base, ...outcome.labels].sort(([a], [b]) => (a < b ? -1 : 1));
      return formatResult(all, JSON.stringify(outcome.line ?? line));
    }
    default:
      return outcome.kind;
  }
}

function formatResult(labels: Labels, lineOrValue: string): string {
  return `${printLabels(labels)} ${lineOrValue}`;
}
