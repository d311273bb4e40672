/**
 * Translates the search box's input into LogQL. The input is an optional LogQL query followed by
 * plain search terms, for example `{app="shop"} timeout OR expired -debug status>=500`.
 */
import { quote } from "../../../core/lib/go/quote.ts";
import { escapeRegex } from "../../../core/lib/text/escape-regex.ts";
import { EXTENSION_FUNCTIONS, FUNCTIONS } from "../../../core/logql/syntax/tokens.ts";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { DROP_ERRORS, withFilter, withParser, withStage } from "./query-edit.ts";
import { checkQuery, isLogQuery } from "./query-syntax.ts";

export interface SearchInput {
  readonly logql: string;
  /** The plain search terms after the LogQL; "" if there are none. */
  readonly words: string;
}

interface Term {
  readonly isNegated: boolean;
  /** The field of a comparison; undefined for a word. */
  readonly name: string | undefined;
  readonly operator: string;
  readonly value: string;
}

const STRINGS = /"(?:[^"\\]|\\.)*"|`[^`]*`/g;
const STAGE_START = /^(\||![=~>])/;
/**
 * Matches one search term: an optional `-`, an optional field name and operator, and a quoted or
 * bare value.
 */
const TERM =
  /(-?)(?:([a-z_][\w.]*)(?:(=~|!~|[!<>=]=|[=<>])| (=~|!~|[!<>=]=|[=<>]) ))?(?:"((?:[^"\\]|\\.)*)"|(\S+))/gi;
/** Adjacent pairs of operators negate each other, so `index ^ 1` finds the opposite. */
const OPPOSITES = ["=", "!=", "=~", "!~", ">", "<=", "<", ">="];
/** Limits the split positions that are tried, because each one requires parsing the query. */
const MAX_SPLIT_POSITIONS = 50;

/**
 * Returns whether the text has no LogQL in it. For example, `connect()` is a search term, whereas
 * `rate(` starts a LogQL query.
 */
export function isPlainSearch(text: string): boolean {
  const call = /^[\s(]*(\w+)\s*(?:(?:by|without)\s*)?\(/.exec(text)?.[1] ?? "";
  return (
    !text.replace(/"[^"]*"/g, "").includes("{") &&
    !FUNCTIONS.has(call) &&
    !EXTENSION_FUNCTIONS.has(call)
  );
}

/**
 * Splits the input into its LogQL prefix and the search terms after it. `previous` is the last
 * query that was run, to which the user may have appended terms.
 */
export function splitInput(input: string, previous = ""): SearchInput {
  const text = input.trim();
  if (STAGE_START.test(text)) return splitInput(`${ALL_STREAMS} ${text}`);
  if (isPlainSearch(text)) return { logql: ALL_STREAMS, words: text };
  // An appended `status>=500` would also parse as part of a preceding label filter, and would then
  // match nothing without a parser stage. So try to split after the previous query first.
  const extendsPrevious = previous.endsWith('"') && text.startsWith(`${previous} `);
  const splitOffsets = checkQuery(text).problem
    ? Array.from(text.matchAll(/\s+|(?<=\})/g), ({ index }) => index)
    : [];
  const boundaries = [
    ...(extendsPrevious ? [previous.length] : []),
    ...splitOffsets.slice(-MAX_SPLIT_POSITIONS).reverse(),
  ];
  for (const splitOffset of isLogQuery(text) ? boundaries : []) {
    const logql = text.slice(0, splitOffset);
    const words = text.slice(splitOffset).trim();
    const looksLikeLogql = /^([,[#(!=<>]|(and|or)\b)|[|{}]|\s![=~>]\s*""/i.test(
      words.replace(STRINGS, '""'),
    );
    if (words !== "" && !looksLikeLogql && !checkQuery(logql).problem) return { logql, words };
  }
  return { logql: text, words: "" };
}

/**
 * Appends the search terms to the query as LogQL filters. `isLabel` reports whether all selected
 * streams have a label, in which case a comparison can become a stream matcher.
 */
export async function translateSearch(
  { logql, words }: SearchInput,
  isLabel: (name: string) => Promise<boolean>,
): Promise<string> {
  const groups = parseTerms(words);
  let query = logql;
  // Add line filters first, so that the parser stages see fewer lines.
  for (const group of groups) {
    if (group[0]!.name === undefined) query = withStage(query, lineFilter(group));
  }
  for (const group of groups) {
    const { name, operator, value } = group[0]!;
    if (name === undefined) continue;
    const isMatcher =
      group.length === 1 && /^!?=$/.test(operator) && value !== "" && (await isLabel(name));
    query = isMatcher
      ? withFilter(query, { name, value, origin: "stream" }, { without: operator === "!=" })
      : withComparisons(query, group);
  }
  return query;
}

/**
 * Parses search terms into groups. Groups are combined with AND, and the terms within a group with
 * OR.
 */
function parseTerms(words: string): Term[][] {
  const groups: Term[][] = [];
  const matches = [...words.matchAll(TERM)];
  let afterOr = false;
  let afterNot = false;
  for (const [
    index,
    [text, minus, name, tightOperator, spacedOperator, quoted, bare],
  ] of matches.entries()) {
    const hasNext = index < matches.length - 1;
    if (text === "*" || text === '""' || (text === "AND" && hasNext)) continue;
    if (text === "OR" && hasNext && groups.length > 0) afterOr = true;
    else if (text === "NOT" && hasNext) afterNot = true;
    else {
      const isNegated = afterNot !== (minus === "-");
      const typedOperator = (tightOperator ?? spacedOperator ?? "=").replace("==", "=");
      const value = quoted?.replace(/\\(["\\])/g, "$1") ?? bare!;
      // `<` and `>` are operators only before a number, so `List<String>` is plain text.
      const isText = /[<>]/.test(typedOperator) && !/^-?\d[\w.µ]*$/.test(value);
      const term = {
        isNegated,
        name: isText ? undefined : name?.replaceAll(".", "_"),
        operator: isNegated ? OPPOSITES[OPPOSITES.indexOf(typedOperator) ^ 1]! : typedOperator,
        value: isText ? text.slice(minus!.length) : value,
      };
      if (afterOr) groups.at(-1)!.push(term);
      else groups.push([term]);
      afterOr = afterNot = false;
    }
  }
  for (const group of groups) {
    const isUniform =
      group.every(({ name }) => name) || group.every(({ name, isNegated }) => !name && !isNegated);
    if (group.length > 1 && !isUniform)
      throw new Error(
        "OR joins either words or field comparisons; it cannot mix them or include excluded words",
      );
  }
  return groups;
}

/**
 * Lower-case terms match case-insensitively. Hexadecimal IDs are matched exactly, which is the
 * fastest lookup in the index.
 */
function ignoresCase({ value }: Term): boolean {
  return (
    value === value.toLowerCase() &&
    value !== value.toUpperCase() &&
    !/^(?=.*\d)[\da-f-]{8,}$/.test(value)
  );
}

function lineFilter(terms: readonly Term[]): string {
  const sign = terms[0]!.isNegated ? "!" : "|";
  if (!terms.some(ignoresCase))
    return `${sign}= ${terms.map(({ value }) => quote(value)).join(" or ")}`;
  // `(?i)` applies to everything after it, so the case-sensitive alternatives come first.
  const exact = terms
    .filter((term) => !ignoresCase(term))
    .map(({ value }) => `${escapeRegex(value)}|`);
  const folded = terms.filter(ignoresCase).map(({ value }) => escapeRegex(value));
  return `${sign}~ ${quote(`${exact.join("")}(?i)${folded.join("|")}`)}`;
}

function withComparisons(base: string, terms: readonly Term[]): string {
  const isNumeric = ({ operator }: Term) => /[<>]/.test(operator);
  let query = base;
  // Text comparisons first, so that a match is not lost to a conversion error in another alternative.
  const filters = terms
    .toSorted((a, b) => Number(isNumeric(a)) - Number(isNumeric(b)))
    .map((term) => {
      const parsed = withParser(query, { name: term.name!, origin: "both" });
      query = parsed.query;
      return parsed.label + term.operator + (isNumeric(term) ? term.value : quote(term.value));
    });
  const stage = `| ${filters.join(" or ")}`;
  // A numeric filter passes lines that have an error label. Clear the parsers' errors before it,
  // and drop lines with non-numeric values after it.
  return withStage(query, terms.some(isNumeric) ? `${DROP_ERRORS} ${stage} | __error__=""` : stage);
}
