/**
 * Lets `lokits query` be used like grep. It tells plain text, such as `connection refused`, from
 * LogQL, and converts the text and grep's flags (-i, -w, -v, -F, -E) to a LogQL line filter. It
 * also completes LogQL that lacks a selector, such as `| json`.
 */

import { COLOUR_STARTS, ESCAPE_SEQUENCE } from "../../core/lib/log-format/unwrap.ts";
import { compileRegex } from "../../core/lib/regex/regex.ts";
import { escapeRegex } from "../../core/lib/text/escape-regex.ts";
import { NON_WORD } from "../../core/lib/text/word-characters.ts";
import { ParseError } from "../../core/logql/syntax/errors.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import { collectLogExprs, collectSelectors } from "../../core/logql/syntax/visit.ts";
import { UsageError } from "../terminal/flags.ts";
import { getHighlightPatterns } from "../terminal/highlight.ts";
import { buildStagesOnStrippedLine } from "./files/wrapped-query.ts";

/** The grep-style flags of a text search. */
export interface GrepOptions {
  /** The text is literal even if it looks like LogQL. */
  readonly isFixed: boolean;
  readonly isRegex?: boolean;
  readonly ignoresCase: boolean;
  readonly wholeWords: boolean;
  /** Selects lines that do not match. */
  readonly isInverted: boolean;
}

export const NO_GREP_OPTIONS: GrepOptions = {
  isFixed: false,
  ignoresCase: false,
  wholeWords: false,
  isInverted: false,
};

/**
 * Matches a LogQL function call with a selector. A mistake in it is a syntax error, not text to
 * search for.
 */
const CALL_WITH_SELECTOR = /^\s*[a-z_]+\s*(?:(?:by|without)\s*\([^)]*\)\s*)?\(.*\{/s;
/**
 * Matches the start of a selector (`{`, `({` or `<app=`) or of a pipeline stage (such as `|`, `|=`
 * or `!~`).
 */
const LEADING_SELECTOR_OR_STAGE = /^\s*(\(*\{|<\s*\w+\s*[=!]|\|[=~>]?|![=~>])/;
/** Matches a range function whose selector is missing or mistyped. */
const RANGE_CALL =
  /^[\s(]*(?:\w+\s*(?:(?:by|without)\s*\([^)]*\)\s*)?\([\s\d.,]*)*(?:\w+_over_time|rate|bytes_rate)\s*\(/;

/**
 * Matches `{}`, which selects everything. Strings are matched too, so that braces inside them are
 * skipped.
 */
const EMPTY_SELECTOR = /"(?:\\.|[^"\\])*"|`[^`]*`|\{\s*\}/g;

function replaceEmptySelectors(text: string, selector: string): string {
  return text.replace(EMPTY_SELECTOR, (all) => (all.startsWith("{") ? selector : all));
}

/** Whether the input is text to search for rather than LogQL. */
export function isPlainSearch(
  text: string,
  { isFixed, isRegex }: Pick<GrepOptions, "isFixed" | "isRegex">,
): boolean {
  if (isFixed || isRegex) return true;
  if (LEADING_SELECTOR_OR_STAGE.test(text)) return false;
  if (CALL_WITH_SELECTOR.test(text) || RANGE_CALL.test(text)) return false;
  if (!text.includes("{")) return true;
  try {
    // Input that parses as LogQL but has no selector reads no logs, so it is treated as search
    // text.
    return collectSelectors(parseQuery(replaceEmptySelectors(text, '{a="b"}'))).length === 0;
  } catch {
    return true;
  }
}

/** Whether the input lacks the selector that a server would need. */
export function hasNoSelector(
  text: string,
  search: Pick<GrepOptions, "isFixed" | "isRegex">,
): boolean {
  // A leading `|` or `!` begins a pipeline.
  if (/^\s*[|!]/.test(text)) return true;
  return (
    isPlainSearch(text, search) && (search.isFixed || search.isRegex === true || !isQuery(text))
  );
}

/**
 * Matches input such as `app="shop"`. The user probably forgot the braces, so it should cause a
 * syntax error instead of a text search.
 */
const BARE_MATCHER = /^\s*\w+\s*(=~?|![=~])\s*["`]/;

/** Whether input for a server or bucket is text or a pipeline that applies to all streams. */
export function searchesAllStreams(text: string, search: GrepOptions): boolean {
  if (text.trim() === "" || !hasNoSelector(text, search)) return false;
  return !BARE_MATCHER.test(text) || Object.values(search).some(Boolean);
}

/** An expression such as `1 + 1` has no selector but is a valid query. */
function isQuery(text: string): boolean {
  // A query without a selector must contain a digit. Checking that first avoids initializing the
  // parser for most text searches.
  if (!/\d/.test(text)) return false;
  try {
    parseQuery(text);
    return true;
  } catch {
    return false;
  }
}

/** Builds the complete LogQL query. Parse errors report columns relative to the typed text. */
export function searchToLogql(text: string, selector: string, search: GrepOptions): string {
  if (isPlainSearch(text, search)) return `${selector} ${buildLineFilter(text, search)}`;
  for (const [name, isOn] of Object.entries(search))
    if (isOn)
      throw new UsageError(
        `${FLAG_HINTS[name as keyof GrepOptions]} applies only to a text search, not to a LogQL query`,
      );
  if (!/^\s*[|!]/.test(text)) return replaceEmptySelectors(text, selector);
  const fullQuery = `${selector} ${text}`;
  try {
    parseQuery(fullQuery);
  } catch (error) {
    if (!(error instanceof ParseError)) throw error;
    const prefixLength = fullQuery.length - text.length;
    error.message = error.message.replace(
      /(line [01], col )(\d+)/,
      (_, prefix: string, column: string) => `${prefix}${Number(column) - prefixLength}`,
    );
    throw error;
  }
  return fullQuery;
}

const FLAG_HINTS: Readonly<Record<keyof GrepOptions, string>> = {
  isFixed: "-F",
  isRegex: "-E",
  ignoresCase: '-i (in LogQL: |~ "(?i)…")',
  wholeWords: '-w (in LogQL: |~ "\\\\bword\\\\b")',
  isInverted: '-v (in LogQL: != "…")',
};

function buildLineFilter(text: string, search: GrepOptions): string {
  const { ignoresCase, wholeWords, isInverted, isRegex } = search;
  if (!ignoresCase && !wholeWords && !isRegex)
    return `${isInverted ? "!=" : "|="} ${JSON.stringify(text)}`;
  return `${isInverted ? "!~" : "|~"} ${JSON.stringify(buildRegex(text, search))}`;
}

function buildRegex(text: string, { ignoresCase, wholeWords, isRegex }: GrepOptions): string {
  const body = isRegex ? grepRegex(text) : escapeRegex(text);
  return (
    (ignoresCase ? "(?i)" : "") + (wholeWords ? `(?:^|${NON_WORD})${body}(?:${NON_WORD}|$)` : body)
  );
}

function grepRegex(text: string): string {
  // Translate grep's word boundaries `\<` and `\>`, which RE2 would read as literal angle brackets.
  const pattern = text.replace(/\\./gs, (pair) =>
    pair === "\\<" || pair === "\\>" ? "\\b" : pair,
  );
  try {
    compileRegex(pattern);
  } catch (error) {
    throw new UsageError(`-E: ${(error as Error).message}`);
  }
  // Append a no-op anchor. Without one, Loki simplifies some regular expressions into substring
  // tests that match different lines.
  return `(?:${pattern})(?:|$)`;
}

/**
 * Builds LogQL line filters that match the search text even if ANSI colour codes appear in the
 * middle of it.
 */
export function buildColourAwareFilters(text: string, search: GrepOptions): string {
  const { ignoresCase, wholeWords, isInverted, isRegex } = search;
  // The first filter is a cheap prefilter for the second.
  const candidates = [buildRegex(text, search), ...COLOUR_STARTS.map(escapeRegex)].join("|");
  const prefilter = isInverted ? "" : `|~ ${JSON.stringify(candidates)} `;
  if (isRegex) {
    const filter = buildLineFilter(text, search);
    // A pattern that names the escape character must see the colour codes. Any other pattern runs
    // on the line without them.
    const searchesForColours = /\\x1b|\\033|\\\^\\\[/i.test(text) || text.includes("\x1b");
    return searchesForColours
      ? filter
      : prefilter + buildStagesOnStrippedLine(filter, [ESCAPE_SEQUENCE]);
  }
  // Allow colour codes between any two characters of the text.
  const body = [...text].map(escapeRegex).join(`(?:${ESCAPE_SEQUENCE})*`);
  const words = wholeWords ? `(?:^|${NON_WORD}|${ESCAPE_SEQUENCE})${body}(?:${NON_WORD}|$)` : body;
  const exact = JSON.stringify(ignoresCase ? `(?i)${words}` : words);
  if (isInverted) return `!~ ${exact}`;
  if (ignoresCase || text === "") return `|~ ${exact}`;
  const literals = [text, ...COLOUR_STARTS].map((literal) => JSON.stringify(literal));
  return `|= ${literals.join(" or ")} |~ ${exact}`;
}

const REGEX_SIGNS = [
  /\.[*+?]/, // a.*b
  /\|/, // a|b
  /^\^|\$$/, // ^a, a$
  /\\[\w.<(]/, // \d
  /\[[^\]]*\w-\w/, // [0-9]
  /\[[A-Z][a-z]\]/, // [Ee]rror
  /[\])][*+?{]/, // (ab)+
  /\(\?/, // (?i)
  /(?<!\*)\*(?!\*)/, // a*, but not ***
];

/** Returns a warning if the text is searched literally but looks like a regular expression. */
export function getLooksLikeRegexWarning(text: string, search: GrepOptions): string | undefined {
  if (search.isFixed || search.isRegex || !isPlainSearch(text, search)) return undefined;
  if (!REGEX_SIGNS.some((sign) => sign.test(text))) return undefined;
  return `${JSON.stringify(text)} was searched as literal text: add -E for a regular expression, or -F to confirm`;
}

/** Matches `OR`, `AND`, a comparison with a number, or a level. */
const SEARCH_SYNTAX =
  /\s(?:OR|AND)\s|\w ?[<>]=? ?\d|(?:^|[\s(])level[!<>]?=|^-?(?:level|status):\w+$/;

/** Returns a warning if the text is searched literally but looks like the search syntax. */
export function getLooksLikeSearchWarning(text: string, search: GrepOptions): string | undefined {
  if (search.isFixed || search.isRegex || !SEARCH_SYNTAX.test(text)) return undefined;
  if (!isPlainSearch(text, search) || isQuery(text)) return undefined;
  return `${JSON.stringify(text)} is searched as literal text: add -s for the search syntax, or -F to confirm`;
}

/** Returns the patterns to highlight, without the word boundaries that -w adds. */
export function getSearchHighlights(text: string, query: string, search: GrepOptions): string[] {
  if (!isPlainSearch(text, search)) return getQueryHighlights(query);
  if (search.isInverted) return [];
  return [buildRegex(text, { ...search, wholeWords: false })];
}

/** Returns the highlight patterns of a LogQL query, or none if it cannot be parsed locally. */
export function getQueryHighlights(query: string): string[] {
  try {
    return collectLogExprs(parseQuery(query)).flatMap(getHighlightPatterns);
  } catch {
    return [];
  }
}
