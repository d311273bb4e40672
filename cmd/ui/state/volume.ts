/**
 * Loads the data of the volume chart, the histogram above the search results. If every matching
 * line is already loaded, the bars are counted in the browser. Otherwise they start as byte
 * estimates from the index, and the server then counts the lines if that is cheap or the user asks
 * for it.
 */

import { computed, signal } from "@preact/signals";
import { type Level, parseLevel } from "../text/level.ts";
import { errorMessage, fetchData } from "./api.ts";
import { fetchCounts } from "./counts.ts";
import { fetchLabelNames } from "./label-names.ts";
import type { Field } from "./line-fields.ts";
import { extractSelector, withParser } from "./query-edit.ts";
import {
  activeSearch,
  chartStep,
  isTruncated,
  lines,
  type Series,
  searchSignal,
} from "./search.ts";
import { mayRunUnconfirmed, settingToEnable } from "./session.ts";
import { secondsToNs, type TimeBounds } from "./time-range.ts";
import { view } from "./view.ts";

export interface Bar extends TimeBounds {
  bytes: number;
  lines: number;
  readonly levels: Record<Level, number>;
  /** Lines by value of the grouping label. */
  readonly groups: Map<string, number>;
}

export interface Volume {
  readonly bars: readonly Bar[];
  /** The width of a bar in seconds. */
  readonly step: number;
  /**
   * "bytes": the bars hold only byte estimates. "counting": line counts are being fetched.
   * "counted": the bars hold line counts.
   */
  readonly state: "bytes" | "counting" | "counted";
  /** The grouping label or field; "" groups by level. */
  readonly by: string;
  readonly errorText?: string;
}

/** Lines are counted automatically up to this size. */
export const MAX_AUTO_COUNT_BYTES = 300e6;
/** Below this size counting is so fast that the byte estimate is skipped. */
const ESTIMATE_THRESHOLD_BYTES = 2e6;
const BAR_PIXELS = 9;

export const volume = signal<Volume | undefined>(undefined);
/** The indexes of the bars where the selection starts and ends. */
export const selectedBars = signal<readonly [number, number] | undefined>(undefined);

/** Label names of all selected streams. */
export const streamLabels = signal<readonly string[]>([]);

activeSearch.subscribe(() => {
  streamLabels.value = [];
  volume.value = selectedBars.value = undefined;
});

export const selectedBounds = computed((): TimeBounds | undefined => {
  const bars = volume.value?.bars;
  const ends = selectedBars.value;
  return (
    bars && ends && { start: bars[Math.min(...ends)]!.start, end: bars[Math.max(...ends)]!.end }
  );
});

/** The number of lines of the whole search, once they are counted. */
export const totalLines = computed(() =>
  volume.value?.state === "counted"
    ? volume.value.bars.reduce((sum, bar) => sum + bar.lines, 0)
    : undefined,
);

/** Decides whether `name` is a stream label or a field that must be parsed from the line. */
export function resolveField(name: string): Omit<Field, "value"> {
  // The first line answers this while the label names are still loading.
  const isLabel =
    streamLabels.value.includes(name) || Object.hasOwn(lines.value[0]?.labels.stream ?? {}, name);
  return { name, origin: isLabel ? "stream" : "text" };
}

export async function loadStreamLabels(): Promise<void> {
  const request = activeSearch.value!;
  // Ignore errors here, because the main search request reports them.
  const names = await fetchLabelNames(
    { ...request, query: extractSelector(request.query)! },
    searchSignal(),
  ).catch(() => []);
  if (activeSearch.value === request) streamLabels.value = names;
}

/** Aborts the count in progress when the user changes the step or the grouping. */
let countController = new AbortController();

/**
 * Fills `volume` for the active search. With `ignoreCost`, lines are counted however many there
 * are.
 */
export async function loadVolume({ ignoreCost = false } = {}): Promise<void> {
  const { query, start, end, cost } = activeSearch.value!;
  countController.abort();
  countController = new AbortController();
  const signal = AbortSignal.any([searchSignal(), countController.signal]);
  const { by } = view.value;
  const step = chartStep({ start, end }, innerWidth / BAR_PIXELS);
  const stepNs = secondsToNs(step);
  const bars = createBars({ start, end }, stepNs);
  const barAt = (time: bigint) => bars[Number(time / stepNs - start / stepNs)];
  const publish = (state: Volume["state"], errorText?: string) => {
    if (volume.value?.step !== step) selectedBars.value = undefined;
    volume.value = { bars, step, state, by, ...(errorText && { errorText }) };
  };
  const addToBar = (time: bigint, level: Level, group: string, lines: number) => {
    const bar = barAt(time);
    if (bar === undefined) return;
    bar.lines += lines;
    bar.levels[level] += lines;
    bar.groups.set(group, (bar.groups.get(group) ?? 0) + lines);
  };
  // Fast path: every line is loaded.
  if (!isTruncated.value) {
    // The parsers are too large for the first load. They have arrived with the list.
    const { extractFields } = await import("./line-fields.ts");
    if (signal.aborted) return;
    for (const line of lines.value) {
      const group = by && extractFields(line).find(({ name }) => name === by)?.value;
      addToBar(BigInt(line.time), line.level, group ?? "", 1);
    }
    return publish("counted");
  }
  try {
    if (cost.bytes > ESTIMATE_THRESHOLD_BYTES && settingToEnable("volume") === undefined) {
      // The volume of the largest label approximates the total of the selected streams.
      const request = {
        query: extractSelector(query),
        start,
        end,
        step,
        aggregateBy: "labels",
        limit: 1,
      };
      const { result } = await fetchData<{ result: Partial<Series>[] }>(
        "index/volume_range",
        request,
        signal,
      );
      for (const [seconds, bytes] of result.flatMap(({ values }) => values ?? [])) {
        const bar = barAt(secondsToNs(seconds));
        if (bar !== undefined) bar.bytes += Number(bytes);
      }
    }
    if (!ignoreCost && !mayRunUnconfirmed(cost, MAX_AUTO_COUNT_BYTES)) return publish("bytes");
    publish("counting");
    const parsingQuery = by ? withParser(query, resolveField(by)).query : query;
    const counted = await fetchCounts(
      "line_counts",
      { start, end },
      { query: parsingQuery, step, by },
      signal,
    );
    for (const { value, level, counts } of counted.series) {
      for (const [ms, lines] of counts)
        addToBar(secondsToNs(ms / 1000), parseLevel(level), value, lines);
    }
    publish("counted");
  } catch (error) {
    // After an abort, the chart leaves the "counting" state unless newer bars have replaced these.
    if (!signal.aborted) publish("bytes", errorMessage(error));
    else if (volume.value?.bars === bars) publish("bytes");
  }
}

/** Bars are aligned to multiples of `stepNs`, so the first and the last may be shorter. */
export function createBars({ start, end }: TimeBounds, stepNs: bigint): Bar[] {
  const bars: Bar[] = [];
  for (let barStart = start - (start % stepNs); barStart < end; barStart += stepNs) {
    const levels = { error: 0, warn: 0, info: 0, debug: 0, none: 0 };
    bars.push({
      start: barStart < start ? start : barStart,
      end: barStart + stepNs > end ? end : barStart + stepNs,
      bytes: 0,
      lines: 0,
      levels,
      groups: new Map(),
    });
  }
  return bars;
}
