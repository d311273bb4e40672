/** Compiles label matchers to predicates. */

import type { Labels } from "../../model/labels.ts";
import type { Matcher } from "../../model/matcher.ts";
import { quote } from "../go/quote.ts";
import { parseRegex } from "../regex/parse.ts";
import { compileLabelRegex, type Regex } from "../regex/regex.ts";
import { labelValue } from "./labels.ts";

export interface CompiledMatcher extends Matcher {
  /** Tests a value; "" represents a missing label. */
  readonly test: (value: string) => boolean;
  /** True when a stream without the label passes. */
  readonly matchesEmpty: boolean;
}

/** Throws BadRequest if the pattern is not valid RE2. */
export function compileMatcher(matcher: Matcher): CompiledMatcher {
  const test = compilePredicate(matcher);
  return { ...matcher, test, matchesEmpty: test("") };
}

export function matchesAll(matchers: readonly CompiledMatcher[], labels: Labels): boolean {
  return matchers.every((matcher) => matcher.test(labelValue(labels, matcher.name)));
}

/** Formats matchers as a stream selector, such as `{app="x", pod=~"a.*"}`. */
export function printMatchers(matchers: readonly Matcher[]): string {
  return `{${matchers.map(({ name, op, value }) => `${name}${op}${quote(value)}`).join(", ")}}`;
}

function compilePredicate({ op, value: operand }: Matcher): (value: string) => boolean {
  switch (op) {
    case "=":
      return (value) => value === operand;
    case "!=":
      return (value) => value !== operand;
    case "=~": {
      const regex = compileAnchored(operand);
      return (value) => regex.test(value);
    }
    case "!~": {
      const regex = compileAnchored(operand);
      return (value) => !regex.test(value);
    }
  }
}

/** Matches a pattern whose only operator is `|`. */
const WORDS = /^[\w|-]*$/;
const MAX_WORDS_CHARS = 1000;

/**
 * Compiles a pattern that must match the whole value. A pattern with `)` is also parsed on its own,
 * because the invalid `a)|(b` would become valid when wrapped in `^(?:…)$`.
 */
function compileAnchored(pattern: string): Pick<Regex, "test"> {
  // Fast path: a list of words such as `shop|batch` is a set lookup. Building an automaton would
  // take longer than running a small query.
  if (pattern.length <= MAX_WORDS_CHARS && WORDS.test(pattern)) {
    const words = new Set(pattern.split("|"));
    return { test: (value) => words.has(value) };
  }
  const regex = compileLabelRegex(pattern);
  // The result is unused; the call throws if the pattern is invalid.
  if (pattern.includes(")")) parseRegex(pattern);
  return regex;
}
