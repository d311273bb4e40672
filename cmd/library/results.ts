/** Converts query responses to the library's public types. */
import type { Labels } from "../../core/model/labels.ts";
import type { QueryResult } from "../../core/model/result.ts";
import type { QueryResponse } from "../cli/query/user-query.ts";
import type { Line, Series } from "./types.d.ts";

type OnWarning = (text: string) => void;

export async function* extractLines(
  response: QueryResponse,
  onWarning: OnWarning,
): AsyncGenerator<Line, void> {
  if (response.kind !== "lines") {
    throw new Error("the query gives numbers: series() has them");
  }
  // Lines of one stream share their labels.
  const cache = new WeakMap<Labels, Readonly<Record<string, string>>>();
  for await (const batch of response.lines) {
    for (const { time, labels, line } of batch) {
      let record = cache.get(labels);
      if (record === undefined) {
        record = Object.freeze(toRecord(labels));
        cache.set(labels, record);
      }
      yield { time: toDate(time), timeNs: time, labels: record, line };
    }
  }
  for (const warning of response.diagnostics.warnings) onWarning(warning);
}

export function extractSeries(response: QueryResponse, onWarning: OnWarning): Series[] {
  if (response.kind !== "metric") throw new Error("the query gives lines: lines() has them");
  for (const warning of response.diagnostics.warnings) onWarning(warning);
  return toSeries(response.result);
}

function toSeries(result: Exclude<QueryResult, { kind: "streams" }>): Series[] {
  const toPoint = (timeMs: number, value: number) => ({ time: new Date(timeMs), value });
  switch (result.kind) {
    case "scalar":
      return [{ labels: {}, points: [toPoint(result.timeMs, result.value)] }];
    case "vector":
      return result.samples.map(({ labels, timeMs, value }) => ({
        labels: toRecord(labels),
        points: [toPoint(timeMs, value)],
      }));
    case "matrix":
      return result.series.map(({ labels, times, values }) => ({
        labels: toRecord(labels),
        points: times.map((timeMs, index) => toPoint(timeMs, values[index]!)),
      }));
  }
}

function toDate(time: bigint): Date {
  return new Date(Number(time / 1_000_000n));
}

/** `fromEntries` treats a label named `__proto__` like any other. */
function toRecord(labels: Labels): Record<string, string> {
  return Object.fromEntries(labels);
}
