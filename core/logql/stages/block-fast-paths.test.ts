/**
 * Tests that a metric query has the same samples whether it reads only the labels that it uses, or
 * all of them.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLabels } from "../../lib/labels/labels.ts";
import { Random } from "../../sim/random.ts";
import type { VectorAggregation } from "../syntax/ast.ts";
import { parseQuery } from "../syntax/parse.ts";
import { LabelSet } from "./label-set.ts";
import { compileExtractor, pushGrouping } from "./sample-extractor.ts";
import { blockOf, streamOf, type TestEntry } from "./testing/blocks.ts";

test("grouping rows by metadata value yields the same samples as processing each row", () => {
  const random = new Random(2);
  for (let round = 0; round < 200; round++) {
    // The second name is unused by the query, is grouped by, collides with a stream label, or is
    // reserved.
    const names = ["a", random.pick(["id", "id", "b", "app", "__error__"])];
    // Most rounds have three distinct values. In every 50th, nearly all values differ.
    const isMostlyUnique = round % 50 === 0;
    const valueCount = isMostlyUnique ? 5000 : 3;
    const entries = Array.from({ length: isMostlyUnique ? 400 : 30 }, () => ({
      time: 0n,
      line: "x".repeat(random.int(0, 9)),
      // In odd rounds each row has exactly one pair; in even rounds it has up to two.
      metadata: (round % 2 ? [random.pick(names)] : names.filter(() => random.chance(0.8))).map(
        (name) => [name, random.chance(0.02) ? "" : `${random.int(0, valueCount)}`] as const,
      ),
    }));
    const stages = random.pick(["", '| a!="1"', "| a > 0", '|= "xxx"', "| label_format b=a"]);
    const op = random.pick(["count_over_time", "bytes_over_time"]);
    const query = `sum by (a, b, app_extracted) (${op}({app="x"} ${stages} [1m]))`;
    assertSameSamples(query, entries);
  }
});

test("grouping rows by their captures yields the same samples as processing each row", () => {
  const random = new Random(4);
  const parsers = [
    "regexp `=(?P<a>\\d+)`",
    "regexp `^(?P<a>\\d*)(?P<b>[x=]*)`",
    "regexp `(?P<a>[^ ]*) (?P<app>\\S)`",
    "regexp `(?P<a>1|x)?.*?(?P<b>\\d)`",
    "pattern `<a> <b>`",
    "pattern `=<a> <_>=<b> `",
  ];
  const laterStages = ["", '| a!="1"', "| a > 1", '|= "x"', "| label_format b=a", "| logfmt"];
  const generateLine = () =>
    Array.from({ length: random.int(0, 7) }, () => random.pick([..."112x==  é"])).join("");
  for (let round = 0; round < 200; round++) {
    const metadataName = random.pick(["id", "id", "a"]);
    // Every 50th round has more distinct captures than there can be groups.
    const isUnique = round % 50 === 0;
    const entries = Array.from({ length: isUnique ? 400 : 60 }, (_, row) => ({
      time: 0n,
      line: isUnique ? `=${row} 1` : generateLine(),
      metadata: round % 2 ? createLabels({ [metadataName]: `${random.int(0, 2)}` }) : [],
    }));
    const op = random.pick(["count_over_time", "bytes_over_time"]);
    const log = `{app="x"} | ${random.pick(parsers)} ${random.pick(laterStages)}`;
    assertSameSamples(`sum by (a, b, app_extracted) (${op}(${log} [1m]))`, entries);
  }
});

test("a filter on any metadata tests each row, although it names none of them", () => {
  const entries = ["0", "1", "0", "1"].map((id) => ({
    time: 0n,
    line: "",
    metadata: createLabels({ id }),
  }));
  const query = 'sum(count_over_time({app="x"} | __metadata__="1" [1m]))';
  const { rows } = compileExtractor(pushGrouping(parseQuery(query) as VectorAggregation)!, {})
    .forStream(streamOf({ app: "x" }))
    .run(blockOf(entries), { first: 0, end: entries.length });
  assert.deepEqual([...rows], [1, 3]);
});

/** Asserts that a query has the same samples with and without the grouping of rows. */
function assertSameSamples(query: string, entries: readonly TestEntry[]): void {
  const extractSamples = (metadataNames?: Set<string>) => {
    const aggregation = pushGrouping(parseQuery(query) as VectorAggregation)!;
    const options = { metadataNames, keepsFailures: true };
    const { rows, labels, values } = compileExtractor(aggregation, options)
      .forStream(streamOf({ app: "x" }))
      .run(blockOf(entries), { first: 0, end: entries.length });
    const keyAt = (index: number) => (labels instanceof LabelSet ? labels : labels[index]!).key;
    return Array.from(rows, (row, index) => [row, keyAt(index), values[index]]);
  };
  const usedNames = new Set(["a", "b", "app", "app_extracted"]);
  assert.deepEqual(extractSamples(usedNames), extractSamples(), query);
}
