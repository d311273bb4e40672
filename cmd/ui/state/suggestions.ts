/** Builds completion suggestions: LogQL keywords, and names and values from the logs. */

import { quote } from "../../../core/lib/go/quote.ts";
import { splitInput } from "../../../core/logql/search/input.ts";
import { fetchData, postJson } from "./api.ts";
import {
  type CompletionContext,
  getCompletionContext,
  getTermCompletionContext,
} from "./completion.ts";
import { summarizeFields } from "./loaded-fields.ts";
import { extractSelector } from "./query-edit.ts";
import { activeSearch, lineSample } from "./search.ts";
import { formatTerm } from "./search-terms.ts";
import { nowNs, resolveRange } from "./time-range.ts";
import { view } from "./view.ts";

export interface Suggestions extends CompletionContext {
  readonly items: readonly { readonly text: string; readonly kind: string }[];
}

const MAX_SUGGESTIONS = 50;
const CACHE_TTL_MS = 30_000;
/** Caches the last lookup, so that typing one word sends one request. */
let cachedLookup:
  | { key: string; expiresAtMs: number; found: Promise<readonly string[]> }
  | undefined;

export async function getSuggestions(text: string, caret: number): Promise<Suggestions> {
  const { logql, words } = splitInput(text);
  const isSearchTerm = words !== "" && caret > text.lastIndexOf(words);
  // Plain search terms and LogQL have different completion rules.
  const context = (isSearchTerm ? getTermCompletionContext : getCompletionContext)(text, caret);
  const { lookup } = context;
  const streamSelector = lookup?.kind === "fields" ? extractSelector(logql) : undefined;
  const formatValue = isSearchTerm ? formatTerm : quote;
  const key = JSON.stringify([lookup, streamSelector, view.value.tenant, view.value.range]);
  if (cachedLookup?.key !== key || cachedLookup.expiresAtMs < Date.now()) {
    // A partly typed query is often invalid, so errors are ignored.
    cachedLookup = {
      key,
      expiresAtMs: Date.now() + CACHE_TTL_MS,
      found: fetchCandidates(lookup, streamSelector).catch(() => []),
    };
  }
  const nameKind = lookup?.kind === "labels" ? "label" : "field";
  const kind = lookup?.name ? "value" : nameKind;
  const prefix = context.typedPrefix.toLowerCase();
  const matchIndex = (word: string) => word.toLowerCase().indexOf(prefix);
  const found = (await cachedLookup.found)
    .filter((word) => matchIndex(word) >= 0)
    .sort((a, b) => matchIndex(a) - matchIndex(b));
  const items = [
    ...context.words
      .filter((word) => matchIndex(word) === 0)
      .map((text) => ({ text, kind: "LogQL" })),
    ...found
      .slice(0, MAX_SUGGESTIONS)
      .map((word) => ({ text: lookup?.name ? formatValue(word) : word, kind })),
  ];
  return { ...context, items: items.filter((item) => item.text !== context.typedPrefix) };
}

/**
 * Returns label or field names or, if the lookup has a `name`, the values of that label or field.
 * Fields are taken from the loaded lines if those have the same stream selector, and from the
 * server otherwise.
 */
async function fetchCandidates(
  lookup: CompletionContext["lookup"],
  streamSelector: string | undefined,
): Promise<readonly string[]> {
  if (lookup === undefined) return [];
  const { kind: lookupKind, name, selector } = lookup;
  const bounds = resolveRange(view.value.range, nowNs());
  if (lookupKind === "labels" || streamSelector === undefined) {
    const path = name ? `label/${encodeURIComponent(name)}/values` : "labels";
    return (await fetchData<string[] | undefined>(path, { ...bounds, query: selector })) ?? [];
  }
  if (
    lineSample.value.length > 0 &&
    streamSelector === extractSelector(activeSearch.value?.query ?? "")
  ) {
    const fields = summarizeFields(lineSample.value);
    if (name === undefined) return fields.map((field) => field.name);
    return fields.find((field) => field.name === name)?.values.map(([value]) => value) ?? [];
  }
  const path = name ? `detected_field/${encodeURIComponent(name)}/values` : "detected_fields";
  const { values, fields = [] } = await postJson<{
    values?: string[];
    fields?: { label: string }[];
  }>(`loki/api/v1/${path}`, { ...bounds, query: streamSelector });
  return values ?? fields.map(({ label }) => label);
}
