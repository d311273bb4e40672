/** The searches saved in this browser, each as a URL fragment. */
import { computed } from "@preact/signals";
import { persistedString } from "./local-storage.ts";
import { extractSelector } from "./query-edit.ts";
import { isLogQuery } from "./query-syntax.ts";
import { formatFragment, parseFragment, type View } from "./url-fragment.ts";

/**
 * Maps search names to URL fragments. It is form-encoded because, unlike JSON, parsing that never
 * throws.
 */
const stored = persistedString("saved", "");

export const savedSearches = computed(() =>
  Array.from(new URLSearchParams(stored.value), ([name, hash]) => ({
    name,
    view: parseFragment(hash),
  })),
);

/** Saves a view under a name, or deletes the saved search if `view` is undefined. */
export function saveSearch(name: string, view: View | undefined): void {
  const all = new URLSearchParams(stored.value);
  if (view === undefined) all.delete(name);
  else all.set(name, formatFragment(view));
  all.sort();
  stored.value = String(all);
}

/** Returns the stages after the selector, which can be appended to any other query. */
export function extractFilters(query: string): string {
  const selector = extractSelector(query);
  return selector && isLogQuery(query) && query.startsWith(selector)
    ? query.slice(selector.length).trim()
    : "";
}
