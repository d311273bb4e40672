/** Translates the search box's input into LogQL: `{app="shop"} timeout OR expired -debug status>=500`. */
import { quote } from "../../../core/lib/go/quote.ts";
import { escapeRegex } from "../../../core/lib/text/escape-regex.ts";
import { EXTENSION_FUNCTIONS, FUNCTIONS } from "../../../core/logql/syntax/tokens.ts";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { DROP_ERRORS, withFilter, withParser, withStage } from "./query-edit.ts";
import { checkQuery, isLogQuery } from "./query-syntax.ts";

export interface SearchInput {
  readonly logql: string;
  /** What follows the LogQL; "" if the input is LogQL alone. */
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
const TERM =
  /(-?)(?:([a-z_][\w.]*)(?:(=~|!~|[!<>=]=|[=<>])| (=~|!~|[!<>=]=|[=<>]) ))?(?:"((?:[^"\\]|\\.)*)"|(\S+))/gi;
const OPPOSITES = ["=", "!=", "=~", "!~", ">", "<=", "<", ">="];
/** Each candidate boundary between LogQL and words costs a parse. */
const BOUNDARIES_MAX = 50;

/** `connect()` is a word to look for, `rate(` is LogQL. */
export function isPlainSearch(text: string): boolean {
  const call = /^[\s(]*(\w+)\s*(?:(?:by|without)\s*)?\(/.exec(text)?.[1] ?? "";
  return (
    !text.replace(/"[^"]*"/g, "").includes("{") &&
    !FUNCTIONS.has(call) &&
    !EXTENSION_FUNCTIONS.has(call)
  );
}

/** `previous` is the query that the box held before the user typed on. */
export function splitInput(input: string, previous = ""): SearchInput {
  const text = input.trim();
  if (STAGE_START.test(text)) return splitInput(`${ALL_STREAMS} ${text}`);
  if (isPlainSearch(text)) return { logql: ALL_STREAMS, words: text };
  // LogQL would take `status>=500` for more of a preceding label filter, and find nothing without a parser.
  const continues = previous.endsWith('"') && text.startsWith(`${previous} `);
  const blanks = checkQuery(text).problem
    ? Array.from(text.matchAll(/\s+|(?<=\})/g), ({ index }) => index)
    : [];
  const boundaries = [
    ...(continues ? [previous.length] : []),
    ...blanks.slice(-BOUNDARIES_MAX).reverse(),
  ];
  for (const at of isLogQuery(text) ? boundaries : []) {
    const logql = text.slice(0, at);
    const words = text.slice(at).trim();
    const looksLikeLogql = /^([,[#(!=<>]|(and|or)\b)|[|{}]|\s![=~>]\s*""/i.test(
      words.replace(STRINGS, '""'),
    );
    if (words !== "" && !looksLikeLogql && !checkQuery(logql).problem) return { logql, words };
  }
  return { logql: text, words: "" };
}

/** `isLabel` tells whether all selected streams have a label, so that the index can answer for it. */
export async function translateSearch(
  { logql, words }: SearchInput,
  isLabel: (name: string) => Promise<boolean>,
): Promise<string> {
  const groups = parseTerms(words);
  let query = logql;
  // Line filters first: they spare the parsers most lines.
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

/** All groups must match; the terms within a group are alternatives. */
function parseTerms(words: string): Term[][] {
  const groups: Term[][] = [];
  const matches = [...words.matchAll(TERM)];
  let joins = false;
  let negates = false;
  for (const [index, [text, minus, name, tight, spaced, quoted, bare]] of matches.entries()) {
    const hasNext = index < matches.length - 1;
    if (text === "*" || text === '""' || (text === "AND" && hasNext)) continue;
    if (text === "OR" && hasNext && groups.length > 0) joins = true;
    else if (text === "NOT" && hasNext) negates = true;
    else {
      const isNegated = negates !== (minus === "-");
      const written = (tight ?? spaced ?? "=").replace("==", "=");
      const value = quoted?.replace(/\\(["\\])/g, "$1") ?? bare!;
      // `List<String>` is no comparison.
      const isText = /[<>]/.test(written) && !/^-?\d[\w.µ]*$/.test(value);
      const term = {
        isNegated,
        name: isText ? undefined : name?.replaceAll(".", "_"),
        operator: isNegated ? OPPOSITES[OPPOSITES.indexOf(written) ^ 1]! : written,
        value: isText ? text.slice(minus!.length) : value,
      };
      if (joins) groups.at(-1)!.push(term);
      else groups.push([term]);
      joins = negates = false;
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

/** Lower-case text matches any case. Identifiers stay exact, which the skip index answers fastest. */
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
  // The flag holds for the alternatives after it.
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
  // A numeric filter lets lines with errors pass: those of the other parser, and values that are not numbers.
  return withStage(query, terms.some(isNumeric) ? `${DROP_ERRORS} ${stage} | __error__=""` : stage);
}
