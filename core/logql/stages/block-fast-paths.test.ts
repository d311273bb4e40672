/**
 * Tests two shortcuts that a pipeline takes on a block of log lines (rows), by comparing them with
 * running all stages on every row.
 *
 * A field prefilter handles queries such as `| json | status >= 500`: it scans for the one field
 * and drops rows before the parser runs. Row grouping handles metric queries: rows with equal
 * metadata or equal regex captures get the same labels, so the stages run once per group.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { portableSearch as search } from "../../lib/bytes/search.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import type { Labels } from "../../model/labels.ts";
import { Random } from "../../sim/random.ts";
import { pickRows } from "../../storage/chunk/sort.ts";
import type { VectorAggregation } from "../syntax/ast.ts";
import { parseLogQuery, parseQuery } from "../syntax/parse.ts";
import { BaseLabels } from "./base-labels.ts";
import { LabelSet } from "./label-set.ts";
import { NameTable } from "./name-table.ts";
import { logHints } from "./parser-hints.ts";
import { splitTail } from "./pipeline.ts";
import { compileExtractor, pushGrouping } from "./sample-extractor.ts";
import { StageRunner } from "./stage-runner.ts";
import { blockOf, streamOf, type TestEntry } from "./testing/blocks.ts";
import { corruptSometimes, generateJsonLine, JSON_PIPELINES } from "./testing/json-lines.ts";

test("JSON prefilters keep every row that passes the stages, and drop most others", () => {
  const random = new Random(1);
  const entries = Array.from({ length: 3000 }, () => ({
    time: 0n,
    line: generateJsonLine(random),
  }));
  const longEntry = { time: 0n, line: `{"msg":"${"x".repeat(70_000)}","status":500}` };
  const firstEntries = entries.slice(0, 100);
  const statusLabels: Labels = [["status", "500"]];
  // The filler between the lines looks like JSON, to catch reads past the end of a line.
  const largeBlock = blockOf([...entries, longEntry, ...firstEntries], '":200}');
  // The inputs are a whole block, rows in random order, and two blocks in which `status` is also a
  // stream label or metadata.
  const inputs = [
    { block: largeBlock, labels: [] },
    {
      block: pickRows(
        largeBlock,
        Uint32Array.from(firstEntries, () => random.int(0, 3000)),
      ),
      labels: [],
    },
    { block: blockOf(firstEntries), labels: statusLabels },
    {
      block: blockOf(firstEntries.map((entry) => ({ ...entry, metadata: statusLabels }))),
      labels: [],
    },
  ];
  for (const query of JSON_PIPELINES.filter((text) => text.startsWith("| "))) {
    const { stages } = splitTail(parseLogQuery(`{app="x"} ${query}`).stages);
    for (const { block, labels } of inputs) {
      const runner = new StageRunner(new NameTable(), stages, logHints(stages), { search });
      const base = new BaseLabels(labels, runner.names);
      const kept = new Set(runner.select(block, { first: 0, end: block.rows }, base).view());
      for (let row = 0; row < block.rows; row++)
        assert.ok(kept.has(row) || !runner.process(block, row, base), `${query}, row ${row}`);
      // The first pipeline, `| json | status >= 500`, shows that the prefilter really drops rows.
      if (block === largeBlock && query === JSON_PIPELINES[0])
        assert.ok(kept.size < 0.6 * block.rows);
    }
  }
});

test("logfmt prefilters keep every row that passes the stages, and drop most others", () => {
  const random = new Random(3);
  const keys = [
    "status",
    "status",
    "status2",
    "x.status",
    "a_b",
    "a.b",
    "aéb",
    "b",
    "status\u00a0",
    "",
  ];
  const values = [
    "200",
    "200",
    "500",
    '"503"',
    "2s",
    "",
    '""',
    "a=b",
    '"\\u003500"',
    '"\\" status=1"',
  ];
  const generatePair = () =>
    random.pick(keys) + (random.chance(0.9) ? `=${random.pick(values)}` : "");
  const entries = Array.from({ length: 3000 }, () => ({
    time: 0n,
    line: corruptSometimes(
      random,
      Array.from({ length: random.int(0, 6) }, generatePair).join(" "),
    ),
  }));
  for (const flag of ["", "--strict", "--keep-empty"]) {
    for (const filter of ["status >= 500", "status != 200", "a_b > 1s", 'a_b="500"']) {
      // The filler between the lines looks like logfmt, to catch reads past the end of a line.
      const block = blockOf(entries, random.pick(["", '"', "=1 ", "s=1 "]));
      const query = `{app="x"} | logfmt ${flag} | ${filter}`;
      const { stages } = splitTail(parseLogQuery(query).stages);
      const runner = new StageRunner(new NameTable(), stages, logHints(stages), { search });
      const base = new BaseLabels([], runner.names);
      const kept = new Set(runner.select(block, { first: 0, end: block.rows }, base).view());
      for (let row = 0; row < block.rows; row++)
        assert.ok(kept.has(row) || !runner.process(block, row, base), `${query}, row ${row}`);
      // There is no prefilter with `--keep-empty`.
      if (flag !== "--keep-empty") assert.ok(kept.size < 0.7 * block.rows, query);
    }
  }
});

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
  const { rows } = compileExtractor(pushGrouping(parseQuery(query) as VectorAggregation)!, {
    search,
  })
    .forStream(streamOf({ app: "x" }))
    .run(blockOf(entries), { first: 0, end: entries.length });
  assert.deepEqual([...rows], [1, 3]);
});

/** Asserts that a query has the same samples with and without the grouping of rows. */
function assertSameSamples(query: string, entries: readonly TestEntry[]): void {
  const extractSamples = (metadataNames?: Set<string>) => {
    const aggregation = pushGrouping(parseQuery(query) as VectorAggregation)!;
    const options = { search, metadataNames, keepsFailures: true };
    const { rows, labels, values } = compileExtractor(aggregation, options)
      .forStream(streamOf({ app: "x" }))
      .run(blockOf(entries), { first: 0, end: entries.length });
    const keyAt = (index: number) => (labels instanceof LabelSet ? labels : labels[index]!).key;
    return Array.from(rows, (row, index) => [row, keyAt(index), values[index]]);
  };
  const usedNames = new Set(["a", "b", "app", "app_extracted"]);
  assert.deepEqual(extractSamples(usedNames), extractSamples(), query);
}
