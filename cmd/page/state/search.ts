/** The search and its answer: lines page by page, numbers, or a tail. A new search ends all requests of the last. */

import { batch, computed, signal } from "@preact/signals";
import { postJson, problemOf } from "./api.ts";
import { type Cost, learnSpeed } from "./cost.ts";
import { linePortions } from "./fetch-lines.ts";
import { type Line, LineReader, type Names } from "./line.ts";
import { expandVariables } from "./query-variables.ts";
import { allowedSteps, type Bounds, stepSeconds } from "./time-range.ts";
import { view } from "./view.ts";

/** Lines of one request; most lines, and characters of them, that are held. */
const PAGE_LINES = 1000;
export const LINES_MAX = 500_000;
const LENGTH_MAX = 400e6;
/** Lines that come are shown so often. */
export const DRAW_MS = 100;
/** Lines of which fields and patterns are told. */
export const SAMPLE_LINES = 1000;

export interface Searched extends Bounds {
  readonly kind: "lines" | "numbers" | "live";
  readonly query: string;
  readonly oldestFirst: boolean;
  readonly cost: Cost;
}

export interface Series {
  readonly metric: Names;
  readonly values: readonly (readonly [seconds: number, value: string])[];
}

/** What is shown is an answer to this; a range that ends now ended when it was asked. */
export const searched = signal<Searched | undefined>(undefined);
export const phase = signal<"idle" | "loading" | "more" | "ready" | "stopped" | "failed">("idle");
export const lines = signal<readonly Line[]>([]);
export const sample = signal<readonly Line[]>([]);
export const numbers = signal<{ step: number; series: readonly Series[] } | undefined>(undefined);
export const problem = signal("");
export const warnings = signal<readonly string[]>([]);
export const tookMs = signal(0);
/** Where the next page begins; undefined after the last line. */
export const cursor = signal<string | undefined>(undefined);
export const hasMore = computed(() => cursor.value !== undefined && lines.value.length < LINES_MAX);
export const isLive = computed(() => searched.value?.kind === "live");
/** A tail that stands still for its reader; lines go on coming behind it. */
export const isPaused = signal(false);

let running = new AbortController();
let heldLength = 0;

/** Lets go of the last search. The signal is that of the next. */
export function forget(): AbortSignal {
  running.abort();
  running = new AbortController();
  heldLength = 0;
  batch(() => {
    searched.value = numbers.value = cursor.value = undefined;
    lines.value = sample.value = warnings.value = [];
    problem.value = "";
    isPaused.value = false;
    phase.value = "loading";
  });
  return running.signal;
}

/** For what is asked beside the lines. */
export function searchSignal(): AbortSignal {
  return running.signal;
}

/** Resolves when the first page is there. */
export async function search(asked: Searched): Promise<void> {
  const started = performance.now();
  searched.value = asked;
  if (asked.kind === "lines") await loadLines(asked, PAGE_LINES);
  if (asked.kind === "numbers") await loadNumbers(asked);
  tookMs.value = performance.now() - started;
  if (asked.kind !== "live" && cursor.value === undefined) learnSpeed(asked.cost, tookMs.value);
  sample.value = lines.value.slice(0, SAMPLE_LINES);
  phase.value = "ready";
}

export async function more(count = PAGE_LINES): Promise<void> {
  if (phase.value !== "ready" || !hasMore.value) return;
  const { signal } = running;
  phase.value = "more";
  try {
    await loadLines(searched.value!, Math.min(count, LINES_MAX - lines.value.length));
    phase.value = "ready";
  } catch (error) {
    if (!signal.aborted) fail(problemOf(error));
  }
}

/** Ends the request, and with it the server's work. */
export function stop(): void {
  running.abort();
  running = new AbortController();
  phase.value = "stopped";
}

export function fail(text: string): void {
  problem.value = text;
  phase.value = "failed";
}

async function loadLines(
  { query, start, end, oldestFirst }: Searched,
  limit: number,
): Promise<void> {
  const { signal } = running;
  const reader = new LineReader();
  const direction = oldestFirst ? "forward" : "backward";
  const parameters = { query, start, end, direction, limit, cursor: cursor.value ?? true };
  const come: Line[][] = [];
  let timer: ReturnType<typeof setTimeout> | undefined;
  const draw = () => {
    clearTimeout(timer);
    timer = undefined;
    if (!signal.aborted) lines.value = lines.value.concat(...come.splice(0));
  };
  try {
    for await (const portion of linePortions(parameters, signal, reader)) {
      come.push(portion);
      if (lines.value.length === 0) draw();
      else timer ??= setTimeout(draw, DRAW_MS);
      for (const { text } of portion) heldLength += text.length;
      if (heldLength > LENGTH_MAX)
        throw new Error("the page holds no more lines: narrow the search");
    }
  } finally {
    draw();
  }
  cursor.value = reader.ending.cursor;
  warnings.value = [...new Set([...warnings.value, ...(reader.ending.warnings ?? [])])];
}

async function loadNumbers(asked: Searched): Promise<void> {
  const { query, start, end } = asked;
  const step = chartStep(asked);
  const answer = await postJson<{ data: { result: Series[] }; warnings?: string[] }>(
    "loki/api/v1/query_range",
    { query, start, end, step },
    { signal: running.signal },
  );
  numbers.value = { step, series: answer.data.result };
  warnings.value = answer.warnings ?? [];
}

/** Seconds between two points or bars: the user's choice if it suits the range. */
export function chartStep(bounds: Bounds, stepsMax = 200): number {
  const { step } = view.value;
  return allowedSteps(bounds).includes(step) ? step : stepSeconds(bounds, stepsMax);
}

/** The query as the server gets it. */
export function resolveQuery(query: string, bounds: Bounds): string {
  return expandVariables(
    query,
    chartStep(bounds),
    Math.ceil(Number(bounds.end - bounds.start) / 1e9),
  );
}
