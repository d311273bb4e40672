/**
 * Finds out whether a search hides lines that the user probably wanted. Pasted text may contain
 * operators, and other tools give the same characters another meaning. The search keeps its meaning;
 * each other reading is tried on the logs, and reported only if it finds a line that was left out.
 */
import { BadRequest } from "../../model/errors.ts";
import { LEVEL_NAMES } from "../../model/levels.ts";
import { listTerms, parseSearch, printSearch, quotePhrase, type Search } from "./parse.ts";

export interface Reading {
  /** The search that has the other meaning. */
  readonly words: string;
  /** Why the search as typed does not mean that. */
  readonly reason: string;
  /** True if the search as typed has a clear intent, so that this reading must not fail a check. */
  readonly isUnlikely?: boolean;
}

/**
 * Returns the first other reading that finds more lines. `hasLines` runs a search.
 * Set `skipsUnlikely` if the search found plenty, and another scan would be costly.
 */
export async function findWiderReading(
  words: string,
  hasLines: (words: string) => Promise<boolean>,
  { skipsUnlikely = false } = {},
): Promise<Reading | undefined> {
  for (const reading of listReadings(words)) {
    if (skipsUnlikely && reading.isUnlikely) continue;
    try {
      // The spaces keep a word with an open parenthesis from taking the closing one.
      if (await hasLines(`( ${reading.words} ) -( ${words} )`)) return reading;
    } catch (error) {
      // The other reading need not be a valid search.
      if (!(error instanceof BadRequest)) throw error;
    }
  }
  return undefined;
}

export function describeReading({ reason, words }: Reading): string {
  return `${reason}. This search finds lines that yours leaves out: ${words}`;
}

/** Lists what else a valid search may have been meant as, the most likely first. */
function listReadings(words: string): Reading[] {
  const search = parseSearch(words);
  const readings = [
    asOtherSyntax(words),
    asSqlPrecedence(search),
    asNumbersWithCommas(search),
    asLiteralText(words, search),
  ];
  return readings.filter((reading) => reading !== undefined);
}

/** Returns a warning if `AND` is written beside `OR`, whatever the logs contain. */
export function getPrecedenceWarning(words: string): string | undefined {
  const search = parseSearch(words);
  const reading = asSqlPrecedence(search);
  return reading && `${reading.reason}, so the search means ${printSearch(search)}`;
}

/** Spreadsheets write `2,5` or `1,234.5`. A comparison drops such a value, because it is no number. */
function asNumbersWithCommas(search: Search): Reading | undefined {
  const rewrite = (part: Search): Search => {
    if ("operands" in part) return { ...part, operands: part.operands.map(rewrite) };
    const comparesNumber =
      part.kind === "comparison" &&
      /^[<>]/.test(part.operator) &&
      !Number.isNaN(Number(part.value));
    return comparesNumber ? { ...part, typed: `${part.name}=~"-?[0-9.]+,[0-9.,]+"` } : part;
  };
  const words = printSearch(rewrite(search));
  if (words === printSearch(search)) return undefined;
  return { words, reason: "a number cannot have a comma, as in 2,5 or 1,234.5", isUnlikely: true };
}

function asLiteralText(words: string, search: Search): Reading | undefined {
  const inner = /^"(.*".*)"$/s.exec(words)?.[1];
  const terms = listTerms(search);
  if (inner !== undefined && terms.some(({ isQuoted, value }) => !isQuoted && value.includes('"')))
    return { words: quotePhrase(inner), reason: "a quote inside a phrase needs a backslash" };
  const required = search.kind === "and" ? search.operands : [search];
  if (required.every(findsItsOwnText)) return undefined;
  return {
    words: quotePhrase(words),
    reason: "parts of the text were read as operators",
    isUnlikely:
      terms.length === 1 ||
      terms.every(({ kind, typed }) => kind === "comparison" && !typed.includes(" ")),
  };
}

/** Whether a line that contains the search, as it was typed, is certain to match it. */
function findsItsOwnText(search: Search): boolean {
  if (search.kind === "text") return search.isQuoted || !search.value.includes("*");
  if (search.kind === "comparison")
    return search.sign.startsWith(":") && !search.typed.includes("*");
  if (search.kind === "not") return false;
  return search.operands[search.kind === "or" ? "some" : "every"](findsItsOwnText);
}

function asSqlPrecedence(search: Search): Reading | undefined {
  const words = printSearch(regroup(search));
  if (words === printSearch(search)) return undefined;
  return { words, reason: "OR binds more tightly than AND, unlike in SQL and Kibana" };
}

/** Turns `a AND b OR c` into `(a b) OR c`. */
function regroup(search: Search): Search {
  if (search.kind === "not") return { kind: "not", operand: regroup(search.operand) };
  if (!("operands" in search)) return search;
  const operands = search.operands.map(regroup);
  if (search.kind === "or" || !search.isExplicit) return { ...search, operands };
  const groups: Search[][] = [[]];
  for (const operand of operands) {
    const isBare = operand.kind === "or" && !operand.isExplicit;
    const [first, ...rest] = isBare ? operand.operands : [operand];
    groups.at(-1)!.push(first!);
    groups.push(...rest.map((alternative) => [alternative]));
  }
  const alternatives = groups.map(
    (group): Search => (group.length === 1 ? group[0]! : { kind: "and", operands: group }),
  );
  return groups.length === 1
    ? alternatives[0]!
    : { kind: "or", operands: alternatives, isExplicit: true };
}

/** A piece of another tool's syntax, and its equivalent. The pattern must match whole terms. */
interface Habit {
  readonly pattern: RegExp;
  readonly rewrite: (...groups: string[]) => string;
  readonly reason: string;
}

const HABITS: readonly Habit[] = [
  {
    // `not` is usually prose, as in `not found`, unless a comparison or another operator is beside it.
    pattern: /((?<=\S )(?:or|and)(?: not)?|not(?= (?:\(|[\w.@]+[:=<>]\S)))(?= \S)/,
    rewrite: (operator) => operator.toUpperCase(),
    reason: "OR, AND and NOT are operators only in capitals",
  },
  {
    pattern: /([\w.@]+):([[{])(\S+) TO (\S+?)([\]}])/,
    rewrite: (name, open, low, high, close) => {
      const bounds = [
        `${name}>${open === "[" ? "=" : ""}${low}`,
        `${name}<${close === "]" ? "=" : ""}${high}`,
      ];
      return `(${bounds.filter((bound) => !bound.endsWith("*")).join(" ")})`;
    },
    reason: "a range is written as two comparisons",
  },
  {
    pattern: /_exists_:([\w.@-]+)/,
    rewrite: (name) => `${name}=*`,
    reason: "name=* tests for a field",
  },
  {
    pattern: /([\w.@]+) ?: ("[^"]*"|[\w./*-]+)/,
    rewrite: (name, value) => `${name}:${value}`,
    reason: "name:value is written without spaces",
  },
  {
    pattern: new RegExp(`status:(${[...LEVEL_NAMES.keys()].join("|")})`),
    rewrite: (level) => `level=${level}`,
    reason: "the severity of a line is named level",
  },
  {
    pattern: /(msg|message|log|body|err|error):(?:"([^"\\^]+)"|([\p{L}\d_./-]+))/u,
    rewrite: (name, phrase, word) =>
      `${name}=~"(?is).*${(phrase ?? word).replace(/[.*+?$|(){}[]/g, "[$&]")}.*"`,
    reason: "name:value compares the whole value",
  },
  {
    pattern: /([\w.@]+)\.keyword:("[^"]*"|[^\s()]+)/,
    rewrite: (name, value) => `${name}:${value}`,
    reason: "a field is named without .keyword",
  },
  {
    pattern: /([1-5](?:xx|XX))/,
    rewrite: (statuses) => `status=${statuses}`,
    reason: "a class of statuses needs the name of its field",
  },
  {
    pattern: /([\w.@]+[:=](?!~)|(?![\w.@]+[=!]~))([^\s|()"]+(?:\|[^\s|()"]+)+)/,
    rewrite: (name, values) => `(${name}${values.split(/\\?\|/).join(` OR ${name}`)})`,
    reason: "alternatives are joined with OR, not |",
  },
  {
    pattern: /([\w.@]+[:=])(\w+(?:,\w+)+)/,
    rewrite: (name, values) => `(${name}${values.split(",").join(` OR ${name}`)})`,
    reason: "alternatives are joined with OR, not commas",
  },
  {
    pattern: /([!+])(\p{L}[^\s)]*)/u,
    rewrite: (sign, term) => (sign === "!" ? `-${term}` : term),
    reason: "a term is excluded with -, and required without a sign",
  },
  {
    pattern: /(?![\w.@]+[=!]~)((?:\(\?i\))?[^\s()"]+)/,
    rewrite: withoutRegexSyntax,
    reason: "a search is not a regular expression",
  },
];

const REGEX_SYNTAX = /^\(\?i\)|^\^|\$$|\.[*+]|\\[dsw][*+{][\d,}]*|\\b|\[\w+(?:-\w+)+\][*+]?/;

/** Returns the literal parts of a word such as `conn.*refused`. */
function withoutRegexSyntax(word: string): string {
  const parts = word.split(REGEX_SYNTAX);
  const literals = parts.filter(Boolean).join(" ");
  if (parts.length === 1 || literals === "" || word.startsWith("-")) return word;
  return literals.includes(" ") ? `(${literals})` : literals;
}

function asOtherSyntax(typed: string): Reading | undefined {
  let words = typed;
  const reasons: string[] = [];
  for (const { pattern, rewrite, reason } of HABITS) {
    // The first alternative skips phrases.
    const terms = String.raw`("(?:[^"\\]|\\.)*"|(?<!\w)'[^']*'|\u201c[^\u201d]*\u201d)|(?<=(?:^|[\s(])-?)(?:${pattern.source})(?=[\s)]|$)`;
    const rewritten = words.replace(
      new RegExp(terms, "gu"),
      (_, phrase: string | undefined, ...groups: string[]) => phrase ?? rewrite(...groups),
    );
    if (rewritten !== words) reasons.push(reason);
    words = rewritten;
  }
  if (reasons.length === 0) return undefined;
  return { words, reason: reasons.join("; ") };
}
