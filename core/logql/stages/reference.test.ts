/**
 * Compares the optimized LogQL pipeline with a simple line-by-line implementation
 * (testing/reference.ts), on random stages and random, often malformed lines. Results must not
 * depend on how rows are split into blocks, on the direction, or on parsers skipping unneeded
 * fields.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { rounds } from "../../../fixtures/rounds.ts";
import { printLabels } from "../../lib/labels/labels.ts";
import type { Block } from "../../model/block.ts";
import type { Labels } from "../../model/labels.ts";
import type { LogExpr } from "../syntax/ast.ts";
import { parseQuery } from "../syntax/parse.ts";
import { compilePipeline, type RunOptions } from "./pipeline.ts";
import { compileExtractor, pushGrouping } from "./sample-extractor.ts";
import { blockOf, type TestEntry } from "./testing/blocks.ts";
import { evaluate } from "./testing/reference.ts";

const SEED = 20231028;
/** Allows for a busy machine. */
const LONG_TIMEOUT = { timeout: 120_000 };
const STREAM: Labels = [
  ["app", "x"],
  ["p", "s"],
];
const STREAM_ID = { labels: STREAM, fingerprint: 1n };

/**
 * Keys for JSON and logfmt. `p` collides with a stream label, `a` and `sm` collide with metadata,
 * and `_entry` is special to `unpack`.
 */
const fieldKey = fc.constantFrom(
  "a",
  "b",
  "c",
  "p",
  "lvl",
  "error",
  "1x",
  "é",
  "",
  " ",
  "a_b",
  "sm",
  "@entry",
  "_entry",
);
/** Field values, including quantities, addresses, and valid and invalid escapes. */
const fieldText = fc.constantFrom(
  ...'error info x xerr é 서울 12 -3.5 1e3 250ms 1.5KB 10.0.0.7 \\n \\u00e9 \\ud83d\\ude00 \\ud83d \\q \\" a=b'.split(
    " ",
  ),
  "",
  "two words",
  "}]",
  "a\tb",
  "\\'\u001b[31m",
  "\\x41",
  "\u0001",
  "::1",
);

const jsonValue: fc.Arbitrary<string> = fc.letrec<{ value: string }>((tie) => ({
  value: fc.oneof(
    { depthSize: "small" },
    fieldText.map((content) => `"${content}"`),
    fc.constantFrom("1", "-2.50", "true", "false", "null", "tru", "0x1", ""),
    fc.array(tie("value"), { maxLength: 3 }).map((items) => `[${items.join(",")}]`),
    jsonObject(tie("value")),
  ),
})).value;

function jsonObject(member: fc.Arbitrary<string>): fc.Arbitrary<string> {
  return fc
    .array(fc.tuple(fieldKey, fc.constantFrom(":", " : ", ":"), member), { maxLength: 5 })
    .map((members) => `{${members.map(([k, colon, v]) => `"${k}"${colon}${v}`).join(", ")}}`);
}

const logfmtLine = fc
  .array(
    fc.tuple(
      fieldKey,
      fc.constantFrom("=", "=", "=", "", "=="),
      fc.oneof(
        fieldText.map((content) => `"${content}"`),
        fieldText,
      ),
      fc.constantFrom(" ", " ", "", '"'),
    ),
    { maxLength: 6 },
  )
  .map((pairs) => pairs.map((parts) => parts.join("")).join(""));

/** Fragments of ANSI escape sequences, for `decolorize`. */
const ansiLine = fc
  .array(
    fc.constantFrom(
      "\u001b",
      "\u009b",
      "[",
      "31",
      ";",
      "m",
      "12345",
      "\u0007",
      "red",
      "é",
      "]0",
      " ",
    ),
    { maxLength: 12 },
  )
  .map((parts) => parts.join(""));

/** Input for `unpack`, which takes the new line from `_entry`. */
const unpackLine = fc
  .tuple(jsonObject(fieldText.map((content) => `"${content}"`)), fc.boolean())
  .map(([object, hasEntry]) =>
    hasEntry ? object.replace("{", '{"_entry":"a=1 b=error",') : object,
  );

/** Generates a line, sometimes truncated or with one character removed. */
const line = fc
  .tuple(fc.oneof(jsonObject(jsonValue), logfmtLine, ansiLine, unpackLine), fc.nat(9), fc.nat(200))
  .map(([whole, corruptionKind, position]) => {
    const chars = [...whole];
    const offset = position % (chars.length + 1);
    if (corruptionKind === 0) return chars.slice(0, offset).join("");
    if (corruptionKind === 1) return chars.toSpliced(offset, 1).join("");
    return whole;
  });

const metadata = fc.constantFrom<Labels[]>(
  [],
  [],
  [["sm", "v1"]],
  [
    ["a", "meta"],
    ["p", "dup"],
  ],
);

const entries: fc.Arbitrary<(TestEntry & { line: string; metadata: Labels })[]> = fc.array(
  fc.record({ time: fc.bigInt(0n, 5n), line, metadata }),
  { minLength: 1, maxLength: 20 },
);

const stage = fc.constantFrom(
  '|= "error"',
  '!= "x"',
  '|~ "e.r|12"',
  '!~ "^a"',
  '|= "info" or "é"',
  '|~ "12" or "" or "x"',
  '|= ip("10.0.0.0/8") or ip("::1")',
  "| json",
  "| json",
  "| logfmt",
  "| logfmt --strict",
  "| logfmt --keep-empty",
  '| pattern "<a> <_>=<b>"',
  '| pattern "a<b>"',
  '| regexp "(?P<a>\\\\w+)=(?P<c>\\\\d)?"',
  "| unpack",
  '| json a="b.a",b="a[1]",p',
  '| json z="a",lvl="b[0].c"',
  '| logfmt a="b",c',
  '| logfmt --strict p="a"',
  "| decolorize",
  '| lvl="error"',
  '| a="12" or b="x"',
  '| a=~"x.*" and p="s"',
  '| c!=""',
  "| a > 1",
  "| b <= 250ms",
  "| a != 1.5KB",
  '| b=ip("10.0.0.0/8")',
  '| __error__=""',
  '| line_format "{{.a}} {{.lvl}}={{.b}}"',
  '| label_format b=a,z="{{.b}}-{{.p}}"',
  '| label_format p="{{.a}}"',
  "| drop a",
  '| drop __error__, b="x"',
  "| keep a, b, app",
);

const logQuery: fc.Arbitrary<LogExpr> = fc
  .array(stage, { maxLength: 5 })
  .map((stages) => parseQuery(`{app="x"} ${stages.join(" ")}`) as LogExpr);

test("the block pipeline matches the line-by-line reference", LONG_TIMEOUT, async () => {
  await fc.assert(
    fc.property(logQuery, entries, (expr, rows) => {
      const expected = rows.flatMap((row, index) => {
        const kept = evaluate(expr, STREAM, row);
        return kept === undefined ? [] : [formatRow(index, kept.labels(), kept.line)];
      });
      assert.deepEqual(runPipeline(expr, blockOf(rows)), expected);
    }),
    { seed: SEED, numRuns: rounds(2000) },
  );
});

test("results are the same for split, backward and scattered rows", LONG_TIMEOUT, async () => {
  await fc.assert(
    fc.property(logQuery, entries, fc.nat(20), (expr, rows, cut) => {
      const block = blockOf(rows);
      const all = runPipeline(expr, block);
      const middle = Math.min(cut, rows.length);
      const pieces = [
        ...runPipeline(expr, block, { first: 0, end: middle }),
        ...runPipeline(expr, block, { first: middle, end: rows.length }),
      ];
      assert.deepEqual(pieces, all);
      assert.deepEqual(runPipeline(expr, toScatteredBlock(block)), all);
      const range = { first: 0, end: rows.length };
      assert.deepEqual(runPipeline(expr, block, range, { limit: 3 }), all.slice(0, 3));
      const last = runPipeline(expr, block, range, { limit: 3, backward: true });
      assert.deepEqual(last, all.slice(-3));
    }),
    { seed: SEED, numRuns: rounds(300) },
  );
});

test("parser hints do not change results for well-formed lines", LONG_TIMEOUT, async () => {
  const wellFormed = fc.array(
    fc.record({
      time: fc.constant(0n),
      line: fc
        .array(fc.tuple(fc.constantFrom("a", "b", "c", "p", "d"), fieldText), { maxLength: 6 })
        .map((pairs) => {
          const members = pairs.map(
            ([key, content]) => `${JSON.stringify(key)}: {"v":"${content}"}`,
          );
          return `{${members.join(",")}}`;
        }),
      metadata,
    }),
    { minLength: 1, maxLength: 20 },
  );
  const filter = fc.constantFrom(
    "",
    '| a_v="error"',
    '| b_v=~"x.*"',
    '| c_v!=""',
    '| a_v="12" and c_v="x"',
  );
  await fc.assert(
    fc.property(wellFormed, filter, fc.boolean(), (rows, stages, groupsByMany) => {
      const query = `{app="x"} | json ${stages}`;
      const names = groupsByMany ? ["a_v", "p_v", "sm", "app"] : ["c_v"];
      const sum = parseQuery(`sum by (${names}) (count_over_time(${query} [1m]))`);
      assert.ok(sum.kind === "vector-aggregation");
      const samples = compileExtractor(pushGrouping(sum)!, {})
        .forStream(STREAM_ID)
        .run(blockOf(rows), { first: 0, end: rows.length });
      const actual = Array.from({ length: samples.count }, (_, index) => {
        // `samples.labels` is either one set for all samples, or an array with a set for each.
        const set = "labels" in samples.labels ? samples.labels : samples.labels[index]!;
        return formatRow(samples.rows[index]!, set.labels, `${samples.values[index]}`);
      });
      const expr = parseQuery(query) as LogExpr;
      const expected = rows.flatMap((row, index) => {
        const kept = evaluate(expr, STREAM, row);
        const labels = kept?.labels().filter(([name]) => names.includes(name));
        return labels === undefined ? [] : [formatRow(index, labels, "1")];
      });
      assert.deepEqual(actual, expected);
    }),
    { seed: SEED, numRuns: rounds(300) },
  );
});

function runPipeline(
  expr: LogExpr,
  block: Block,
  range = { first: 0, end: block.rows },
  options: RunOptions = {},
): string[] {
  const pipeline = compilePipeline(expr).forStream(STREAM_ID);
  const matched = pipeline.run(block, range, options);
  return Array.from({ length: matched.count }, (_, index) => {
    const line = matched.line(index);
    return formatRow(matched.rows[index]!, matched.labelsOf(index).labels, line);
  });
}

function formatRow(row: number, labels: Labels, line: string): string {
  return `${row} ${printLabels(labels)} ${JSON.stringify(line)}`;
}

/** Returns a block with the same rows, but with their bytes stored in reverse row order. */
function toScatteredBlock(block: Block): Block {
  const { rows, starts, ends } = block;
  const lines = Array.from({ length: rows }, (_, row) => block.text.slice(starts[row], ends[row]));
  const mirrored = blockOf(lines.toReversed().map((bytes) => ({ time: 0n, line: bytes })));
  return {
    ...block,
    text: mirrored.text,
    starts: mirrored.starts.toReversed(),
    ends: mirrored.ends.toReversed(),
    scattered: true,
  };
}
