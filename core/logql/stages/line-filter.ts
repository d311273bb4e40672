/**
 * Compiles LogQL's line filters, and their negations, into predicates on the bytes of a line:
 *
 *     |= "a"  substring      |~ "b|c"  regex      |> "<_> d"  pattern      |= ip("10.0.0.0/8")
 *
 * Simple regexes are reduced to substring searches. Other regexes and patterns get prefilters: fast
 * searches for literals that every matching line must contain. On large blocks of lines, a
 * WebAssembly search runs first (see needle-search.ts).
 */

import { rawBytes } from "../../lib/bytes/raw-text.ts";
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { compileIp } from "../../lib/regex/ip.ts";
import type { Regex } from "../../lib/regex/regex.ts";
import { type Simplified, simplifyRegex } from "../../lib/regex/simplify.ts";
import { BadRequest } from "../../model/errors.ts";
import type { LineFilterStage } from "../syntax/ast-stages.ts";
import {
  CallbackPredicate,
  ContainsIgnoreCasePredicate,
  ContainsPredicate,
  type LinePredicate,
  MatchAllPredicate,
} from "./line-predicates.ts";
import { anyOf } from "./multi-literal.ts";
import { compileNeedleSearch, KernelPredicate } from "./needle-search.ts";
import { PatternFilter } from "./pattern-filter.ts";
import type { Row, RowStage } from "./row.ts";

/** A line passes if the result of `predicate` equals `keepsMatches`, which is false for a negated filter. */
export interface LineFilter {
  readonly predicate: LinePredicate;
  readonly keepsMatches: boolean;
}

/** Throws BadRequest for an invalid pattern or address. */
export function compileLineFilter(stage: LineFilterStage): LineFilter {
  const keepsMatches = !stage.op.startsWith("!");
  const isIp = stage.ip || stage.or.some(({ ip }) => ip);
  if (isIp && stage.op !== "|=" && stage.op !== "!=") throw new BadRequest("ip: invalid operation");
  const alternatives = getAlternatives(stage);
  const predicates = alternatives.flatMap(({ match, ip }) =>
    ip ? compileIpPredicate(match) : compileTextPredicates(stage.op, match),
  );
  const always = predicates.find((test) => test instanceof MatchAllPredicate);
  if (always !== undefined) return { predicate: always, keepsMatches };
  const portable = anyOf([...predicates, ...createUnicodeFoldFallback(predicates)]);
  const compileNeedles = () => compileNeedleSearch(stage.op, alternatives);
  return { predicate: new KernelPredicate(portable, compileNeedles), keepsMatches };
}

/**
 * Returns the operands of `or`. As in Loki, `|=` and `|~` ignore an empty string if there are other
 * operands.
 */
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
    return this.#filter.predicate.test(row.text, row.start, row.end) === this.#filter.keepsMatches;
  }
}

function compileIpPredicate(pattern: string): LinePredicate {
  const ip = compileIp(pattern);
  return new CallbackPredicate((text, start, end) => ip.testBytes(text, start, end));
}

function compileTextPredicates(op: LineFilterStage["op"], match: string): LinePredicate[] {
  switch (op) {
    case "|=":
    case "!=":
      return [contains(match)];
    case "|~":
    case "!~":
      return simplifyRegex(match, "line").map((filter) => compileSimplified(filter));
    case "|>":
    case "!>":
      return [compilePatternPredicate(match)];
  }
}

function contains(text: string): LinePredicate {
  return text === "" ? new MatchAllPredicate() : new ContainsPredicate(rawBytes(text));
}

function compilePatternPredicate(pattern: string): LinePredicate {
  const filter = new PatternFilter(pattern);
  const { requiredLiteral } = filter;
  const prefilter = requiredLiteral === undefined ? [] : [new ContainsPredicate(requiredLiteral)];
  return new CallbackPredicate((text, start, end) => filter.test(text, start, end), prefilter);
}

/** Shorter literals occur in too many lines to be useful prefilters. */
const MIN_SELECTIVE_LENGTH = 3;

/**
 * The maximum number of literal prefilters per regex. Each costs about 2% of running the regex on
 * every line.
 */
const MAX_SEARCHES = 2;

/** Returns searches for the literals that a line must contain before the regex is run on it. */
function createLiteralPrefilters(regex: Regex): LinePredicate[] {
  return [...regex.literalSets().slice(0, 1).filter(areSelective), ...getSecondaryLiterals(regex)]
    .slice(0, MAX_SEARCHES)
    .map((texts) => anyOf(texts.map((text) => contains(text))));
}

/**
 * Returns further literals that every match contains. It skips the regex's first literal set, which
 * the caller handles, and sets with several alternatives.
 */
function getSecondaryLiterals(regex: Regex): (readonly string[])[] {
  return regex
    .literalSets()
    .slice(1)
    .filter((texts) => texts.length === 1 && areSelective(texts));
}

function areSelective(texts: readonly string[]): boolean {
  return texts.every(({ length }) => length >= MIN_SELECTIVE_LENGTH);
}

function compileSimplified(filter: Simplified<"line">): LinePredicate {
  if (filter.kind === "contains")
    return filter.fold ? new ContainsIgnoreCasePredicate(filter.literal) : contains(filter.literal);
  const { regex } = filter;
  const required = createLiteralPrefilters(regex);
  return new CallbackPredicate((text, start, end) => regex.testBytes(text, start, end), required);
}

/**
 * The Kelvin sign and the long s are the only non-ASCII characters that case-fold to ASCII letters.
 */
const FOLDED_LETTERS = [
  { letter: "\u212a", ascii: "k" },
  { letter: "\u017f", ascii: "s" },
];

/**
 * The case-insensitive search handles only ASCII. This returns an extra predicate for the rare
 * lines that contain one of FOLDED_LETTERS, which replaces those letters with ASCII and searches
 * again.
 */
function createUnicodeFoldFallback(predicates: readonly LinePredicate[]): LinePredicate[] {
  const folded = predicates.filter((test) => test instanceof ContainsIgnoreCasePredicate);
  const letters = FOLDED_LETTERS.filter(({ ascii }) =>
    folded.some(({ needle }) => needle.includes(ascii.charCodeAt(0))),
  );
  if (letters.length === 0) return [];
  const hasLetter = anyOf(letters.map(({ letter }) => contains(letter)));
  let anyFolded: LinePredicate | undefined;
  const test = (text: Uint8Array, start: number, end: number) => {
    if (!hasLetter.test(text, start, end)) return false;
    let line = fromUtf8(text, start, end);
    for (const { letter, ascii } of letters) line = line.replaceAll(letter, ascii);
    const bytes = utf8(line);
    anyFolded ??= anyOf(folded);
    return anyFolded.test(bytes, 0, bytes.length);
  };
  return [new CallbackPredicate(test, [hasLetter])];
}
