/** Finds the first difference between two results, apart from order, rounding and ties. */

import { printLabels } from "../../../core/lib/labels/labels.ts";
import type { Expr, VectorAggregation } from "../../../core/logql/syntax/ast.ts";
import { collectSelectors } from "../../../core/logql/syntax/visit.ts";
import type { Labels } from "../../../core/model/labels.ts";
import { type QueryResult, resultSeries, type StreamsResult } from "../../../core/model/result.ts";
import { printNanos } from "../../../core/model/time.ts";

/** A line or sample. A side is null if that server does not have it. */
export interface Difference {
  readonly time: string;
  readonly labels: string;
  readonly reference: string | null;
  readonly candidate: string | null;
}

/** Sums of floating-point numbers depend on their order. A count below 10⁹ must be exact. */
const RELATIVE_TOLERANCE = 1e-9;
const ABSOLUTE_TOLERANCE = 1e-12;

export function findDifference(
  reference: QueryResult,
  candidate: QueryResult,
  { expr, limit }: { expr: Expr | undefined; limit: number },
): Difference | undefined {
  if (expr && collectSelectors(expr).length === 0 && reference.kind !== "matrix") {
    // Loki gives the instant result of a constant, such as `1+1`, a wrong timestamp.
    const [left, right] = [reference, candidate].map(
      (result) => resultSeries(result)[0]?.values[0]?.toString() ?? null,
    );
    if (left === right) return undefined;
    return { time: "", labels: "{}", reference: left ?? null, candidate: right ?? null };
  }
  if (reference.kind !== candidate.kind) {
    if (countEntries(reference) + countEntries(candidate) === 0) return undefined;
    return {
      time: "",
      labels: "the result type",
      reference: reference.kind,
      candidate: candidate.kind,
    };
  }
  return reference.kind === "streams" && candidate.kind === "streams"
    ? findLineDifference(listLines(reference), listLines(candidate), limit)
    : findSampleDifference(
        listSamples(reference),
        listSamples(candidate),
        expr && findSelection(expr),
      );
}

export function countEntries(result: QueryResult): number {
  return result.kind === "streams"
    ? result.streams.reduce((sum, { entries }) => sum + entries.length, 0)
    : resultSeries(result).reduce((sum, { times }) => sum + times.length, 0);
}

interface Line {
  readonly time: bigint;
  readonly line: string;
  readonly labels: string;
}

function listLines({ streams }: StreamsResult): Line[] {
  return streams
    .flatMap((stream) => {
      const labels = printLabels(stream.labels);
      return stream.entries.map(({ time, line }) => ({ time, line, labels }));
    })
    .sort(compareLines);
}

/** Newest first, which is the order in which the limit applies. */
function compareLines(a: Line, b: Line): number {
  const compare = <T>(x: T, y: T) => Number(x > y) - Number(x < y);
  return compare(b.time, a.time) || compare(a.line, b.line) || compare(a.labels, b.labels);
}

function findLineDifference(
  reference: Line[],
  candidate: Line[],
  limit: number,
): Difference | undefined {
  const lastTime = reference[limit - 1]?.time;
  // Where the limit falls among lines with one timestamp, each server may return any of them.
  const tiedTime =
    lastTime === candidate[limit - 1]?.time && reference.length === candidate.length
      ? lastTime
      : undefined;
  for (let index = 0; index < Math.max(reference.length, candidate.length); index++) {
    const [left, right] = [reference[index], candidate[index]];
    const order = left && right ? compareLines(left, right) : left ? -1 : 1;
    const { time, labels, line } = (order <= 0 ? left : right)!;
    if (order === 0 || time === tiedTime) continue;
    const position = { time: printNanos(time), labels };
    const countAtTime = (lines: Line[]) => lines.filter((other) => other.time === time).length;
    if (
      left?.time === time &&
      right?.time === time &&
      countAtTime(reference) === countAtTime(candidate)
    ) {
      const print = (side: Line) =>
        left.labels === right.labels ? side.line : `${side.labels} ${side.line}`;
      return { ...position, reference: print(left), candidate: print(right) };
    }
    return { ...position, reference: order < 0 ? line : null, candidate: order < 0 ? null : line };
  }
  return undefined;
}

interface Sample {
  readonly timeMs: number;
  readonly labels: Labels;
  readonly value: number;
}

type Samples = ReadonlyMap<string, Sample>;

function listSamples(result: QueryResult): Samples {
  const samples = new Map<string, Sample>();
  for (const { labels, times, values } of resultSeries(result)) {
    const name = printLabels(labels);
    for (const [index, time] of times.entries()) {
      const timeMs = Math.round(time);
      let key = `${timeMs} ${name}`;
      // A sample that only one server returns twice is a difference too.
      while (samples.has(key)) key += "+";
      samples.set(key, { timeMs, labels, value: values[index]! });
    }
  }
  return samples;
}

function findSampleDifference(
  reference: Samples,
  candidate: Samples,
  selection: VectorAggregation | undefined,
): Difference | undefined {
  const isTie = selection && createTieTest(reference, candidate, selection);
  for (const [key, sample] of [...reference, ...candidate].sort(
    (a, b) => a[1].timeMs - b[1].timeMs,
  )) {
    const [left, right] = [reference.get(key), candidate.get(key)];
    if (left && right ? isClose(left.value, right.value) : isTie?.(sample)) continue;
    return {
      time: new Date(sample.timeMs).toISOString(),
      labels: printLabels(sample.labels),
      reference: left ? String(left.value) : null,
      candidate: right ? String(right.value) : null,
    };
  }
  return undefined;
}

/** Returns the `topk` or `bottomk` that chooses the series of the result. */
function findSelection(expr: Expr): VectorAggregation | undefined {
  if (expr.kind === "label-replace") return findSelection(expr.inner);
  if (expr.kind === "binary" && expr.right.kind === "literal") return findSelection(expr.left);
  if (expr.kind === "binary" && expr.left.kind === "literal") return findSelection(expr.right);
  if (expr.kind !== "vector-aggregation") return undefined;
  if (expr.op.startsWith("sort")) return findSelection(expr.inner);
  return /(top|bottom)k$/.test(expr.op) ? expr : undefined;
}

/** A sample is tied if its group is full on both servers, and it has the value of the last place. */
function createTieTest(
  reference: Samples,
  candidate: Samples,
  { op, parameter, grouping }: VectorAggregation,
) {
  const getGroup = ({ timeMs, labels }: Sample) =>
    `${timeMs} ${printLabels(labels.filter(([name]) => grouping && grouping.names.includes(name) !== grouping.without))}`;
  const pickLast = op === "bottomk" ? Math.max : Math.min;
  const lastValues = [reference, candidate].map(
    (samples) =>
      new Map(
        [...Map.groupBy([...samples.values()], getGroup)]
          .filter(([, members]) => members.length === parameter)
          .map(([group, members]) => [
            group,
            members.map(({ value }) => value).reduce((a, b) => pickLast(a, b)),
          ]),
      ),
  );
  return (sample: Sample) =>
    lastValues.every((values) => {
      const last = values.get(getGroup(sample));
      return last !== undefined && isClose(last, sample.value);
    });
}

function isClose(a: number, b: number): boolean {
  if (!Number.isFinite(a) || !Number.isFinite(b)) return Object.is(a, b);
  return (
    Math.abs(a - b) <= ABSOLUTE_TOLERANCE + RELATIVE_TOLERANCE * Math.max(Math.abs(a), Math.abs(b))
  );
}
