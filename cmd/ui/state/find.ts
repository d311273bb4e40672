/** Finds text in the loaded lines, and determines what is highlighted in them. */

import { computed, signal } from "@preact/signals";
import { escapeRegex } from "../../../core/lib/text/escape-regex.ts";
import { lex } from "../../../core/logql/syntax/lexer.ts";
import { STRING, TOKEN_NAMES } from "../../../core/logql/syntax/tokens.ts";
import { notify } from "./notice.ts";
import { goToNext, rows } from "./rows.ts";
import { activeSearch } from "./search.ts";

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

/** Matches the find text, or else the query's line filters, as one capture group. */
export const highlightPattern = computed(() => {
  if (findText.value !== "") return new RegExp(`(${escapeRegex(findText.value)})`, "i");
  const { tokens } = lex(activeSearch.value?.query ?? "");
  let operator = "";
  let flags = "";
  const words = tokens.flatMap(({ kind, text }) => {
    if (kind !== STRING && TOKEN_NAMES[kind] !== "or") operator = TOKEN_NAMES[kind]!;
    if (kind !== STRING || text === "") return [];
    if (operator === "|=") return escapeRegex(text);
    // Highlight a regex filter only if it is a list of literals, such as `a|b`. Other patterns
    // could cause catastrophic backtracking in the browser.
    const literals = text.replace("(?i)", "");
    if (
      operator !== "|~" ||
      /[\\^$.*+?()[\]{}]|^\||\|\||\|$|^$/.test(literals.replace(/\\\W/g, "x"))
    )
      return [];
    if (literals !== text) flags = "i";
    return literals;
  });
  return words.length === 0 ? undefined : new RegExp(`(${words.join("|")})`, flags);
});
