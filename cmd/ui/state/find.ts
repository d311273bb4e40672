/**
 * Implements the "Find in loaded lines" box, which searches the lines in the browser without asking
 * the server. It also decides which text is highlighted in those lines.
 */

import { computed, signal } from "@preact/signals";
import { escapeRegex } from "../../../core/lib/text/escape-regex.ts";
import { listTerms, parseSearch } from "../../../core/logql/search/parse.ts";
import { lex } from "../../../core/logql/syntax/lexer.ts";
import { STRING, TOKEN_NAMES } from "../../../core/logql/syntax/tokens.ts";
import { searchInput } from "./actions.ts";
import { notify } from "./notice.ts";
import { goToNext, rows } from "./rows.ts";
import { findTermsError } from "./search-terms.ts";
import { screen } from "./view.ts";

const METACHARACTER_OR_EMPTY_ALTERNATIVE = /[\\^$.*+?()[\]{}]|^\||\|\||\|$|^$/;

export const findText = signal("");
const pattern = computed(() => new RegExp(escapeRegex(findText.value), "i"));

export const matchCount = computed(() => {
  const { value: regex } = pattern;
  return rows.value.reduce((count, { text }) => count + Number(regex.test(text)), 0);
});

export async function findNext(step: 1 | -1): Promise<void> {
  if (findText.value === "") return;
  const { value: regex } = pattern;
  if (!(await goToNext(({ text }) => regex.test(text), step)))
    notify("no other match among the loaded lines");
}

/**
 * The regex for the text to highlight, as one capture group. It matches the text in the find box
 * or, if that is empty, the search's words and line filters.
 */
export const highlightPattern = computed(() => {
  // Other screens show the lines of other queries, such as the preview of a delete.
  if (screen.value !== "search") return undefined;
  if (findText.value !== "") return new RegExp(`(${escapeRegex(findText.value)})`, "i");
  const { tokens } = lex(searchInput.value.logql);
  const searchWords = listSearchWords(searchInput.value.words);
  // The operator that applies to the next string. It carries over `or`, as in `|= "a" or "b"`.
  let operator = "";
  // A lowercase search word matches any case.
  let flags = searchWords.some((word) => word === word.toLowerCase()) ? "i" : "";
  const words = tokens.flatMap(({ kind, text }) => {
    if (kind !== STRING && TOKEN_NAMES[kind] !== "or") operator = TOKEN_NAMES[kind]!;
    if (kind !== STRING || text === "") return [];
    if (operator === "|=") return escapeRegex(text);
    // Highlight a regex filter only if it is a list of literals, such as `a|b`. Other patterns
    // could cause catastrophic backtracking in the browser.
    const literals = text.replace("(?i)", "");
    if (operator !== "|~" || !isLiteralList(literals)) return [];
    if (literals !== text) flags = "i";
    return literals;
  });
  words.push(...searchWords.map(escapeRegex));
  return words.length === 0 ? undefined : new RegExp(`(${words.join("|")})`, flags);
});

/** Returns the phrases of a search, and the literal parts of its words. */
function listSearchWords(words: string): string[] {
  if (findTermsError(words)) return [];
  return listTerms(parseSearch(words))
    .flatMap((term) => {
      if (term.kind === "text") return term;
      // `db:5432` also matches as text.
      return term.sign === ":" ? { ...term, kind: "text" as const, value: term.typed } : [];
    })
    .flatMap(({ value, isQuoted }) => (isQuoted ? value : value.split("*")))
    .filter((word) => word !== "");
}

function isLiteralList(regex: string): boolean {
  // Escaped punctuation is literal, so replace it with an ordinary letter.
  const withoutEscapes = regex.replace(/\\\W/g, "x");
  return !METACHARACTER_OR_EMPTY_ALTERNATIVE.test(withoutEscapes);
}
