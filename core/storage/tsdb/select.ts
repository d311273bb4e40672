/**
 * Resolves label matchers to series by uniting, intersecting and subtracting postings lists. A
 * postings list holds the sorted references of the series that have one label value. A matcher with
 * literal values looks its lists up directly; any other must scan all values of its label.
 */
import type { CompiledMatcher } from "../../lib/labels/matcher.ts";
import type { Postings } from "./postings.ts";
import { intersect, type Refs, subtract, union } from "./refs.ts";

/**
 * Testing a matcher on one candidate series costs about as much as testing this many label values.
 * If testing the candidates is cheaper than scanning the values, the matcher is left to the caller.
 */
const CANDIDATE_COST = 4;

export interface SelectedRefs {
  readonly refs: Refs;
  /** Matchers that the series of `refs` have yet to pass. */
  readonly untested: readonly CompiledMatcher[];
}

/**
 * Returns the candidate series, and the matchers that the caller must still test on them.
 *
 * A matcher that requires its label, such as `app="x"`, is applied by intersection. One that
 * accepts a missing label (`matchesEmpty`), such as `app!="x"`, is applied by subtracting the
 * series that it rejects. Intersections with literal values run first, since they narrow the
 * candidates cheaply.
 */
export function select(postings: Postings, matchers: readonly CompiledMatcher[]): SelectedRefs {
  const lookupMatchers = matchers.filter((matcher) => getLookupValues(matcher) !== undefined);
  const scanMatchers = matchers.filter((matcher) => getLookupValues(matcher) === undefined);

  let refs: Refs | undefined;
  const requiredLists = lookupMatchers
    .filter((matcher) => !matcher.matchesEmpty)
    .map((matcher) => lookUpPostings(postings, matcher));
  for (const list of requiredLists.sort((a, b) => a.length - b.length)) {
    refs = refs === undefined ? list : intersect(refs, list);
    if (refs.length === 0) return { refs, untested: [] };
  }

  const untested: CompiledMatcher[] = [];
  const intersectionsFirst = scanMatchers.sort(
    (a, b) => Number(a.matchesEmpty) - Number(b.matchesEmpty),
  );
  for (const matcher of intersectionsFirst) {
    const valueCount = postings.valueCount(matcher.name);
    if (refs !== undefined && refs.length * CANDIDATE_COST < valueCount) untested.push(matcher);
    else if (matcher.matchesEmpty)
      refs = subtract(refs ?? postings.all(), scanPostings(postings, matcher));
    else {
      const list = scanPostings(postings, matcher);
      refs = refs === undefined ? list : intersect(refs, list);
    }
  }

  refs ??= postings.all();
  for (const matcher of lookupMatchers) {
    if (matcher.matchesEmpty) refs = subtract(refs, lookUpPostings(postings, matcher));
  }
  return { refs, untested };
}

/** Returns the series that have any of the literal values in a matcher. */
function lookUpPostings(postings: Postings, matcher: CompiledMatcher): Refs {
  const values = new Set(getLookupValues(matcher));
  return union([...values].map((value) => postings.list(matcher.name, value)));
}

/**
 * Unites the postings of the matching values, or of the non-matching ones if the matcher accepts a
 * missing label.
 */
function scanPostings(postings: Postings, matcher: CompiledMatcher): Refs {
  const { name, matchesEmpty } = matcher;
  const lists: Refs[] = [];
  postings.forEachValue(name, (value, index) => {
    if (matcher.test(value) !== matchesEmpty) lists.push(postings.listAt(name, index));
  });
  return union(lists);
}

/**
 * Returns the literal values that can be looked up directly, or undefined if all of the label's
 * values must be tested. They are the values to include for `=` and `=~`, and to exclude for `!=`
 * and `!~`.
 */
function getLookupValues({ op, value, matchesEmpty }: CompiledMatcher): string[] | undefined {
  switch (op) {
    case "=":
      return matchesEmpty ? undefined : [value];
    case "!=":
      return matchesEmpty ? [value] : undefined;
    case "=~":
      return matchesEmpty ? undefined : parseLiterals(value);
    case "!~":
      return matchesEmpty ? parseLiterals(value) : undefined;
  }
}

const PLAIN_CHARACTER = /[^\\.+*?()|[\]{}^$]/.source;
const ESCAPED_METACHARACTER = /\\[\\.+*?()|[\]{}^$-]/.source;
const LITERAL = `(?:${PLAIN_CHARACTER}|${ESCAPED_METACHARACTER})+`;
const LITERAL_ALTERNATION = new RegExp(`^${LITERAL}(?:\\|${LITERAL})*$`, "su");

/** Parses an alternation of literals such as `a|b\.c`. Returns undefined for any other pattern. */
function parseLiterals(pattern: string): string[] | undefined {
  if (!LITERAL_ALTERNATION.test(pattern)) return undefined;
  // Split at each unescaped `|`, then remove the backslashes of the escapes.
  const escapedLiterals = pattern.match(/(?:[^\\|]|\\.)+/gsu) ?? [];
  return escapedLiterals.map((literal) => literal.replace(/\\(.)/gsu, "$1"));
}
