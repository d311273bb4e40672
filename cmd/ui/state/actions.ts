/** The search actions that buttons and keyboard shortcuts trigger. */

import { signal } from "@preact/signals";
import { errorMessage } from "./api.ts";
import { estimateCost, highCost } from "./cost.ts";
import { closeDialog, openDialog } from "./dialog.ts";
import { addToHistory } from "./history.ts";
import { fetchLabelNames } from "./label-names.ts";
import type { Field } from "./line-fields.ts";
import { notify } from "./notice.ts";
import { splitInput, translateSearch } from "./plain-search.ts";
import { extractSelector, withFilter, withStage } from "./query-edit.ts";
import { isLogQuery } from "./query-syntax.ts";
import { failSearch, isLive, phase, resetSearch, resolveQuery, search } from "./search.ts";
import { hasMultipleTenants, isWithinBudget } from "./session.ts";
import {
  type Bounds,
  LAST_HOUR,
  nowNs,
  resolveRange,
  type TimeRange,
  toTimeRange,
} from "./time-range.ts";
import { COLUMN_WIDTH } from "./url-fragment.ts";
import { updateView, view } from "./view.ts";
import { loadStreamLabels, loadVolume } from "./volume.ts";

/** The text in the query box. It is copied to the URL only when the user runs the search. */
export const draft = signal(view.value.query);
/** The stack of ranges from which the user has zoomed in. */
export const zoomHistory = signal<readonly TimeRange[]>([]);

interface RunOptions {
  /**
   * Runs the query in the URL: no history entry is added, and the linked line stays highlighted.
   */
  readonly fromUrl?: boolean;
  readonly ignoreCost?: boolean;
  readonly live?: boolean;
}

/**
 * Translates the search box's text to LogQL and runs it, asking for confirmation first if the query
 * is expensive. An empty query selects every line.
 */
export async function runSearch({
  fromUrl = false,
  ignoreCost = false,
  live = isLive.value,
}: RunOptions = {}): Promise<void> {
  const signal = resetSearch();
  closeDialog();
  try {
    const typed = fromUrl ? view.value.query : draft.value;
    const logql = await toLogQl(typed, signal);
    signal.throwIfAborted();
    // The user may be typing the next query by now.
    if (draft.value === typed) draft.value = logql;
    updateView(
      { screen: "search", query: logql, ...(!fromUrl && { line: "" }) },
      { replace: fromUrl },
    );
    const kind = !isLogQuery(logql) ? "metric" : live ? "live" : "lines";
    const bounds = resolveRange(kind === "live" ? LAST_HOUR : view.value.range, nowNs());
    const query = resolveQuery(logql, bounds);
    const cost = await estimateCost(query, bounds, signal);
    addToHistory(logql);
    // Without filters the first page is fast, however much data the range has.
    const isCheap = kind === "live" || query === extractSelector(query);
    if (!ignoreCost && !isCheap && !isWithinBudget(cost)) {
      highCost.value = cost;
      phase.value = "idle";
      return openDialog("CostDialog");
    }
    await search({ ...bounds, kind, query, cost, oldestFirst: view.value.oldestFirst });
    if (kind === "lines") void Promise.all([loadVolume(), loadStreamLabels()]);
  } catch (error) {
    if (!signal.aborted) failSearch(errorMessage(error));
  }
}

/**
 * Translates the search box's text to LogQL. A `name=value` term becomes a stream matcher only if
 * the server confirms that every selected stream has that label.
 */
export async function toLogQl(text: string, signal?: AbortSignal): Promise<string> {
  const input = splitInput(text, view.value.query);
  const bounds = resolveRange(view.value.range, nowNs());
  return await translateSearch(input, async (name) => {
    const query = extractSelector(input.logql)!;
    if (!(await fetchLabelNames({ ...bounds, query }, signal)).includes(name)) return false;
    const withoutLabelSelector = `{${name}="", ${query.slice(1)}`;
    return (await fetchLabelNames({ ...bounds, query: withoutLabelSelector }, signal)).length === 0;
  });
}

export function toggleLive(): void {
  if (hasMultipleTenants()) notify("Select a single tenant to use live tail");
  else if (!isLogQuery(splitInput(draft.value).logql))
    notify("Live needs a log query, not a metric query");
  else void runSearch({ live: !isLive.value });
}

export function addFieldFilter(field: Field, options: { without?: boolean } = {}): void {
  setQuery(withFilter(view.value.query, field, options));
}

/**
 * Replaces the query and runs it. The text is inserted through the textarea so that the browser's
 * undo works. Touch devices skip that step, because it would open the on-screen keyboard.
 */
export function setQuery(text: string): void {
  const field = document.querySelector<HTMLTextAreaElement>("#query");
  const focused = document.activeElement as HTMLElement | null;
  if (field !== null && text !== field.value && !matchMedia("(pointer: coarse)").matches) {
    field.focus({ preventScroll: true });
    field.select();
    if (document.activeElement === field) document.execCommand("insertText", false, text);
    field.blur();
    focused?.focus({ preventScroll: true });
  }
  draft.value = text;
  void runSearch();
}

export function addStage(stage: string): void {
  setQuery(withStage(view.value.query, stage));
}

export function toggleColumn(name: string): void {
  const { columns } = view.value;
  const others = columns.filter((column) => column.name !== name);
  const isNew = others.length === columns.length;
  updateView(
    { columns: isNew ? [...columns, { name, width: COLUMN_WIDTH }] : others },
    { replace: true },
  );
  notify(`column ${name} ${isNew ? "added" : "removed"}`);
}

export function setRange(range: TimeRange, zooms: readonly TimeRange[] = []): void {
  zoomHistory.value = zooms;
  updateView({ range });
  if (view.value.screen === "search") void runSearch({ live: false });
}

export function zoom(bounds: Bounds): void {
  setRange(toTimeRange(bounds), [...zoomHistory.value, view.value.range]);
}

export function zoomOut(): void {
  const before = zoomHistory.value.at(-1);
  if (before !== undefined) setRange(before, zoomHistory.value.slice(0, -1));
}
