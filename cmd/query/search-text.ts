/**
 * What people type when they search files: words as they stand, `connection refused`, or LogQL without a selector,
 * since files have no streams to choose from.
 */
import { ESCAPE_SEQUENCE } from "../../core/logfile/unwrap.ts";
import { ParseError } from "../../core/logql/syntax/errors.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import { logsOf, selectorsOf } from "../../core/logql/syntax/visit.ts";
import { compileRegex } from "../../core/regex/regex.ts";
import { type Flags, UsageError } from "../common/flags.ts";
import { literalPattern, patternsOf } from "../common/highlight.ts";
import { onUnwrappedText } from "./wrapped-query.ts";

/** What grep's letters say of the words. */
export interface TextSearch {
  /** The text is words even where it looks like a query. */
  readonly isFixed: boolean;
  readonly isRegex?: boolean;
  readonly ignoresCase: boolean;
  readonly wholeWords: boolean;
  /** Lines without the words are wanted. */
  readonly isInverted: boolean;
}

export function textSearchOf(flags: Flags): TextSearch {
  if (flags.on("fixed-strings") && flags.on("extended-regexp"))
    throw new UsageError("either -F or -E, not both");
  return {
    isRegex: flags.on("extended-regexp"),
    isFixed: flags.on("fixed-strings"),
    ignoresCase: flags.on("ignore-case"),
    wholeWords: flags.on("word-regexp"),
    isInverted: flags.on("invert-match"),
  };
}

/** A function of LogQL with something that it reads: a mistake in it is no text to look for. */
const CALL = /^\s*[a-z_]+\s*(?:(?:by|without)\s*\([^)]*\)\s*)?\(.*\{/s;
/** The same where the selector is missing or mistyped. */
const RANGE_CALL =
  /^[\s(]*(?:\w+\s*(?:(?:by|without)\s*\([^)]*\)\s*)?\([\s\d.,]*)*(?:\w+_over_time|rate|bytes_rate)\s*\(/;

/** `{}` means all there is; in the texts of a query it means itself. */
const EMPTY_SELECTOR = /"(?:\\.|[^"\\])*"|`[^`]*`|\{\s*\}/g;

function withSelector(text: string, selector: string): string {
  return text.replace(EMPTY_SELECTOR, (all) => (all.startsWith("{") ? selector : all));
}

/** Whether the text is words, and no query. */
export function isWords(
  text: string,
  { isFixed, isRegex }: Pick<TextSearch, "isFixed" | "isRegex">,
): boolean {
  if (isFixed || isRegex) return true;
  if (/^\s*(\(*\{|<\s*\w+\s*[=!]|\|[=~>]?|![=~>])/.test(text)) return false;
  if (CALL.test(text) || RANGE_CALL.test(text)) return false;
  if (!text.includes("{")) return true;
  try {
    // `500` and `1 + 1` are queries too, but read nothing.
    return selectorsOf(parseQuery(withSelector(text, '{a="b"}'))).length === 0;
  } catch {
    return true;
  }
}

/** Whether the text says nothing of streams: a server could not answer it. */
export function hasNoSelector(
  text: string,
  search: Pick<TextSearch, "isFixed" | "isRegex">,
): boolean {
  if (/^\s*[|!]/.test(text)) return true;
  return isWords(text, search) && (search.isFixed || search.isRegex === true || !isQuery(text));
}

/** Sums such as `1 + 1` name no streams, and a server answers them. */
function isQuery(text: string): boolean {
  // Spares a search for plain words the start of the parser.
  if (!/\d/.test(text)) return false;
  try {
    parseQuery(text);
    return true;
  } catch {
    return false;
  }
}

/** The query for all lines of files. What is wrong with it is told by the columns of what was typed. */
export function queryOfText(text: string, selector: string, search: TextSearch): string {
  if (isWords(text, search)) return `${selector} ${filterOf(text, search)}`;
  for (const [name, isOn] of Object.entries(search))
    if (isOn)
      throw new UsageError(
        `${LETTERS[name as keyof TextSearch]} goes with words, and this is a query`,
      );
  if (!/^\s*[|!]/.test(text)) return withSelector(text, selector);
  const whole = `${selector} ${text}`;
  try {
    parseQuery(whole);
  } catch (error) {
    if (!(error instanceof ParseError)) throw error;
    const added = whole.length - text.length;
    error.message = error.message.replace(
      /(line [01], col )(\d+)/,
      (_, front: string, column: string) => `${front}${Number(column) - added}`,
    );
    throw error;
  }
  return whole;
}

const LETTERS: Readonly<Record<keyof TextSearch, string>> = {
  isFixed: "-F",
  isRegex: "-E",
  ignoresCase: '-i (in LogQL: |~ "(?i)…")',
  wholeWords: '-w (in LogQL: |~ "\\\\bword\\\\b")',
  isInverted: '-v (in LogQL: != "…")',
};

function filterOf(text: string, search: TextSearch): string {
  const { ignoresCase, wholeWords, isInverted, isRegex } = search;
  if (!ignoresCase && !wholeWords && !isRegex)
    return `${isInverted ? "!=" : "|="} ${JSON.stringify(text)}`;
  return `${isInverted ? "!~" : "|~"} ${JSON.stringify(regexFor(text, search))}`;
}

function regexFor(text: string, { ignoresCase, wholeWords, isRegex }: TextSearch): string {
  const body = isRegex ? grepRegex(text) : literalPattern(text);
  return (ignoresCase ? "(?i)" : "") + (wholeWords ? `(?:^|\\W)${body}(?:\\W|$)` : body);
}

function grepRegex(text: string): string {
  // RE2 would take grep's word edges for literal brackets.
  const pattern = text.replace(/\\./gs, (pair) =>
    pair === "\\<" || pair === "\\>" ? "\\b" : pair,
  );
  try {
    compileRegex(pattern);
  } catch (error) {
    throw new UsageError(`-E: ${(error as Error).message}`);
  }
  // A Loki server turns some simple expressions into substring tests that match other lines. Any anchor prevents that.
  return `(?:${pattern})(?:|$)`;
}

/** Filters that also find the words where colour codes interrupt them. */
export function filtersThroughColours(text: string, search: TextSearch): string {
  const { ignoresCase, wholeWords, isInverted, isRegex } = search;
  if (isRegex)
    return /\\x1b|\\033/i.test(text) || text.includes("\x1b")
      ? filterOf(text, search)
      : onUnwrappedText(filterOf(text, search), [ESCAPE_SEQUENCE]);
  const body = [...text].map(literalPattern).join(`(?:${ESCAPE_SEQUENCE})*`);
  const words = wholeWords ? `(?:^|\\W|${ESCAPE_SEQUENCE})${body}(?:\\W|$)` : body;
  const exact = JSON.stringify(ignoresCase ? `(?i)${words}` : words);
  if (isInverted) return `!~ ${exact}`;
  // The first filter only spares most lines the second.
  return ignoresCase || text === ""
    ? `|~ ${exact}`
    : `|= ${JSON.stringify(text)} or "\\x1b" |~ ${exact}`;
}

/** For literal text that found nothing and was probably meant as something else. */
export function misreadWarning(text: string, search: TextSearch): string | undefined {
  if (search.isFixed || search.isRegex || !isWords(text, search)) return undefined;
  if (!/\.[*+?]|\||^\^|\$$|\\[\w.<(]|\[[^\]]*\w-\w|\[[A-Z][a-z]\]|[\])][*+?{]|\(\?|\*/.test(text))
    return undefined;
  return `${JSON.stringify(text)} was searched as literal text: add -E for a regular expression, or -F to confirm`;
}

/** What is marked in the lines that were found: the words alone, though whole words are looked for with their edges. */
export function patternsFor(text: string, query: string, search: TextSearch): string[] {
  if (!isWords(text, search)) return patternsIn(query);
  if (search.isInverted) return [];
  return [regexFor(text, { ...search, wholeWords: false })];
}

/** The same of a query; none where only the server can read it. */
export function patternsIn(query: string): string[] {
  try {
    return logsOf(parseQuery(query)).flatMap(patternsOf);
  } catch {
    return [];
  }
}
