/**
 * Tests that a pipeline interns equal label sets to one object, and tracks where each label came
 * from.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LimitExceeded } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { LogExpr } from "../syntax/ast.ts";
import { parseQuery } from "../syntax/parse.ts";
import type { LabelSet } from "./label-set.ts";
import { compilePipeline, type PipelineOptions } from "./pipeline.ts";
import { blockOf, streamOf } from "./testing/blocks.ts";

interface TestStream {
  readonly stream?: Readonly<Record<string, string>>;
  readonly lines: readonly { line: string; metadata?: Labels }[];
}

/** Runs the query over the streams and returns the label set of each matching line, in order. */
function collectLabelSets(
  query: string,
  streams: readonly TestStream[],
  options: Partial<PipelineOptions> = {},
): LabelSet[] {
  const expr = parseQuery(query) as LogExpr;
  const pipeline = compilePipeline(expr, { ...options });
  return streams.flatMap(({ stream = { app: "x" }, lines }) => {
    const block = blockOf(lines.map((line) => ({ time: 0n, ...line })));
    const range = { first: 0, end: block.rows };
    const matched = pipeline.forStream(streamOf(stream)).run(block, range);
    return Array.from({ length: matched.count }, (_, index) => matched.labelsOf(index));
  });
}

const createStream = (...lines: string[]): TestStream => ({
  lines: lines.map((line) => ({ line })),
});

test("equal labels are one object, in one stream and across streams", () => {
  const [a, b, c] = collectLabelSets('{app=~".+"} | logfmt', [
    createStream("a=1 b=2", "b=2 a=1"),
    { stream: { a: "1", app: "x", b: "2" }, lines: [{ line: "" }] },
  ]);
  assert.equal(a, b);
  assert.equal(a, c);
  assert.equal(a!.key, '{a="1", app="x", b="2"}');
});

test("different labels are different objects", () => {
  const lines = ["a=1", "a=2", "b=1", "a=1 b=1", "", 'a="" b=1'];
  const sets = collectLabelSets('{app="x"} | logfmt --keep-empty', [createStream(...lines)]);
  assert.equal(new Set(sets).size, lines.length);
});

test("metadata and parsed labels have separate categories", () => {
  const [set] = collectLabelSets('{app="x"} | logfmt | label_format app=b', [
    { lines: [{ line: "a=1 b=2", metadata: [["t", "m"]] }] },
  ]);
  assert.deepEqual(set!.metadata, [["t", "m"]]);
  assert.deepEqual(set!.parsed, [
    ["a", "1"],
    ["app", "2"],
  ]);
  assert.deepEqual(set!.stream, []);
  const [failed] = collectLabelSets('{app="x"} | json', [createStream("bad")]);
  assert.deepEqual(
    failed!.parsed.map(([name]) => name),
    ["__error__", "__error_details__"],
  );
});

test("with `categorize`, equal labels of different origins are distinct sets", () => {
  const lines = [{ line: "t=m" }, { line: "", metadata: [["t", "m"]] as Labels }];
  const [a, b] = collectLabelSets('{app="x"} | logfmt', [{ lines }]);
  assert.equal(a, b);
  const [c, d] = collectLabelSets('{app="x"} | logfmt', [{ lines }], { categorize: true });
  assert.notEqual(c, d);
  assert.equal(c!.key, d!.key);
});

test("error labels in structured metadata are the row's errors", () => {
  const metadata: Labels = [
    ["__error__", "Mine"],
    ["__error_details__", "words"],
  ];
  const [set] = collectLabelSets('{app="x"} | __error__="Mine"', [
    { lines: [{ line: "", metadata }] },
  ]);
  assert.equal(set!.key, '{__error__="Mine", __error_details__="words", app="x"}');
});

test("too many label sets exceed the memory limit", () => {
  // Each set is estimated at over 200 bytes, so 20 of them exceed the limit of 3000.
  const lines = Array.from({ length: 20 }, (_, row) => `a=${row}`);
  assert.throws(
    () => collectLabelSets('{app="x"} | logfmt', [createStream(...lines)], { maxLabelBytes: 3000 }),
    (error) => error instanceof LimitExceeded && error.message.includes("more than 3000 bytes"),
  );
});

test("labels stay correct when names are evicted", () => {
  // The 8 × 50 × 300 = 120,000 distinct keys overflow the name table. Each block starts and ends
  // with the same two labels, which must always resolve to one set.
  const blocks = Array.from({ length: 8 }, (_, block) =>
    createStream(
      "a=1 b=2",
      ...Array.from({ length: 50 }, (_, row) =>
        Array.from({ length: 300 }, (_, key) => `k${block}_${row}_${key}=v`).join(" "),
      ),
      "b=2 a=1",
    ),
  );
  const sets = collectLabelSets('{app="x"} | logfmt | keep app, a, b, k0_0_0', blocks);
  const keys = new Set(sets.map(({ key }) => key));
  assert.deepEqual(
    [...keys].sort(),
    ['{a="1", app="x", b="2"}', '{app="x"}', '{app="x", k0_0_0="v"}'].sort(),
  );
  assert.equal(new Set(sets).size, keys.size);
});
