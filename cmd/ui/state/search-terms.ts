/**
 * Edits the plain search terms in the search box, such as `timeout level=error`, when the user
 * clicks a filter. The box holds optional LogQL followed by these terms; query-edit.ts edits the
 * LogQL part. Level filters are written as terms, because their LogQL would be long.
 */
import { type SearchInput, splitInput } from "../../../core/logql/search/input.ts";
import { parseSearch, quotePhrase } from "../../../core/logql/search/parse.ts";
import { ALL_STREAMS } from "../../../core/model/matcher.ts";
import { type Level, SHOWN_LEVELS } from "../text/level.ts";

/**
 * What may stand between LogQL and search terms. A newline ends a comment. The empty line filter
 * keeps a term such as `status>=500` from being read as part of the preceding stage.
 */
const SEPARATORS = [" ", "\n", ' |= "" '];

/**
 * Combines LogQL and search terms into the text of the search box. Returns undefined if
 * `splitInput` could not separate them again.
 */
export function joinInput({ logql, words }: SearchInput): string | undefined {
  const prefix = logql.startsWith(ALL_STREAMS) ? logql.slice(ALL_STREAMS.length) : logql;
  const candidates = SEPARATORS.map((separator) => (prefix + separator + words).trim());
  return candidates.find((text) => splitInput(text).words === words);
}

/** Returns the syntax error of search terms, or "" if they are valid. */
export function findTermsError(words: string): string {
  try {
    parseSearch(words);
    return "";
  } catch (error) {
    return (error as Error).message;
  }
}

export function addTerms(words: string, terms: string): string {
  return `${words} ${terms}`.trim();
}

/**
 * Removes `terms` from the search `words`, provided that the search requires them of every line.
 * The same text inside a phrase, or as an operand of `OR` or `NOT`, is left alone.
 */
export function removeTerms(words: string, terms: string): string {
  const remaining = ` ${words} `.replace(` ${terms} `, " ").trim();
  if (remaining === words || findTermsError(words) || findTermsError(remaining)) return words;
  // The terms were required only if appending them again gives an equivalent search.
  return normalize(addTerms(remaining, terms)) === normalize(words) ? remaining : words;
}

/** Returns equal text for searches that differ only in the order of their required terms. */
function normalize(words: string): string {
  const search = parseSearch(words);
  const required = search.kind === "and" ? search.operands : [search];
  return required
    .map((operand) => JSON.stringify(operand))
    .sort()
    .join();
}

/** Returns the levels that the level filter lets through, or all levels if there is no filter. */
export function selectedLevels(words: string): readonly Level[] {
  // Each bit of the mask selects one level, so this tries every proper subset.
  for (let mask = 0; mask < 2 ** SHOWN_LEVELS.length - 1; mask++) {
    const levels = SHOWN_LEVELS.filter((_, bit) => mask & (1 << bit));
    if (removeTerms(words, formatLevelFilter(levels)) !== words) return levels;
  }
  return SHOWN_LEVELS;
}

/** Replaces the level filter. Passing all levels removes it. */
export function withLevels(words: string, levels: readonly Level[]): string {
  const unfiltered = removeTerms(words, formatLevelFilter(selectedLevels(words)));
  return addTerms(unfiltered, formatLevelFilter(levels));
}

function formatLevelFilter(levels: readonly Level[]): string {
  if (levels.length === 0) return "-level=unknown -level>=trace";
  // Lines without a level can only be selected by excluding the other levels.
  const isExclusion = levels.includes("none");
  // An exclusion names the unselected levels, and an inclusion names the selected ones.
  const named = SHOWN_LEVELS.filter((level) => levels.includes(level) !== isExclusion);
  if (named.length === 0) return "";
  const alternatives = named.map((level) => `level=${level}`).join(" OR ");
  return (isExclusion ? "-" : "") + (named.length > 1 ? `(${alternatives})` : alternatives);
}

/** Formats the term for a value that is not part of a longer one. */
export function formatWholeValue(value: string): string {
  return `*=${/^\w[\w.-]*$/.test(value) ? value : quotePhrase(value)}`;
}

/**
 * Formats text as a term that matches it literally. An ID stays unquoted, to match metadata too.
 */
export function formatTerm(text: string): string {
  // A plain word is not an operator or `name:value`, and has only characters that need no quotes.
  const isPlainWord = /^(?!(AND|OR|NOT)$|[a-zA-Z_][\w.-]*:(?!\/\/))[\w/][\w/.:-]*$/.test(text);
  return isPlainWord ? text : quotePhrase(text);
}
