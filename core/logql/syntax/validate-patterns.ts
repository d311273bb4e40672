/**
 * Validates the regexes and patterns in a query's strings, as far as Loki does at parse time. Also
 * parses the count of the `first` and `last` stages.
 */
import { Memo } from "../../lib/cache/cache.ts";
import { compileMatcher } from "../../lib/labels/matcher.ts";
import { compileRegex } from "../../lib/regex/regex.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Matcher } from "../../model/matcher.ts";
import { ParseError } from "./errors.ts";
import { readInteger } from "./literals.ts";
import { captureName, listCaptureNames, splitPattern } from "./pattern-text.ts";

/** The group names of recent valid patterns. Queries repeat them with other ranges and groupings. */
const validPatterns = new Memo<readonly string[]>(256);
const MAX_CACHED_CHARS = 1024;

function checkOnce(key: string, check: () => readonly string[]): readonly string[] {
  return key.length > MAX_CACHED_CHARS ? check() : validPatterns.get(key, check);
}

/** Rejects a matcher whose pattern is not valid RE2. */
export function checkMatcher(matcher: Matcher): void {
  if (matcher.op === "=" || matcher.op === "!=") return;
  checkOnce(`matcher ${matcher.value}`, () => {
    asParseError("", () => compileMatcher(matcher));
    return [];
  });
}

/** Rejects an invalid `label_replace` pattern. */
export function checkReplacePattern(pattern: string): void {
  asParseError("invalid regex in label_replace: ", () => compileRegex(pattern, { anchored: true }));
}

const LABEL_NAME = /^[a-zA-Z_][a-zA-Z0-9_]*$/;

/** Returns the pattern if its named groups are valid, distinct label names. */
export function checkRegexpParser(pattern: string): string {
  const prefix = "invalid regexp parser: ";
  const groupNames = checkOnce(
    `regexp ${pattern}`,
    () => asParseError(prefix, () => compileRegex(pattern)).groupNames,
  );
  const names = groupNames.filter((name) => name !== "");
  names.forEach((name, index) => {
    if (!LABEL_NAME.test(name)) {
      throw new ParseError(`${prefix}invalid extracted label name '${name}'`);
    }
    if (names.indexOf(name) < index) {
      throw new ParseError(`${prefix}duplicate extracted label name '${name}'`);
    }
  });
  if (names.length === 0) {
    throw new ParseError(`${prefix}at least one named capture must be supplied`);
  }
  return pattern;
}

/** Returns the expression if it has a named capture and no adjacent or duplicate captures. */
export function checkPatternParser(expression: string): string {
  const createError = (reason: string) => new ParseError(`invalid pattern parser: ${reason}`);
  const parts = splitPattern(expression);
  if (parts.length === 0) {
    throw createError(
      "parse error at line 1, col 1: syntax error: unexpected $end, expecting IDENTIFIER or LITERAL",
    );
  }
  const names = listCaptureNames(parts).filter((name) => name !== "_");
  if (names.length === 0) throw createError("at least one capture is required");
  const second = parts.findIndex(
    (part, index) => captureName(part) !== undefined && captureName(parts[index - 1]) !== undefined,
  );
  if (second > 0) {
    const pair = `${parts[second - 1]}${parts[second]}`;
    throw createError(`found consecutive capture '${pair}': invalid expression`);
  }
  const repeated = names.find((name, index) => names.indexOf(name) < index);
  if (repeated !== undefined) {
    throw createError(`duplicate capture name (${repeated}): invalid expression`);
  }
  return expression;
}

/** Parses the count of `| first 5`, which must be a positive integer. */
export function parseLimitCount(stage: string, text: string): number {
  const count = readInteger(text) ?? Number.NaN;
  if (!Number.isSafeInteger(count) || count < 1) {
    throw new ParseError(`invalid parameter for ${stage}: ${text}, want a whole number above 0`);
  }
  return count;
}

function asParseError<T>(prefix: string, compile: () => T): T {
  try {
    return compile();
  } catch (error) {
    if (!(error instanceof BadRequest)) throw error;
    throw new ParseError(prefix + error.message, undefined, { cause: error });
  }
}
