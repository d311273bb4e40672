/**
 * Tests that pipeline stages process pathological lines in linear time and without deep recursion.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { LogExpr } from "../syntax/ast.ts";
import { parseQuery } from "../syntax/parse.ts";
import { compilePipeline } from "./pipeline.ts";
import { blockOf, streamOf } from "./testing/blocks.ts";

const SIZE = 200_000;

/**
 * Runs the stages on one line. Returns the number of labels (including the stream's `app`), the
 * resulting line and the value of `__error__`.
 */
function run(stages: string, line: string): { labelCount: number; line: string; error: string } {
  const expr = parseQuery(`{app="x"} ${stages}`) as LogExpr;
  const pipeline = compilePipeline(expr).forStream(streamOf({ app: "x" }));
  const matched = pipeline.run(blockOf([{ time: 0n, line }]), { first: 0, end: 1 });
  const { labels } = matched.labelsOf(0);
  const error = labels.find(([name]) => name === "__error__")?.[1] ?? "";
  return { labelCount: labels.length, line: matched.line(0), error };
}

test("json handles very deep nesting", () => {
  const open = run("| json", '{"a":'.repeat(SIZE));
  assert.equal(open.error, "JSONParserErr");
  const closed = run("| json", `${'{"a":'.repeat(SIZE)}1${"}".repeat(SIZE)}`);
  assert.deepEqual(closed.labelCount, 1); // Too deep for a label.
  assert.equal(closed.error, "");
  const mixed = run("| json --arrays", `{"a":${'[{"b":'.repeat(SIZE)}`);
  assert.equal(mixed.error, "JSONParserErr");
  assert.equal(run('| json x="a.a.a"', '{"a":'.repeat(SIZE)).error, "JSONParserErr");
});

test("parsers handle many keys, long keys and long values", () => {
  const keys = Array.from({ length: 20_000 }, (_, key) => `"k${key}":1`);
  assert.equal(run("| json", `{${keys.join(",")}}`).labelCount, 20_001);
  assert.equal(run("| logfmt", `${"k".repeat(SIZE)}=1`).labelCount, 2);
  assert.equal(run("| logfmt", `a="${'\\"'.repeat(SIZE)}"`).labelCount, 2);
});

test("decolorize handles repeated incomplete escapes", () => {
  for (const part of ["\u001b", "\u001b[", "\u001b;;;;", "\u001b[1;1;1", "\u009b"]) {
    const line = part.repeat(SIZE / part.length);
    assert.ok(run("| decolorize", line).line.length <= line.length);
  }
  assert.equal(run("| decolorize", `\u001b${";".repeat(SIZE)}`).line.length, SIZE + 1);
});

test("logfmt handles long runs of quotes and equals signs", () => {
  assert.equal(run("| logfmt", 'a="'.repeat(SIZE)).labelCount, 2);
  for (const line of ['"'.repeat(SIZE), "=".repeat(SIZE), "a=b".repeat(SIZE)]) {
    assert.equal(run("| logfmt", line).error, "");
    assert.equal(run("| logfmt --strict", line).error, "LogfmtParserErr");
  }
});
