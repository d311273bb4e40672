/**
 * Keeps the user's saved searches in the browser's localStorage. A saved search can be opened as it
 * is, or just its filters can be applied to the current search.
 */

import { computed } from "@preact/signals";
import { type SearchInput, splitInput } from "../../../core/logql/search/input.ts";
import { userEntries } from "./local-storage.ts";
import { extractSelector, withStage } from "./query-edit.ts";
import { addTerms, removeTerms } from "./search-terms.ts";
import { formatFragment, parseFragment, type View } from "./url-fragment.ts";

/** Maps search names to URL fragments. */
const stored = userEntries("saved");

export const savedSearches = computed(() =>
  Array.from(stored.entries.value, ([name, hash]) => ({ name, view: parseFragment(hash) })),
);

/** Returns false, and saves nothing, if another search has the name and `replace` is not set. */
export function saveSearch(name: string, view: View, { replace = false } = {}): boolean {
  const fragment = formatFragment(view);
  let isSaved = false;
  stored.update((entries) => {
    isSaved = replace || (entries.get(name) ?? fragment) === fragment;
    if (isSaved) entries.set(name, fragment);
    entries.sort();
  });
  return isSaved;
}

export function removeSavedSearch(name: string): void {
  stored.update((entries) => entries.delete(name));
}

/** The parts of a saved search that can be added to any other search. */
interface Filters {
  readonly stages: string;
  readonly terms: string;
}

/**
 * Returns what follows a search's stream selector. A metric query or a bare selector has no
 * filters.
 */
export function extractFilters(text: string): Filters | undefined {
  const { logql, words } = splitInput(text);
  const selector = extractSelector(logql);
  if (selector === undefined || !logql.startsWith(selector)) return undefined;
  const stages = logql.slice(selector.length).trim();
  return stages || words ? { stages, terms: words } : undefined;
}

export function hasFilters({ logql, words }: SearchInput, { stages, terms }: Filters): boolean {
  return logql.includes(stages) && (terms === "" || removeTerms(words, terms) !== words);
}

/** Adds the filters if the search lacks them, and removes them otherwise. */
export function toggleFilters(input: SearchInput, filters: Filters): SearchInput {
  const { stages, terms } = filters;
  const logql = stages ? input.logql.replace(` ${stages}`, "") : input.logql;
  const words = removeTerms(input.words, terms);
  if (hasFilters(input, filters)) return { logql, words };
  return { logql: withStage(logql, stages), words: addTerms(words, terms) };
}
