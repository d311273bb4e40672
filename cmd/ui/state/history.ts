/** The queries that the user last ran in this browser, the newest first. */
import { computed } from "@preact/signals";
import { userEntries } from "./local-storage.ts";

const MAX_QUERIES = 50;
const stored = userEntries("history");

export const queryHistory = computed(() => stored.entries.value.getAll("q"));

export function addToHistory(query: string): void {
  stored.update((entries) => {
    const queries = [...new Set([query, ...entries.getAll("q")])].slice(0, MAX_QUERIES);
    entries.delete("q");
    for (const item of queries) entries.append("q", item);
  });
}

export function clearHistory(): void {
  stored.update((entries) => entries.delete("q"));
}
