/**
 * Holds the current search and its result: pages of log lines, metric series, or a live tail.
 * Starting a new search aborts all requests of the previous one.
 */

import { batch, computed, signal } from "@preact/signals";
import { errorMessage, postJson } from "./api.ts";
import { type Cost, recordThroughput } from "./cost.ts";
import { streamLines } from "./fetch-lines.ts";
import { type LabelMap, type Line, LineReader } from "./line.ts";
import { expandVariables } from "./query-variables.ts";
import { allowedSteps, type Bounds, stepSeconds } from "./time-range.ts";
import { view } from "./view.ts";

/** Lines per request, and the limits on lines and characters held in memory. */
const PAGE_LINES = 1000;
export const MAX_LOADED_LINES = 500_000;
const MAX_LOADED_CHARACTERS = 400e6;
/** The interval at which incoming lines are rendered. */
export const RENDER_INTERVAL_MS = 100;
/** The number of lines sampled for fields and patterns. */
export const SAMPLE_LINES = 1000;

export interface SearchRequest extends Bounds {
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
export const phase = signal<"idle" | "loading" | "more" | "ready" | "stopped" | "failed">("idle");
export const lines = signal<readonly Line[]>([]);
/** The subset of the loaded lines from which fields and patterns are derived. */
export const sample = signal<readonly Line[]>([]);
export const metricResult = signal<{ step: number; series: readonly Series[] } | undefined>(
  undefined,
);
export const searchError = signal("");
export const warnings = signal<readonly string[]>([]);
export const tookMs = signal(0);
/** Where the next page begins; undefined after the last line. */
export const cursor = signal<string | undefined>(undefined);
export const hasMore = computed(
  () => cursor.value !== undefined && lines.value.length < MAX_LOADED_LINES,
);
export const isLive = computed(() => activeSearch.value?.kind === "live");
/** Whether the tail's display is paused. Lines are still buffered. */
export const isPaused = signal(false);

let controller = new AbortController();
let loadedLength = 0;

/** Aborts and clears the last search, and returns the abort signal for the next. */
export function resetSearch(): AbortSignal {
  controller.abort();
  controller = new AbortController();
  loadedLength = 0;
  batch(() => {
    activeSearch.value = metricResult.value = cursor.value = undefined;
    lines.value = sample.value = warnings.value = [];
    searchError.value = "";
    isPaused.value = false;
    phase.value = "loading";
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
  tookMs.value = performance.now() - started;
  if (request.kind !== "live" && cursor.value === undefined)
    recordThroughput(request.cost, tookMs.value);
  sample.value = lines.value.slice(0, SAMPLE_LINES);
  phase.value = "ready";
}

export async function loadMore(count = PAGE_LINES): Promise<void> {
  if (phase.value !== "ready" || !hasMore.value) return;
  const { signal } = controller;
  phase.value = "more";
  try {
    await loadLines(activeSearch.value!, Math.min(count, MAX_LOADED_LINES - lines.value.length));
    phase.value = "ready";
  } catch (error) {
    if (!signal.aborted) failSearch(errorMessage(error));
  }
}

/** Aborts the request, which also cancels the server's work. */
export function stopSearch(): void {
  controller.abort();
  controller = new AbortController();
  phase.value = "stopped";
}

export function failSearch(text: string): void {
  searchError.value = text;
  phase.value = "failed";
}

async function loadLines(
  { query, start, end, oldestFirst }: SearchRequest,
  limit: number,
): Promise<void> {
  const { signal } = controller;
  const reader = new LineReader();
  const direction = oldestFirst ? "forward" : "backward";
  const parameters = { query, start, end, direction, limit, cursor: cursor.value ?? true };
  const pending: Line[][] = [];
  let timer: ReturnType<typeof setTimeout> | undefined;
  const publishPending = () => {
    clearTimeout(timer);
    timer = undefined;
    if (!signal.aborted) lines.value = lines.value.concat(...pending.splice(0));
  };
  try {
    for await (const received of streamLines(parameters, signal, reader)) {
      pending.push(received);
      if (lines.value.length === 0) publishPending();
      else timer ??= setTimeout(publishPending, RENDER_INTERVAL_MS);
      for (const { text } of received) loadedLength += text.length;
      if (loadedLength > MAX_LOADED_CHARACTERS)
        throw new Error("line limit reached; narrow the search");
    }
  } finally {
    publishPending();
  }
  cursor.value = reader.trailer.cursor;
  warnings.value = [...new Set([...warnings.value, ...(reader.trailer.warnings ?? [])])];
}

async function loadMetrics(request: SearchRequest): Promise<void> {
  const { query, start, end } = request;
  const step = chartStep(request);
  const response = await postJson<{ data: { result: Series[] }; warnings?: string[] }>(
    "loki/api/v1/query_range",
    { query, start, end, step },
    { signal: controller.signal },
  );
  metricResult.value = { step, series: response.data.result };
  warnings.value = response.warnings ?? [];
}

/**
 * Returns the seconds between chart points: the step that the user chose if it is allowed for this
 * range, or else an automatic step.
 */
export function chartStep(bounds: Bounds, maxSteps = 200): number {
  const { step } = view.value;
  return allowedSteps(bounds).includes(step) ? step : stepSeconds(bounds, maxSteps);
}

/** Expands variables, giving the query that is sent to the server. */
export function resolveQuery(query: string, bounds: Bounds): string {
  return expandVariables(
    query,
    chartStep(bounds),
    Math.ceil(Number(bounds.end - bounds.start) / 1e9),
  );
}
