/**
 * Tests the optimizations that avoid running a regex: literal rewrites, prefilters and index
 * predicates. Each is compared with the re2js library on generated patterns and Unicode text.
 */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { mock, test } from "node:test";
import { RE2JS } from "re2js";
import { LineBounds } from "../../analysis/logfile/line-splitter.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { createLabels } from "../../lib/labels/labels.ts";
import { compileMatcher } from "../../lib/labels/matcher.ts";
import { compileLineFilter } from "../../logql/stages/line-filter.ts";
import { blockOf } from "../../logql/stages/testing/blocks.ts";
import type { LineFilterStage } from "../../logql/syntax/ast-stages.ts";
import { createStringFilter } from "../../logql/syntax/empty-regex.ts";
import { parseLogQuery } from "../../logql/syntax/parse.ts";
import type { Block } from "../../model/block.ts";
import {
  createLayoutQuerier,
  EPOCH,
  INDEXED_LAYOUT,
  MEMORY,
  runRangeQuery,
  SECOND,
} from "../../server/routes/testing/storage-layouts.ts";
import { Random } from "../../sim/random.ts";
import { CompiledQuery } from "../../storage/deletes/compiled-query.ts";
import { hasRow } from "../../storage/segment/row-set.ts";
import { access, indexChunks, toEntries } from "../../storage/segment/testing/segments.ts";
import { compilePrefilter } from "./files/prefilter.ts";
import { matchRows } from "./operators/columns/match-rows.ts";
import { planLogScan } from "./plan/physical.ts";
import { and, labelPredicates, linePredicate, requiredLiterals } from "./plan/predicate.ts";

const SEED = 1;

/**
 * Each row lists look-alike texts, such as spellings of one word. Only some of them are equal under
 * RE2's case folding.
 */
const SPELLINGS = [
  ["err", "error", "ERROR", "Err"],
  ["disk", "DISK", "di\u017f\u212a", "dis\u212a", "dısk"],
  ["s", "k", "\u017f", "\u212a", "K"],
  ["οδος", "ΟΔΟΣ", "οδοσ"],
  ["σφάλμα", "ΣΦΆΛΜΑ", "σφάλ\u00b5α", "ι", "\u0345"],
  ["tarih", "TARİH", "TARIH", "tari\u0307h", "tari"],
  ["straße", "STRAẞE", "STRASSE"],
  ["ǅ", "ǆ", "𐐀", "𐐨", "서울", "😀"],
  ["5", "500", "405", "4bf92f3577b34da6", "4BF92F3577B34DA6"],
  [" ", "\n", "\ufffd", "-", '"', "\ufeff"],
];
const WORDS = SPELLINGS.flat();
const OPERATORS = String.raw`.+ . .*? (?s:.*) ^ $ \b \d+ [Ee] [ks] \pL [^e] (?:)`.split(" ");
const REPEATS = ["?", "*", "+", "{0}", "{1}", "{2}", "{0,}", "{1,}"];
const KNOWN_PATTERNS = [
  ...["", ".*", ".+", "500|.*", "500|", "5.*", ".*5", ".*err.*", "err|error", "err\nerr|rr"],
  ...["err.*(disk|500)", "(?i)err.*(disk|500)", "err(.*disk|500)", "err(or|k)(disk|500)"],
  ...WORDS.map((word) => `(?i)${word}`),
];

function randomPattern(random: Random, depth: number): string {
  const parts = () =>
    Array.from({ length: random.int(2, 4) }, () => randomPattern(random, depth - 1));
  // Choices 0 to 7 are atoms. Choices 8 to 15 nest other patterns, and are possible only while
  // `depth` is positive.
  switch (random.int(0, depth > 0 ? 16 : 8)) {
    case 0:
    case 1:
      return ".*";
    case 2:
      return random.pick(OPERATORS);
    case 8:
    case 9:
    case 10:
      return parts().join("");
    case 11:
    case 12:
      return `(${parts().join("|")})`;
    case 13:
      return `${random.pick(WORDS)}${random.pick(["", ".*"])}(?:${parts().join("|")})`;
    case 14:
      return `(?i:${randomPattern(random, depth - 1)})`;
    case 15:
      return `(?:${randomPattern(random, depth - 1)})${random.pick(REPEATS)}`;
    default:
      return random.pick(WORDS);
  }
}

function generatePatterns(count: number): string[] {
  const random = new Random(SEED);
  const generate = () => random.pick(["", "", "(?i)"]) + randomPattern(random, random.int(1, 4));
  return [...new Set([...KNOWN_PATTERNS, ...Array.from({ length: count }, generate)])];
}

function randomTexts(random: Random): string[] {
  const generate = () =>
    Array.from({ length: random.int(2, 6) }, () => random.pick(WORDS)).join("");
  return Array.from({ length: 150 }, generate);
}

const TEXTS = ["", "err disk", "errordisk", ...WORDS, ...randomTexts(new Random(SEED))];
const ROWS = [...TEXTS.keys()];
/** The texts as a parser extracts them: parsers replace U+FFFD with a space. */
const PARSED_TEXTS = TEXTS.map((text) => text.replaceAll("\ufffd", " "));
/**
 * The texts as log entries. In odd rows, U+FFFD is replaced by the invalid byte 0xff, which RE2
 * also reads as U+FFFD.
 */
const LINES = toEntries(
  TEXTS.map((text, row) =>
    row % 2 === 0 ? text : utf8(text.replaceAll("\ufffd", "\0")).map((byte) => byte || 0xff),
  ),
);
const JSON_ENTRIES = toEntries(TEXTS.map((field) => JSON.stringify({ field }))).map(
  (entry, row) => ({
    ...entry,
    metadata: [["meta", TEXTS[row]!] as const],
  }),
);

const quote = JSON.stringify;
const anchored = (pattern: string) => `^(?s:${pattern})$`;
const parseStages = (pipeline: string) => parseLogQuery(`{app="x"} ${pipeline}`).stages;

/** Returns the indexes of the texts in which re2js finds the pattern. */
function expectedRows(pattern: string, texts = TEXTS): number[] {
  const oracle = RE2JS.compile(pattern);
  return [...texts.keys()].filter((row) => oracle.matcher(texts[row]!).find());
}

function complementRows(rows: readonly number[]): number[] {
  return ROWS.filter((row) => !rows.includes(row));
}

/** Returns the rows that a pipeline matches, evaluated in the same way as a delete request. */
function findMatchingRows(pipeline: string, block: Block): number[] {
  const rows: number[] = [];
  new CompiledQuery(`{app="x"} ${pipeline}`)
    .forStream([])!
    .run(block, { first: 0, end: block.rows }, (row) => rows.push(row));
  return rows;
}

test("line filters, their required literals and their index predicates agree with re2js", async () => {
  // The second argument is filler between the lines, which no filter may match.
  const block = blockOf(LINES, "err\u017f");
  const { group } = await indexChunks([LINES]);
  for (const pattern of generatePatterns(400)) {
    const matching = expectedRows(pattern);
    for (const [filter, expected] of [
      [`|~ ${quote(pattern)}`, matching],
      [`!~ ${quote(pattern)}`, complementRows(matching)],
    ] as const) {
      assert.deepEqual(findMatchingRows(filter, block), expected, filter);
      const stages = parseStages(filter);
      const { predicate: compiled, keepsMatches } = compileLineFilter(stages[0] as LineFilterStage);
      const passes = (row: number) =>
        compiled.test(block.text, block.starts[row]!, block.ends[row]!) === keepsMatches;
      assert.deepEqual(ROWS.filter(passes), expected, filter);

      const predicate = linePredicate(stages);
      // `possible` must include every match, and `certain` must include only matches.
      const { possible, certain } = await matchRows(predicate, group, access);
      for (const row of expected) assert.ok(hasRow(possible, row), filter);
      for (const row of complementRows(expected)) assert.ok(!hasRow(certain, row), filter);
      for (const literals of requiredLiterals(predicate)) {
        const hasLiteral = (row: number) => literals.some((text) => TEXTS[row]!.includes(text));
        assert.ok(expected.every(hasLiteral), filter);
      }
    }
  }
});

/** In a query's label filter, such a pattern matches every value. */
function isEmptyRegex(pattern: string): boolean {
  return "emptyRegex" in createStringFilter({ name: "meta", op: "=~", value: pattern });
}

test("selectors, label filters and their index predicates agree with re2js on whole values", async () => {
  const block = blockOf(JSON_ENTRIES);
  const { group } = await indexChunks([JSON_ENTRIES]);
  for (const pattern of generatePatterns(300)) {
    const matching = expectedRows(anchored(pattern));
    const selector = compileMatcher({ name: "app", op: "=~", value: pattern });
    const selected = ROWS.filter((row) => selector.test(TEXTS[row]!));
    assert.deepEqual(selected, matching, pattern);
    for (const [filter, expected] of [
      [`| meta=~${quote(pattern)}`, matching],
      [`| meta!~${quote(pattern)}`, complementRows(matching)],
      [`| json | field=~${quote(pattern)}`, expectedRows(anchored(pattern), PARSED_TEXTS)],
    ] as const) {
      assert.deepEqual(findMatchingRows(filter, block), expected, filter);
      const predicate = and(labelPredicates(parseStages(filter)).map((it) => it.predicate));
      const { possible } = await matchRows(predicate, group, access);
      for (const row of expected) assert.ok(hasRow(possible, row), filter);
    }
  }
});

test("a regex on metadata with few values finds exactly its rows, also those without the name", async () => {
  // The rows at both ends lack the name, so the stored column omits them.
  const values = ["", "", ...WORDS.filter((word) => word !== "\ufffd"), "", ""];
  const entries = toEntries(values.map(() => "line")).map((entry, row) => ({
    ...entry,
    metadata: createLabels(values[row] === "" ? {} : { meta: values[row]! }),
  }));
  const block = blockOf(entries);
  const { group } = await indexChunks([entries]);
  const rows = [...values.keys()];
  let tested = 0;
  for (const pattern of [...generatePatterns(300), "(?i)(err|error)?"]) {
    const filter = `| meta=~${quote(pattern)}`;
    const predicate = and(labelPredicates(parseStages(filter)).map((it) => it.predicate));
    if (predicate.kind !== "metadata-regex") continue;
    tested++;
    const { possible } = await matchRows(predicate, group, access);
    const found = rows.filter((row) => hasRow(possible, row));
    assert.deepEqual(found, isEmptyRegex(pattern) ? rows : findMatchingRows(filter, block), filter);
  }
  assert.ok(tested > 100, `${tested}`);
  for (const before of ["| drop meta", "| logfmt", '| label_format meta="err"']) {
    const predicates = labelPredicates(parseStages(`${before} | meta=~"(?i)err|"`));
    assert.ok(predicates.every(({ predicate }) => predicate.kind !== "metadata-regex"));
  }
});

test("the prefilter of files keeps every line that re2js matches", () => {
  const file = ["x-err", "err-x", ...TEXTS].join("\n");
  const lines = file.split("\n");
  const bytes = utf8(`${file}\n`);
  let filtered = 0;
  // The first pattern could match across the file's first two lines, and so hide the real match in
  // the first.
  for (const pattern of ["x-err\ne|-e+", ...generatePatterns(400)]) {
    const bounds = new LineBounds();
    const { searches } = planLogScan(parseLogQuery(`{app="x"} |~ ${quote(pattern)}`));
    const prefilter = compilePrefilter(searches);
    if (prefilter === undefined) continue;
    prefilter(bytes, bounds);
    filtered++;
    const candidates = Array.from({ length: bounds.count }, (_, index) =>
      fromUtf8(bytes, bounds.starts[index], bounds.ends[index]),
    );
    for (const row of expectedRows(pattern, lines))
      assert.ok(candidates.includes(lines[row]!), `${quote(pattern)} on ${quote(lines[row])}`);
  }
  assert.ok(filtered > 100, `${filtered} patterns had a prefilter`);
});

test("the file prefilter accepts very long lines without searching them, and still filters other lines", () => {
  const long = "a".repeat(5000);
  const bytes = utf8([long, "ab!", "ab", "", long, long, "b", "ac!", long].join("\n"));
  const decode = mock.method(Buffer.prototype, "latin1Slice");
  const bounds = new LineBounds();
  compilePrefilter([{ kind: "regex", pattern: "a\\w+!" }])!(bytes, bounds);
  decode.mock.restore();
  const sizes: number[] = decode.mock.calls.map(({ result }: { result: string }) => result.length);
  assert.ok(sizes.length > 0 && sizes.every((size) => size < long.length), `${sizes}`);
  const candidates = Array.from({ length: bounds.count }, (_, index) =>
    fromUtf8(bytes, bounds.starts[index], bounds.ends[index]),
  );
  assert.deepEqual(candidates, [long, "ab!", long, long, "ac!", long]);
});

for (const [name, layout] of [
  ["in memory", MEMORY],
  ["with segments", { ...INDEXED_LAYOUT, blockSize: 4096 }],
] as const) {
  test(`planned queries agree with re2js, ${name}`, async () => {
    const entries = TEXTS.map((line, row) => ({
      labels: createLabels({ app: "x" }),
      time: EPOCH + SECOND + BigInt(row),
      line,
      metadata: createLabels({ meta: line }),
    }));
    const querier = await createLayoutQuerier(entries, layout);
    for (const pattern of generatePatterns(30)) {
      // LogQL ignores an empty operand of `or`.
      const either = pattern === "" ? "405" : `405|${pattern}`;
      for (const [filter, expected] of [
        [`|~ "405" or ${quote(pattern)}`, expectedRows(either)],
        [`!~ ${quote(pattern)}`, complementRows(expectedRows(pattern))],
        [
          `| meta=~${quote(pattern)}`,
          isEmptyRegex(pattern) ? ROWS : expectedRows(anchored(pattern)),
        ],
      ] as const) {
        const counts = await runRangeQuery(
          querier,
          `sum(count_over_time({app="x"} ${filter} [1h]))`,
        );
        assert.ok(counts.kind === "matrix");
        assert.equal(counts.series[0]?.values.at(-1) ?? 0, expected.length, filter);
      }
    }
  });
}
