/** Finds a text in the loaded lines, and says what is highlighted in them. */

import { computed, signal } from "@preact/signals";
import { lex } from "../../../core/logql/syntax/lexer.ts";
import { STRING, TOKEN_NAMES } from "../../../core/logql/syntax/tokens.ts";
import { say } from "./notice.ts";
import { escapeRegex } from "./query-edit.ts";
import { goToNext, rows } from "./rows.ts";
import { searched } from "./search.ts";

export const sought = signal("");
const pattern = computed(() => new RegExp(escapeRegex(sought.value), "i"));

export const foundCount = computed(() => {
  const { value: wanted } = pattern;
  return rows.value.reduce((count, { text }) => count + Number(wanted.test(text)), 0);
});

export async function findNext(step: 1 | -1): Promise<void> {
  if (sought.value === "") return;
  const { value: wanted } = pattern;
  if (!(await goToNext(({ text }) => wanted.test(text), step)))
    say("no other match among the loaded lines");
}

/** What is sought, or else what the query's line filters ask for; as one group. */
export const highlighted = computed(() => {
  if (sought.value !== "") return new RegExp(`(${escapeRegex(sought.value)})`, "i");
  const { tokens } = lex(searched.value?.query ?? "");
  let operator = "";
  let flags = "";
  const words = tokens.flatMap(({ kind, text }) => {
    if (kind !== STRING && TOKEN_NAMES[kind] !== "or") operator = TOKEN_NAMES[kind]!;
    if (kind !== STRING || text === "") return [];
    if (operator === "|=") return escapeRegex(text);
    // Only alternatives of literals: any other expression could make the browser backtrack for ever.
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
