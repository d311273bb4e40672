/** The queries last run in this browser, the newest first. */
import { computed } from "@preact/signals";
import { persistedString } from "./local-storage.ts";

const MAX_QUERIES = 50;
const stored = persistedString("history", "");

export const queryHistory = computed(() => new URLSearchParams(stored.value).getAll("q"));

export function addToHistory(query: string): void {
  const queries = [...new Set([query, ...queryHistory.value])].slice(0, MAX_QUERIES);
  stored.value = String(new URLSearchParams(queries.map((item) => ["q", item])));
}

export function clearHistory(): void {
  stored.value = "";
}
