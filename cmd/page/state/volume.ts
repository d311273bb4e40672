/** The chart above the lines: lines by level where counting them is cheap or wanted, until then bytes from the index. */

import { computed, signal } from "@preact/signals";
import { type Level, levelNamed } from "../text/level.ts";
import { dataOf, problemOf } from "./api.ts";
import { fetchCounts } from "./counts.ts";
import { labelNames } from "./label-names.ts";
import { selectorOf } from "./query-edit.ts";
import { chartStep, cursor, lines, type Series, searched, searchSignal } from "./search.ts";
import { isWithinBudget, settingFor } from "./session.ts";
import { type Bounds, nsOfSeconds } from "./time-range.ts";
import { view } from "./view.ts";

export interface Bar extends Bounds {
  bytes: number;
  lines: number;
  readonly levels: Record<Level, number>;
  /** Lines by value of the grouping label. */
  readonly groups: Map<string, number>;
}

export interface Volume {
  readonly bars: readonly Bar[];
  /** Seconds of a bar. */
  readonly step: number;
  readonly state: "bytes" | "counting" | "counted";
  /** The grouping label; "" groups by level. */
  readonly by: string;
  readonly problem?: string;
}

/** Up to here lines are counted without being asked for. */
export const COUNTED_BYTES = 300e6;
/** Below, the count is there before bars of bytes could be looked at. */
const QUICK_BYTES = 2e6;
const BAR_PIXELS = 9;

export const volume = signal<Volume | undefined>(undefined);
/** The bar at which a selection began, and that at which it ends. */
export const selection = signal<readonly [number, number] | undefined>(undefined);

/** Label names of all selected streams. */
export const streamLabels = signal<readonly string[]>([]);

searched.subscribe(() => {
  streamLabels.value = [];
  volume.value = selection.value = undefined;
});

export const selectedBounds = computed((): Bounds | undefined => {
  const [bars, ends] = [volume.value?.bars, selection.value];
  return (
    bars && ends && { start: bars[Math.min(...ends)]!.start, end: bars[Math.max(...ends)]!.end }
  );
});

/** Of the whole search, once they are counted. */
export const totalLines = computed(() =>
  volume.value?.state === "counted"
    ? volume.value.bars.reduce((sum, bar) => sum + bar.lines, 0)
    : undefined,
);

export async function loadStreamLabels(): Promise<void> {
  const asked = searched.value!;
  // If the index fails, the search itself reports it.
  const names = await labelNames(
    { ...asked, query: selectorOf(asked.query)! },
    searchSignal(),
  ).catch(() => []);
  if (searched.value === asked) streamLabels.value = names;
}

/** Another step or grouping supersedes the count under way. */
let counting = new AbortController();

export async function loadVolume({ atAnyCost = false } = {}): Promise<void> {
  const { query, start, end, cost } = searched.value!;
  counting.abort();
  counting = new AbortController();
  const signal = AbortSignal.any([searchSignal(), counting.signal]);
  const { by } = view.value;
  const step = chartStep({ start, end }, innerWidth / BAR_PIXELS);
  const size = nsOfSeconds(step);
  const bars = barsOf({ start, end }, size);
  const barAt = (time: bigint) => bars[Number(time / size - start / size)];
  const tell = (state: Volume["state"], problem?: string) => {
    if (volume.value?.step !== step) selection.value = undefined;
    volume.value = { bars, step, state, by, ...(problem && { problem }) };
  };
  const count = (time: bigint, level: Level, group: string, lines: number) => {
    const bar = barAt(time);
    if (bar === undefined) return;
    bar.lines += lines;
    bar.levels[level] += lines;
    bar.groups.set(group, (bar.groups.get(group) ?? 0) + lines);
  };
  // Fast path: every line is here.
  if (cursor.value === undefined) {
    for (const {
      time,
      level,
      labels: { stream, metadata, parsed },
    } of lines.value) {
      const label = (name: string) => stream[name] ?? metadata[name] ?? parsed[name] ?? "";
      count(BigInt(time), level, label(by), 1);
    }
    return tell("counted");
  }
  try {
    if (cost.bytes > QUICK_BYTES && settingFor("volume") === undefined) {
      const asked = { query: selectorOf(query), start, end, step, aggregateBy: "labels", limit: 1 };
      const { result } = await dataOf<{ result: Partial<Series>[] }>(
        "index/volume_range",
        asked,
        signal,
      );
      for (const [seconds, bytes] of result.flatMap(({ values }) => values ?? [])) {
        const bar = barAt(nsOfSeconds(seconds));
        if (bar !== undefined) bar.bytes += Number(bytes);
      }
    }
    if (!atAnyCost && !isWithinBudget(cost, COUNTED_BYTES)) return tell("bytes");
    tell("counting");
    const counted = await fetchCounts("line_counts", { start, end }, { query, step, by }, signal);
    for (const { value, level, counts } of counted.series) {
      for (const [ms, lines] of counts)
        count(nsOfSeconds(ms / 1000), levelNamed(level), value, lines);
    }
    tell("counted");
  } catch (error) {
    if (!signal.aborted) tell("bytes", problemOf(error));
    else if (volume.value?.bars === bars) tell("bytes");
  }
}

/** At round times, so the first and the last may be short. */
export function barsOf({ start, end }: Bounds, size: bigint): Bar[] {
  const bars: Bar[] = [];
  for (let at = start - (start % size); at < end; at += size) {
    const levels = { error: 0, warn: 0, info: 0, debug: 0, none: 0 };
    bars.push({
      start: at < start ? start : at,
      end: at + size > end ? end : at + size,
      bytes: 0,
      lines: 0,
      levels,
      groups: new Map(),
    });
  }
  return bars;
}
