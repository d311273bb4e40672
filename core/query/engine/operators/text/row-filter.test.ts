/** Tests on random lines that the scanners drop only the rows that the stages would drop. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { compilePipeline } from "../../../../logql/stages/pipeline.ts";
import { listPositions } from "../../../../logql/stages/selection.ts";
import { blockOf } from "../../../../logql/stages/testing/blocks.ts";
import {
  corruptSometimes,
  generateJsonLine,
  JSON_PIPELINES,
} from "../../../../logql/stages/testing/json-lines.ts";
import { parseLogQuery } from "../../../../logql/syntax/parse.ts";
import type { Block } from "../../../../model/block.ts";
import type { Labels } from "../../../../model/labels.ts";
import { Random } from "../../../../sim/random.ts";
import { pickRows } from "../../../../storage/chunk/sort.ts";
import { createRowFilter } from "./block-pipeline.ts";

/** Asserts that the kept rows include all that pass the stages. */
function countKeptRows(query: string, block: Block, labels: Labels): number {
  const log = parseLogQuery(query);
  const stream = { labels, fingerprint: 0n };
  const marks = new Uint8Array(block.rows);
  createRowFilter(log, {})?.(stream, block, listPositions(block.rows), marks);
  const { rows } = compilePipeline(log).forStream(stream).run(block, { first: 0, end: block.rows });
  for (const row of rows) assert.equal(marks[row], 0, `${query}, row ${row}`);
  return marks.filter((mark) => mark === 0).length;
}

test("the JSON scanner keeps every row that passes the stages, and drops most others", () => {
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
    for (const { block, labels } of inputs) {
      const kept = countKeptRows(`{app="x"} ${query}`, block, labels);
      // The first pipeline, `| json | status >= 500`, shows that the filter really drops rows.
      if (block === largeBlock && query === JSON_PIPELINES[0]) assert.ok(kept < 0.6 * block.rows);
    }
  }
});

test("the logfmt scanner keeps every row that passes the stages, and drops most others", () => {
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
      const kept = countKeptRows(query, block, []);
      // With either flag, every loose line is left to the stages.
      if (flag === "") assert.ok(kept < 0.7 * block.rows, query);
    }
  }
});

test("a log query returns the same rows when the scanner takes over within a block", () => {
  const random = new Random(5);
  const stream = { labels: [], fingerprint: 0n };
  const log = parseLogQuery('{app="x"} | logfmt | status >= 500');
  for (let round = 0; round < 60; round++) {
    const passingShare = random.pick([0, 0.02, 0.5, 1]);
    const block = blockOf(
      Array.from({ length: 400 }, () => ({
        time: 0n,
        line: `status=${random.chance(passingShare) ? 500 : 200}`,
      })),
    );
    const filter = createRowFilter(log, {})!;
    let calls = 0;
    const markDropped: typeof filter = (...args) => {
      calls++;
      filter(...args);
    };
    const plain = compilePipeline(log).forStream(stream);
    const fast = compilePipeline(log, { markDropped }).forStream(stream);
    const limited = { backward: random.chance(0.5), limit: random.pick([1, 5, 100, 1000]) };
    for (const options of [limited, { backward: limited.backward }]) {
      const range = { first: random.int(0, 50), end: block.rows - random.int(0, 50) };
      assert.deepEqual(fast.run(block, range, options).rows, plain.run(block, range, options).rows);
    }
    assert.equal(calls > 0, passingShare < 1, "the scanner runs only if rows are dropped");
  }
});
