/**
 * The actions of the search screen that buttons and keyboard shortcuts trigger: running the search,
 * adding filters to it, and changing its time range. The search box takes LogQL, plain search terms
 * such as `timeout status>=500`, or both. The terms are translated to LogQL before the query is
 * sent.
 */

import { computed, signal } from "@preact/signals";
import { type SearchInput, splitInput } from "../../../core/logql/search/input.ts";
import { zone } from "../text/time-zone.ts";
import { errorMessage, postJson } from "./api.ts";
import { costToConfirm, estimateCost } from "./cost.ts";
import { closeDialog, openDialog } from "./dialog.ts";
import { applyFilter, type Filter } from "./filter.ts";
import { addToHistory } from "./history.ts";
import { fetchLabelNames } from "./label-names.ts";
import { notify } from "./notice.ts";
import { extractSelector, listGlobalStages } from "./query-edit.ts";
import { isLogQuery } from "./query-syntax.ts";
import {
  activeSearch,
  failSearch,
  isLive,
  resetSearch,
  resolveQuery,
  type SearchRequest,
  search,
  searchPhase,
} from "./search.ts";
import { formatWholeValue, joinInput } from "./search-terms.ts";
import { hasMultipleTenants, mayRunUnconfirmed } from "./session.ts";
import {
  LAST_HOUR,
  nowNs,
  parseRange,
  resolveRange,
  type TimeBounds,
  type TimeRange,
  toTimeRange,
} from "./time-range.ts";
import { COLUMN_WIDTH } from "./url-fragment.ts";
import { updateView, view } from "./view.ts";
import { loadStreamLabels, loadVolume } from "./volume.ts";

/** The text in the query box. It is copied to the URL only when the user runs the search. */
export const draftQuery = signal(view.value.query);
/** The text that the user has typed into the time box and not applied yet. */
export const draftRange = signal<string | undefined>(undefined);
/** The LogQL and the search terms of the search that was last run. */
export const searchInput = computed(() => splitInput(view.value.query));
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
  // The URL's search can start late, after the user has opened a dialog.
  if (!fromUrl) closeDialog();
  try {
    const typed = fromUrl ? view.value.query : draftQuery.value;
    const input = splitInput(typed, view.value.query);
    const range = fromUrl ? view.value.range : takeDraftRange();
    if (range !== view.value.range) updateView({ screen: "search", range, query: typed });
    const logql = await toLogQl(input, signal);
    signal.throwIfAborted();
    // The text must mean the same in a link, where the previous query is not known.
    const text = splitInput(typed).words === input.words ? typed : (joinInput(input) ?? logql);
    // The user may be typing the next query by now.
    if (draftQuery.value === typed) draftQuery.value = text;
    updateView(
      { screen: "search", query: text, ...(!fromUrl && { line: "" }) },
      { replace: fromUrl },
    );
    const kind = chooseSearchKind(logql, live);
    const bounds = resolveRange(kind === "live" ? LAST_HOUR : view.value.range, nowNs());
    const query = resolveQuery(logql, bounds);
    const cost = await estimateCost(query, bounds, signal);
    if (text !== "") addToHistory(text);
    // Without filters the first page is fast, however much data the range has.
    const isCheap = kind === "live" || query === extractSelector(query);
    if (!ignoreCost && !isCheap && !mayRunUnconfirmed(cost)) {
      costToConfirm.value = cost;
      searchPhase.value = "idle";
      return openDialog("CostDialog");
    }
    await search({ ...bounds, kind, query, cost, oldestFirst: view.value.oldestFirst });
    if (kind === "lines") void Promise.all([loadVolume(), loadStreamLabels()]);
  } catch (error) {
    if (!signal.aborted) failSearch(errorMessage(error));
  }
}

/** Returns the typed range, or else the current one. Throws if the text is not a range. */
function takeDraftRange(): TimeRange {
  const text = draftRange.value?.trim();
  const range = text ? parseRange(text, { zone: zone.value, now: nowNs() }) : view.value.range;
  if (range === undefined)
    throw new Error(`${text} is not a time range. Try 3d, yesterday or 13:00 to 14:30.`);
  if (text) zoomHistory.value = [];
  draftRange.value = undefined;
  return range;
}

function chooseSearchKind(logql: string, wantsLive: boolean): SearchRequest["kind"] {
  const [globalStage] = listGlobalStages(logql);
  if (!isLogQuery(logql)) {
    if (wantsLive) notify("Live needs a log query, not a metric query");
    return "metric";
  }
  if (wantsLive && globalStage) notify(`Live cannot be combined with | ${globalStage}`);
  return wantsLive && !globalStage ? "live" : "lines";
}

/**
 * Translates the search box's input to LogQL. A `name=value` term becomes a stream matcher only if
 * the server confirms that every selected stream has that label.
 */
export async function toLogQl(
  { logql, words }: SearchInput,
  signal?: AbortSignal,
  bounds = resolveRange(view.value.range, nowNs()),
): Promise<string> {
  if (words === "") return logql;
  const listLabels = (query: string) => fetchLabelNames({ ...bounds, query }, signal);
  const hasStreams = async (selector: string) => (await listLabels(selector)).length > 0;
  const isStreamLabel = async (name: string) => {
    const selector = extractSelector(logql)!;
    const [labels, isSometimesAbsent] = await Promise.all([
      listLabels(selector),
      // `slice(1)` drops the selector's opening brace.
      hasStreams(`{${name}="", ${selector.slice(1)}`),
    ]);
    return labels.includes(name) && !isSometimesAbsent;
  };
  const hasLines = async (query: string) => {
    const request = { ...bounds, query, limit: 1, strict: false };
    const { data, warnings = [] } = await postJson<{
      data: { result: unknown[] };
      warnings?: string[];
    }>("loki/api/v1/query_range", request, { signal });
    return data.result.length + warnings.length > 0;
  };
  const { translateSearch } = await import("../../../core/logql/search/translate.ts");
  return await translateSearch({ logql, words }, { isStreamLabel, hasStreams, hasLines });
}

export function toggleLive(): void {
  if (hasMultipleTenants()) notify("Select a single tenant to use live tail");
  else void runSearch({ live: !isLive.value });
}

/** Replaces the LogQL or the search terms of the text in the box, which may not have run yet, and runs it. */
export function editSearch(change: (input: SearchInput) => Partial<SearchInput>): void {
  const draft = splitInput(draftQuery.value, view.value.query);
  const input = { ...draft, ...change(draft) };
  const text = joinInput(input);
  if (text !== undefined) runText(text);
  // The two parts cannot be written as one text, so the whole search becomes LogQL.
  else toLogQl(input).then(runText, (error) => failSearch(errorMessage(error)));
}

/** Narrows the search to the lines of a filter, or to all others. `bounds` is where they were counted. */
export async function addFilter(
  filter: Filter,
  { exclude = false, bounds }: { exclude?: boolean; bounds?: TimeBounds | undefined } = {},
): Promise<void> {
  // The filter may replace the terms with their LogQL, which must include those that have not run.
  // An error in them is reported when they do.
  const query = hasTypedText()
    ? await toLogQl(splitInput(draftQuery.value, view.value.query)).catch(() => undefined)
    : activeSearch.value?.query;
  editSearch((draft) => {
    const input = applyFilter(draft, filter, { exclude, query });
    if (bounds === undefined) return input;
    zoomHistory.value = [...zoomHistory.value, view.value.range];
    draftRange.value = undefined;
    // The text is changed too, so that Back returns to the previous search in one step.
    updateView({ range: toTimeRange(bounds), query: joinInput(input) ?? view.value.query });
    return input;
  });
}

/** Searches all streams for a whole value: in the text, in any metadata, and in the label that it is from. */
export function findEverywhere(value: string, labelName?: string): void {
  const term = formatWholeValue(value);
  setQuery(labelName ? `${term} OR ${labelName}${term.slice(1)}` : term);
}

/** Replaces the query and runs it. */
export function setQuery(text: string): void {
  if (hasTypedText()) moveDraftToHistory();
  runText(text);
}

function runText(text: string): void {
  draftQuery.value = text;
  void runSearch();
}

/** Whether the query box has text that has not been run. On the overview, the box starts empty. */
export function hasTypedText({ screen, query } = view.value): boolean {
  return draftQuery.value !== query && (draftQuery.value !== "" || screen !== "overview");
}

/** Call this before typed text is replaced. */
export function moveDraftToHistory(): void {
  if (draftQuery.value.trim() === "") return;
  addToHistory(draftQuery.value);
  notify("the text that you had typed is in History");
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
  draftRange.value = undefined;
  updateView({ range });
  if (view.value.screen === "search") void runSearch({ live: false });
}

export function zoom(bounds: TimeBounds): void {
  setRange(toTimeRange(bounds), [...zoomHistory.value, view.value.range]);
}

export function zoomOut(): void {
  const before = zoomHistory.value.at(-1);
  if (before !== undefined) setRange(before, zoomHistory.value.slice(0, -1));
}
