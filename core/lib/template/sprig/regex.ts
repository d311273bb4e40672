/** The regular expression functions of Sprig, Go's template function library. */

import { GoError } from "../../go/go-error.ts";
import { quote } from "../../go/quote.ts";
import type { Regex } from "../../regex/regex.ts";
import { escapeRegex } from "../../text/escape-regex.ts";
import { type CallContext, define, type FunctionTable } from "../functions.ts";

const find = define(["string", "string"], ([pattern, text], context) => {
  const [match] = findMatches(mustCompile(pattern, context), text, 1, context);
  return match === undefined ? "" : text.slice(match.start, match.end);
});
const findAll = define(["string", "string", "int"], ([pattern, text, { value }], context) =>
  findMatches(mustCompile(pattern, context), text, Number(value), context).map(({ start, end }) =>
    text.slice(start, end),
  ),
);
const split = define(["string", "string", "int"], ([pattern, text, { value }], context) =>
  splitBy(mustCompile(pattern, context), text, Number(value), context),
);

export const SPRIG_REGEX: FunctionTable = {
  regexMatch: define(["string", "string"], ([pattern, text], context) => {
    try {
      return context.regex(pattern).test(text);
    } catch {
      // Unlike `mustRegexMatch`, this function treats an invalid pattern as no match.
      return false;
    }
  }),
  mustRegexMatch: define(["string", "string"], ([pattern, text], context) =>
    context.regex(pattern).test(text),
  ),
  regexFind: find,
  mustRegexFind: find,
  regexFindAll: findAll,
  mustRegexFindAll: findAll,
  regexSplit: split,
  mustRegexSplit: split,
  regexQuoteMeta: define(["string"], ([text]) => escapeRegex(text)),
};

/**
 * Compiles a pattern. If it is invalid, throws GoError with the message of Go's regexp.MustCompile.
 */
function mustCompile(pattern: string, context: CallContext): Regex {
  try {
    return context.regex(pattern);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new GoError(`regexp: Compile(${quote(pattern)}): ${reason}`);
  }
}

/** Returns the first `count` matches, or all if it is negative. */
function findMatches(regex: Regex, text: string, count: number, { budget }: CallContext) {
  const found: { start: number; end: number }[] = [];
  budget.chargeStep(text.length);
  if (count === 0) return found;
  for (const match = regex.scan(text); match.next();) {
    budget.chargeMatch();
    found.push({ start: match.start, end: match.end });
    if (found.length === count) break;
  }
  return found;
}

/**
 * Splits the text into at most `count` parts, like Go's Regexp.Split. A negative count means no
 * limit.
 */
function splitBy(regex: Regex, text: string, count: number, context: CallContext): string[] {
  if (count === 0) return [];
  if (regex.source !== "" && text === "") return [""];
  const parts: string[] = [];
  let offset = 0;
  let end = 0;
  for (const match of findMatches(regex, text, count, context)) {
    if (count > 0 && parts.length === count - 1) break;
    end = match.start;
    // An empty match at the start of the text produces no part.
    if (match.end !== 0) parts.push(text.slice(offset, end));
    offset = match.end;
  }
  // An empty match at the end of the text produces no part either.
  if (end !== text.length) parts.push(text.slice(offset));
  return parts;
}
