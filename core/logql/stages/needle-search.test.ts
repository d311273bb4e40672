/**
 * Tests the WebAssembly fast path of regex line filters against plain TypeScript, on random regexes
 * and lines. The fast path searches for needles, short patterns of which every match contains one.
 * Exact needles decide the filter alone, and others only find candidate lines.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { searchLines } from "../../lib/bytes/scan-kernel.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { compileRegex } from "../../lib/regex/regex.ts";
import { Random } from "../../sim/random.ts";
import { compileLineFilter } from "./line-filter.ts";
import { compileNeedleSearch } from "./needle-search.ts";
import { blockOf } from "./testing/blocks.ts";

const ROUNDS = 600;
const LONG_WORD = "ab".repeat(17);
const WORDS = [..."abAks1é ", "ab", "Ks", "12", "ab1", LONG_WORD];
const ATOMS = [
  ...WORDS,
  ...WORDS,
  "\\d",
  "\\s",
  "[a-k]",
  "[^a]",
  ".",
  "\\b",
  "^",
  "(|$)",
  "\ufffd",
];
const REPEATS = ["?", "*", "+", "{2}", "{0}", "{1,2}", "{2,}"];

function generatePattern(random: Random, depth = 0): string {
  const generatePart = () => {
    const atom =
      depth < 2 && random.chance(0.1) ? generatePattern(random, depth + 1) : random.pick(ATOMS);
    return `(?:${atom})${random.chance(0.15) ? random.pick(REPEATS) : ""}`;
  };
  const generateBranch = () => Array.from({ length: random.int(1, 5) }, generatePart).join("");
  const branches = Array.from({ length: random.pick([1, 1, 1, 2, 3, 10]) }, generateBranch);
  return (random.chance(0.4) ? "(?i)" : "") + branches.join("|");
}

function generateLines(random: Random): string[] {
  const pieces = [...WORDS, ..."BÉ\r\n", ...(random.chance(0.2) ? "\u212a\u017f" : "")];
  return Array.from({ length: 50 }, () =>
    Array.from({ length: random.int(0, 20) }, () => random.pick(pieces)).join(""),
  );
}

const compileNeedles = (match: string) => compileNeedleSearch("|~", [{ match, ip: false }]);

test("a line filter marks exactly the rows of a block that it matches one by one", () => {
  for (let seed = 1; seed <= ROUNDS; seed++) {
    const random = new Random(seed);
    const match = generatePattern(random);
    const lines = generateLines(random);
    // Occasionally include a line of more than 64 KiB.
    if (seed % 50 === 0) lines[9] = "x".repeat(70_000) + lines[9];
    const block = blockOf(
      lines.map((line) => ({ time: 0n, line })),
      random.pick(["", "ab1"]),
    );
    const rows = Uint32Array.from(lines.keys()).filter(() => random.chance(0.9));
    const stage = { kind: "line-filter", op: "|~", match, ip: false, or: [] } as const;
    const predicate = compileLineFilter(stage).predicate;
    const marks = new Uint8Array(rows.length);
    predicate.mark(block, rows, marks);
    const expected = Uint8Array.from(rows, (row) =>
      Number(predicate.test(block.text, block.starts[row]!, block.ends[row]!)),
    );
    assert.deepEqual(marks, expected, `seed ${seed}: ${match}`);
  }
});

test("a search of raw text finds every matching line, and exact needles find no other", () => {
  let searches = 0;
  for (let seed = 1; seed <= ROUNDS; seed++) {
    const random = new Random(seed);
    const pattern = generatePattern(random);
    const text = generateLines(random).join("\n");
    const bytes = utf8(text);
    const needles = compileNeedles(pattern);
    if (!needles?.appliesTo(bytes)) continue;
    searches++;
    const found: string[] = [];
    searchLines(needles.encoded, bytes, ({ starts, ends, count }) => {
      for (let row = 0; row < count; row++) found.push(fromUtf8(bytes, starts[row]!, ends[row]!));
    });
    const regex = compileRegex(pattern);
    const keepMatching = (lines: string[]) => lines.filter((line) => regex.test(line));
    const expected = keepMatching(`${text}\n`.split(/\r?\n/));
    assert.deepEqual(needles.isExact ? found : keepMatching(found), expected, `seed ${seed}`);
  }
  // Make sure that enough rounds were not skipped.
  assert.ok(searches > ROUNDS / 4);
});

test("needles decide simple regexes, narrow others, and are not used where they match anything", () => {
  for (const pattern of ["(?i)error", "panic|fatal|failed", "(?:took [0-9]{4}ms)(?:|$)"])
    assert.equal(compileNeedles(pattern)?.isExact, true, pattern);
  for (const pattern of ["(?i)error.*timeout", "\\d+\\.\\d+\\.\\d+", "^GET", LONG_WORD])
    assert.equal(compileNeedles(pattern)?.isExact, false, pattern);
  for (const pattern of ["error|", "\\w+", ".*"]) assert.equal(compileNeedles(pattern), undefined);
});
