/**
 * Compiles line filters into byte-level tests. A filter matches a substring (`|= "a"`), a regex
 * (`|~ "b|c"`), a pattern (`|> "<_> d"`) or an address (`|= ip("10.0.0.0/8")`), and may be negated.
 */

import { rawBytes } from "../../lib/bytes/raw-text.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { compileIp } from "../../lib/regex/ip.ts";
import type { Regex } from "../../lib/regex/regex.ts";
import { type Simplified, simplifyRegex } from "../../lib/regex/simplify.ts";
import { BadRequest } from "../../model/errors.ts";
import type { ByteSearch } from "../../ports/byte-search.ts";
import type { LineFilterStage } from "../syntax/ast-stages.ts";
import {
  AlwaysTest,
  BytesTest,
  ContainsTest,
  FoldedTest,
  type LineTest,
} from "./line-predicates.ts";
import { anyOf } from "./multi-literal.ts";
import { PatternFilter } from "./pattern-filter.ts";
import type { Row, RowStage } from "./row.ts";

/** A line passes if the result of `test` equals `wanted`, which is false for a negated filter. */
export interface LineFilter {
  readonly test: LineTest;
  readonly wanted: boolean;
}

/** Throws BadRequest for an invalid pattern or address. */
export function compileLineFilter(stage: LineFilterStage, search: ByteSearch): LineFilter {
  const wanted = !stage.op.startsWith("!");
  const isIp = stage.ip || stage.or.some(({ ip }) => ip);
  if (isIp && stage.op !== "|=" && stage.op !== "!=") throw new BadRequest("ip: invalid operation");
  const tests = getAlternatives(stage).flatMap(({ match, ip }) =>
    ip ? ipTest(match) : textTests(stage.op, match, search),
  );
  const always = tests.find((test) => test instanceof AlwaysTest);
  return { test: always ?? anyOf([...tests, ...foldedLetterTests(tests, search)]), wanted };
}

/** The operands of `or`. As in Loki, `|=` and `|~` ignore an empty string beside other operands. */
export function getAlternatives(stage: LineFilterStage): LineFilterStage["or"] {
  const all = [stage, ...stage.or];
  if (stage.op !== "|=" && stage.op !== "|~") return all;
  const nonEmpty = all.filter(({ match, ip }) => ip || match !== "");
  return nonEmpty.length > 0 ? nonEmpty : [stage];
}

/** Applies a line filter per row, after a stage has replaced the stored line. */
export class RowLineFilter implements RowStage {
  readonly labelsOnly = false;
  readonly #filter: LineFilter;

  constructor(filter: LineFilter) {
    this.#filter = filter;
  }

  run(row: Row): boolean {
    row.load();
    return this.#filter.test.test(row.text, row.start, row.end) === this.#filter.wanted;
  }
}

function ipTest(pattern: string): LineTest {
  const ip = compileIp(pattern);
  return new BytesTest((text, start, end) => ip.testBytes(text, start, end));
}

function textTests(op: LineFilterStage["op"], match: string, search: ByteSearch): LineTest[] {
  switch (op) {
    case "|=":
    case "!=":
      return [contains(match, search)];
    case "|~":
    case "!~":
      return simplifyRegex(match, "line").map((filter) => simplifiedTest(filter, search));
    case "|>":
    case "!>":
      return [patternTest(match, search)];
  }
}

function contains(text: string, search: ByteSearch): LineTest {
  return text === "" ? new AlwaysTest() : new ContainsTest(search, rawBytes(text));
}

function patternTest(pattern: string, search: ByteSearch): LineTest {
  const filter = new PatternFilter(pattern);
  const { required } = filter;
  const prefilter = required === undefined ? [] : [new ContainsTest(search, required)];
  return new BytesTest((text, start, end) => filter.test(text, start, end), prefilter);
}

/** Shorter literals occur in too many lines to be useful prefilters. */
const SELECTIVE_LENGTH_MIN = 3;

/**
 * The maximum number of literal prefilters per regex. Each costs about 2% of running the regex on
 * every line.
 */
const SEARCHES_MAX = 2;

/** Tests for the literals that a line must contain before the pattern is run on it. */
function createLiteralPrefilters(regex: Regex, search: ByteSearch): LineTest[] {
  return [...regex.literalSets().slice(0, 1).filter(areSelective), ...getSecondaryLiterals(regex)]
    .slice(0, SEARCHES_MAX)
    .map((texts) => anyOf(texts.map((text) => contains(text, search))));
}

/** Single literals that every match contains, besides the most selective set. */
function getSecondaryLiterals(regex: Regex): (readonly string[])[] {
  return regex
    .literalSets()
    .slice(1)
    .filter((texts) => texts.length === 1 && areSelective(texts));
}

function areSelective(texts: readonly string[]): boolean {
  return texts.every(({ length }) => length >= SELECTIVE_LENGTH_MIN);
}

function simplifiedTest(filter: Simplified<"line">, search: ByteSearch): LineTest {
  if (filter.kind === "contains")
    return filter.fold ? new FoldedTest(filter.literal) : contains(filter.literal, search);
  const { regex } = filter;
  const required = createLiteralPrefilters(regex, search);
  return new BytesTest((text, start, end) => regex.testBytes(text, start, end), required);
}

/**
 * The Kelvin sign and the long s are the only non-ASCII characters that case-fold to ASCII letters.
 */
const FOLDED_LETTERS = [
  { letter: "\u212a", ascii: "k" },
  { letter: "\u017f", ascii: "s" },
];

/**
 * FoldedTest folds only ASCII. This adds a test for the rare lines that contain one of
 * FOLDED_LETTERS, which retries them with the ASCII equivalent.
 */
function foldedLetterTests(tests: readonly LineTest[], search: ByteSearch): LineTest[] {
  const folded = tests.filter((test) => test instanceof FoldedTest);
  const letters = FOLDED_LETTERS.filter(({ ascii }) =>
    folded.some(({ needle }) => needle.includes(ascii.charCodeAt(0))),
  );
  if (letters.length === 0) return [];
  const hasLetter = anyOf(letters.map(({ letter }) => contains(letter, search)));
  let anyFolded: LineTest | undefined;
  const test = (text: Uint8Array, start: number, end: number) => {
    if (!hasLetter.test(text, start, end)) return false;
    let line = fromUtf8(text, start, end);
    for (const { letter, ascii } of letters) line = line.replaceAll(letter, ascii);
    const bytes = utf8(line);
    anyFolded ??= anyOf(folded);
    return anyFolded.test(bytes, 0, bytes.length);
  };
  return [new BytesTest(test, [hasLetter])];
}
