/**
 * What lokits is to reach: milliseconds, or bytes, on a machine on which `zstd -dc` of the lines takes `Z_MS`. Elsewhere times are
 * as much longer as that takes longer.
 */
import type { Measures } from "./measure.ts";

const Z_MS = 304;

export const GOALS: Readonly<Record<string, number>> = {
  ingest: 2400,
  memory: 280e6,
  stored: 66e6,
  needle_absent: 6,
  needle_part: 120,
  needle_rare: 12,
  regex: 60,
  count_all: 25,
  rate_filter: 50,
  json_metric: 12,
  logfmt_quantile: 60,
  bytes_topk: 25,
  tail_1000: 8,
  pattern: 50,
};

/** What a measure is compared by: times in the time of the yardstick, sizes as they are. */
export function scaled(name: string, measures: Measures): number {
  const value = measures[name]?.value ?? Number.NaN;
  const yardstick = measures[name]?.zstdMs ?? measures["zstd"]!.value;
  return isSize(name) ? value : (value * Z_MS) / yardstick;
}

export function isSize(name: string): boolean {
  return name === "memory" || name === "stored";
}

/** `reached`, or how many times as much it is. */
export function verdictOf(name: string, measures: Measures): string {
  const goal = GOALS[name];
  if (goal === undefined) return "";
  const ratio = scaled(name, measures) / goal;
  return ratio <= 1 ? "reached" : `${ratio.toFixed(1)} ×`;
}
