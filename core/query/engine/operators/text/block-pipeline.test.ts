/** Tests on random lines that the kernels and columns give what the stages give row by row. */

import assert from "node:assert/strict";
import { afterEach, test } from "node:test";
import { rounds } from "../../../../../fixtures/rounds.ts";
import { configureFastPaths } from "../../../../model/fast-paths.ts";
import { Random } from "../../../../sim/random.ts";
import { createBlock, extractBothWays, listLines } from "./testing/both-ways.ts";
import { WrappedLogs } from "./testing/wrapped-logs.ts";

const STREAM = { labels: [], fingerprint: 0n };

afterEach(() => configureFastPaths(""));

test("any pipeline has the same samples and lines from columns as row by row", () => {
  let samples = 0;
  let decidedSamples = 0;
  for (let seed = 0; seed < rounds(20); seed++) {
    const random = new WrappedLogs(seed);
    const format = random.format();
    const lines = random.arrayOf(60, 60, () => random.line(format));
    const inputs = random.arrayOf(2, 2, () => ({
      stream: { labels: random.labels(), fingerprint: 0n },
      block: createBlock(
        random.arrayOf(60, 60, () => random.pick(lines)),
        () => random.labels(),
      ),
    }));
    for (let count = 0; count < 10; count++) {
      const log = `{app="x"} ${random.pipeline(format)}`;
      const query = random.metric(log, "[1m]");
      configureFastPaths("textColumns.minRows=0");
      const { actual, expected, decided } = extractBothWays(query, inputs);
      assert.deepEqual(actual, expected, `seed ${seed}: ${query}`);
      samples += expected.length;
      decidedSamples += decided;
      const filtered = listLines(log, inputs[0]!);
      configureFastPaths("textColumns=off");
      assert.deepEqual(filtered, listLines(log, inputs[0]!), `seed ${seed}: ${log}`);
    }
  }
  assert.ok(decidedSamples > samples / 4, `${decidedSamples} of ${samples} samples`);
});

const CHARACTERS = [
  "a",
  "b",
  " ",
  "é",
  "(?i:k)",
  ".",
  "\\d",
  "\\w",
  "\\S",
  "[^a]",
  "[ab]",
  "(?s:.)",
  "\\pL",
];
const REPEATS = ["", "", "", "*", "*", "+", "?", "{2}", "{1,2}", "{2,}", "{0}", "+?", "*?", "??"];
const ASSERTIONS = ["^", "$", "\\b", "\\B", "(?m:$)", "(?m:^)", "()"];
/** The Kelvin sign equals "k" if case is ignored. */
const OTHER_TEXT = ["é", "😀", "\u212a", "~", "^", "a".repeat(20), " ".repeat(17)];

test("a regex has the same groups in the kernel as in the stage", () => {
  const random = new Random(1);
  const generate = (depth: number, names: string[]): string => {
    const parts = Array.from({ length: random.int(1, 4) }, () => {
      if (random.chance(0.12)) return random.pick(ASSERTIONS);
      if (depth === 3 || random.chance(0.65)) return random.pick(CHARACTERS) + random.pick(REPEATS);
      const name = random.chance(0.7) ? `?P<g${names.push("")}>` : "";
      const other = random.chance(0.3) ? `|${generate(depth + 1, names)}` : "";
      return `(${name}${generate(depth + 1, names)}${other})${random.pick(["", ...REPEATS])}`;
    });
    return parts.join("");
  };
  const character = () => random.pick(random.chance(0.08) ? OTHER_TEXT : [..."aabb  1kK\n"]);
  configureFastPaths("textColumns.minRows=1");
  let decidedRows = 0;
  for (let round = 0; round < rounds(250); round++) {
    const names: string[] = [];
    const pattern = `${generate(1, names)}(?P<g0>${generate(1, names)})`;
    const lines = Array.from({ length: 30 }, () =>
      Array.from({ length: random.int(0, 12) }, character).join(""),
    );
    const by = ["g0", ...names.map((_, index) => `g${index + 1}`)];
    const query = `sum by (${by}) (count_over_time({app="x"} | regexp \`${pattern}\` [1m]))`;
    const { actual, expected, decided } = extractBothWays(query, [
      { stream: STREAM, block: createBlock(lines) },
    ]);
    assert.deepEqual(actual, expected, JSON.stringify({ pattern, lines }));
    decidedRows += decided;
  }
  assert.ok(decidedRows > 15 * rounds(250), `${decidedRows} rows`);
});

test("a template's fallback applies to an empty or missing value", () => {
  const lines = ['{"log":"a=1"}', '{"log":"","b":"a=2"}', '{"b":"a=3"}'];
  const template = "{{if .log}}{{.log}}{{else}}{{.b}}{{end}}";
  const query = `sum by (a) (count_over_time({app="x"} | json | line_format "${template}" | logfmt [1m]))`;
  const block = createBlock(Array.from({ length: 90 }, (_, row) => lines[row % 3]!));
  const { actual, expected, decided } = extractBothWays(query, [{ stream: STREAM, block }]);
  assert.deepEqual(actual, expected);
  assert.equal(decided, 30);
});

test("lines beyond a window's size, depth or steps are left to the stages", () => {
  const wrap = (line: string) => JSON.stringify({ log: line });
  const usual = Array.from({ length: 9000 }, (_, row) =>
    wrap(`a=${row % 3} b=${"x".repeat(row % 200)}`),
  );
  const deep = `{"b":${'{"c":'.repeat(40)}1${"}".repeat(40)},"log":"a=deep"}`;
  const lines = usual.toSpliced(5000, 0, wrap(`b=${"y".repeat(600_000)} a=long`), deep);
  const cases = [
    ['| json | line_format "{{.log}}" | logfmt', lines, usual.length],
    ["| regexp `(?:x|xx)+(?P<a>y)`", Array(60).fill("x".repeat(60)), 0],
    [`| pattern "<_>${"x".repeat(30)}yx<a>"`, Array(60).fill("x".repeat(500)), 0],
  ] as const;
  for (const [stages, text, decidedRows] of cases) {
    const query = `sum by (a) (count_over_time({app="x"} ${stages} [1m]))`;
    const { actual, expected, decided } = extractBothWays(query, [
      { stream: STREAM, block: createBlock(text) },
    ]);
    assert.deepEqual(actual, expected);
    assert.equal(decided, decidedRows, stages);
  }
});

test("a line past the scanners' depth or number of members costs only itself", () => {
  const nest = (depth: number) => `{"a":1,"b":${'{"c":'.repeat(depth - 1)}1${"}".repeat(depth)}`;
  const unusedKeys = Array.from({ length: 3000 }, (_, key) => `"k${key}":1`);
  const cases = [
    ["json", nest(32), 1],
    ["json", nest(33), 0],
    ["json", nest(50_000), 0],
    ["json", `{${unusedKeys},"a":1}`, 1],
    ["json", `{${'"a":1,'.repeat(1024)}}`, 1],
    ["json", `{${'"a":1,'.repeat(1025)}}`, 0],
    ["json", `{"${"k".repeat(257)}":1}`, 0],
    ["logfmt", "a=1 ".repeat(1025), 0],
    ["logfmt a", "a=1 ".repeat(1000) + "word ".repeat(50_000), 0],
  ] as const;
  for (const [parser, line, decidedRows] of cases) {
    const usual = Array(30).fill(parser === "json" ? '{"a":2}' : "a=2");
    const block = createBlock([...usual, line, ...usual]);
    const query = `sum by (a) (count_over_time({app="x"} | ${parser} [1m]))`;
    const { actual, expected, decided } = extractBothWays(query, [{ stream: STREAM, block }]);
    assert.deepEqual(actual, expected);
    assert.equal(decided, 60 + decidedRows, `${parser}, ${line.length} bytes`);
  }
});

test("keys that never repeat overflow the scanners' cache without harm", () => {
  const block = createBlock(
    Array.from({ length: 20_000 }, (_, row) => `{"key${row}":1,"b":{"a":${row % 3}}}`),
  );
  const query = 'sum by (b_a) (count_over_time({app="x"} | json [1m]))';
  const { actual, expected, decided } = extractBothWays(query, [{ stream: STREAM, block }]);
  assert.deepEqual(actual, expected);
  assert.equal(decided, block.rows);
});
