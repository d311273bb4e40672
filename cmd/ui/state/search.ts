/**
 * Holds the current search and its result: pages of log lines, metric series, or a live tail.
 * Starting a new search aborts all requests of the previous one.
 */

import { batch, computed, signal } from "@preact/signals";
import { type ApiParameters, errorMessage, postJson } from "./api.ts";
import { type Cost, recordThroughput } from "./cost.ts";
import type { LabelMap, Line } from "./line.ts";
import { listGlobalStages } from "./query-edit.ts";
import { expandVariables } from "./query-variables.ts";
import { allowedSteps, chooseStepSeconds, type TimeBounds } from "./time-range.ts";
import { view } from "./view.ts";

/** Lines per request, and the limits on lines and characters held in memory. */
const PAGE_LINES = 1000;
export const MAX_LOADED_LINES = 500_000;
const MAX_LOADED_CHARACTERS = 400e6;
/** The interval at which incoming lines are rendered. */
export const RENDER_INTERVAL_MS = 100;
/** The number of lines sampled for fields and patterns. */
export const SAMPLE_LINES = 1000;

export interface SearchRequest extends TimeBounds {
  readonly kind: "lines" | "metric" | "live";
  readonly query: string;
  readonly oldestFirst: boolean;
  readonly cost: Cost;
}

export interface Series {
  readonly metric: LabelMap;
  readonly values: readonly (readonly [seconds: number, value: string])[];
}

/** The search whose result is shown. A relative range was resolved when it started. */
export const activeSearch = signal<SearchRequest | undefined>(undefined);
/** The progress of the search. "more" means that a further page is loading. */
export const searchPhase = signal<"idle" | "loading" | "more" | "ready" | "stopped" | "failed">(
  "idle",
);
export const lines = signal<readonly Line[]>([]);
/** The subset of the loaded lines from which fields and patterns are derived. */
export const lineSample = signal<readonly Line[]>([]);
export const metricResult = signal<{ step: number; series: readonly Series[] } | undefined>(
  undefined,
);
export const searchError = signal("");
export const warnings = signal<readonly string[]>([]);
export const searchDurationMs = signal(0);
/** Whether the server has more matching lines than are loaded. */
export const isTruncated = signal(false);
export const canLoadMore = computed(
  () => isTruncated.value && lines.value.length < MAX_LOADED_LINES,
);
/** Whether the lines are ordered by a field instead of by time. */
export const isSorted = computed(() =>
  listGlobalStages(activeSearch.value?.query ?? "").includes("sort"),
);
export const isLive = computed(() => activeSearch.value?.kind === "live");
/** Whether the tail's display is paused. Lines are still buffered. */
export const isPaused = signal(false);

let controller = new AbortController();
let loadedCharacters = 0;
/** Where the next page begins. */
let cursor: string | undefined;

/** Aborts and clears the last search, and returns the abort signal for the next. */
export function resetSearch(): AbortSignal {
  controller.abort();
  controller = new AbortController();
  loadedCharacters = 0;
  cursor = undefined;
  batch(() => {
    activeSearch.value = metricResult.value = undefined;
    lines.value = lineSample.value = warnings.value = [];
    searchError.value = "";
    isPaused.value = isTruncated.value = false;
    searchPhase.value = "loading";
  });
  return controller.signal;
}

/** Returns the abort signal for secondary requests of the current search. */
export function searchSignal(): AbortSignal {
  return controller.signal;
}

/** Resolves when the first page has loaded. */
export async function search(request: SearchRequest): Promise<void> {
  const started = performance.now();
  activeSearch.value = request;
  if (request.kind === "lines") await loadLines(request, PAGE_LINES);
  if (request.kind === "metric") await loadMetrics(request);
  searchDurationMs.value = performance.now() - started;
  // The estimated cost covers the whole range, so only a complete result gives a valid speed.
  if (request.kind !== "live" && !isTruncated.value)
    recordThroughput(request.cost, searchDurationMs.value);
  lineSample.value = lines.value.slice(0, SAMPLE_LINES);
  searchPhase.value = "ready";
}

export async function loadMore(count = PAGE_LINES): Promise<void> {
  if (searchPhase.value !== "ready" || !canLoadMore.value) return;
  const { signal } = controller;
  searchPhase.value = "more";
  try {
    await loadLines(activeSearch.value!, Math.min(count, MAX_LOADED_LINES - lines.value.length));
    searchPhase.value = "ready";
  } catch (error) {
    if (!signal.aborted) failSearch(errorMessage(error));
  }
}

/** Aborts the request, which also cancels the server's work. */
export function stopSearch(): void {
  controller.abort();
  controller = new AbortController();
  searchPhase.value = "stopped";
}

export function failSearch(text: string): void {
  searchError.value = text;
  searchPhase.value = "failed";
}

/** Requests lines of the current search, and yields them in batches. */
type LineSource = (page: ApiParameters) => AsyncIterable<Line[]>;

async function loadLines(
  { query, start, end, oldestFirst }: SearchRequest,
  count: number,
): Promise<void> {
  const { signal } = controller;
  // The level detector is too large for the first load. It arrives with the components of the list.
  const { streamLines } = await import("./fetch-lines.ts");
  signal.throwIfAborted();
  const direction = oldestFirst ? "forward" : "backward";
  const source: LineSource = (page) =>
    streamLines({ query, start, end, direction, strict: false, ...page }, signal, (trailer) => {
      cursor = trailer.cursor;
      addWarnings(trailer.warnings);
    });
  if (listGlobalStages(query).length > 0) {
    await reloadWithMoreLines(source, count);
  } else {
    // For the first page, `cursor: true` asks the server to return a cursor.
    await appendLines(source({ limit: count, cursor: cursor ?? true }));
    isTruncated.value = cursor !== undefined;
  }
}

/**
 * A query with a stage such as `sort` cannot resume from a cursor, so it runs again with a higher
 * limit. The limit at least doubles, which keeps the number of runs small.
 */
async function reloadWithMoreLines(source: LineSource, count: number): Promise<void> {
  const loadedCount = lines.value.length;
  const limit = Math.min(MAX_LOADED_LINES, loadedCount + Math.max(count, loadedCount));
  const batches: Line[][] = [];
  loadedCharacters = 0;
  // One extra line shows whether there are more.
  for await (const received of source({ limit: limit + 1 })) {
    batches.push(received);
    countLoadedCharacters(received);
  }
  const allLines = batches.flat();
  lines.value = allLines.slice(0, limit);
  isTruncated.value = allLines.length > limit;
}

function countLoadedCharacters(received: readonly Line[]): void {
  for (const { text } of received) loadedCharacters += text.length;
  if (loadedCharacters > MAX_LOADED_CHARACTERS)
    throw new Error("line limit reached; narrow the search");
}

/** Appends lines to the list as they arrive. */
async function appendLines(batches: AsyncIterable<Line[]>): Promise<void> {
  const { signal } = controller;
  const pending: Line[][] = [];
  let timer: ReturnType<typeof setTimeout> | undefined;
  const publishPending = () => {
    clearTimeout(timer);
    timer = undefined;
    if (!signal.aborted) lines.value = lines.value.concat(...pending.splice(0));
  };
  try {
    for await (const received of batches) {
      pending.push(received);
      // The first lines are shown at once, and later ones at intervals.
      if (lines.value.length === 0) publishPending();
      else timer ??= setTimeout(publishPending, RENDER_INTERVAL_MS);
      countLoadedCharacters(received);
    }
  } finally {
    publishPending();
  }
}

async function loadMetrics(request: SearchRequest): Promise<void> {
  const step = chartStep(request);
  const series = await fetchSeries(request.query, request, step, controller.signal);
  metricResult.value = { step, series };
}

/** Runs a metric query at every `step` seconds of a time range. */
export async function fetchSeries(
  query: string,
  { start, end }: TimeBounds,
  step: number,
  signal: AbortSignal,
): Promise<Series[]> {
  const parameters = { query, start, end, step };
  return (await fetchWithWarnings<{ result: Series[] }>("query_range", parameters, signal)).result;
}

/**
 * Returns the `data` of a query route. Warnings in the response, such as unreadable chunks, are
 * shown to the user because they mean that the data is incomplete.
 */
export async function fetchWithWarnings<T>(
  route: string,
  parameters: ApiParameters,
  signal: AbortSignal,
): Promise<T> {
  const response = await postJson<{ data: T; warnings?: string[] }>(
    `loki/api/v1/${route}`,
    { strict: false, ...parameters },
    { signal },
  );
  addWarnings(response.warnings);
  return response.data;
}

function addWarnings(texts: readonly string[] | undefined): void {
  if (texts) warnings.value = [...new Set([...warnings.value, ...texts])];
}

/**
 * Returns the seconds between chart points: the step that the user chose if it is allowed for this
 * range, or else an automatic step.
 */
export function chartStep(bounds: TimeBounds, maxSteps = 200): number {
  const { step } = view.value;
  return allowedSteps(bounds).includes(step) ? step : chooseStepSeconds(bounds, maxSteps);
}

/** Expands variables, giving the query that is sent to the server. */
export function resolveQuery(query: string, bounds: TimeBounds): string {
  return expandVariables(
    query,
    chartStep(bounds),
    Math.ceil(Number(bounds.end - bounds.start) / 1e9),
  );
}
