/**
 * Chooses the default range and step of a metric query over files, so that each line is counted
 * once.
 */

import type { TimeSpan } from "../../../core/analysis/logfile/time-span.ts";
import { nsToSeconds } from "../../../core/lib/go/civil-time.ts";
import { printGoDuration } from "../../../core/lib/go/duration.ts";
import type { Zone } from "../../../core/lib/go/zone.ts";
import type { Expr } from "../../../core/logql/syntax/ast.ts";
import { collectRanges } from "../../../core/logql/syntax/visit.ts";
import { defaultStep, type UserQuery } from "./user-query.ts";

/** Stays within Loki's limit on points per series. */
const POINTS_MAX = 10_000n;
const SECOND = 1_000_000_000n;

export interface FileSteps {
  readonly start: bigint;
  readonly end: bigint;
  readonly step: bigint;
}

/**
 * Without `--step`, the step equals the query's range, so that the points add up to all lines.
 * Without `--from` and `--to`, points are aligned to whole minutes, hours or days.
 */
export function chooseSteps(
  expr: Expr,
  { start, end, step: requestedStep }: Pick<UserQuery, "start" | "end" | "step">,
  { span, zone }: { span: TimeSpan; zone: Zone },
): FileSteps {
  const from = start ?? span.first;
  const to = end ?? span.last;
  const length = to > from ? to - from : 0n;
  const step = requestedStep ?? deriveStep(expr, from, length);
  const offset = BigInt(zone.at(nsToSeconds(from)).seconds) * SECOND;
  const alignUp = (time: bigint) => -floorTo(-(time + offset), step) - offset;
  // The first point looks back to `--from`, and not beyond.
  const first =
    start === undefined ? alignUp(from) : requestedStep === undefined ? start + step : start;
  const last = end ?? (start === undefined ? alignUp(to) : first + -floorTo(first - to, step));
  return { start: first < last ? first : last, end: last, step };
}

/** A warning if points are so far apart that some lines are in none. */
export function gapWarnings(expr: Expr, step: bigint): string[] {
  if (collectRanges(expr).every(({ range }) => range >= step)) return [];
  return [
    `points are ${printGoDuration(step)} apart, more than the query's [range], so lines between them are not counted: use a longer range, or --from and --to`,
  ];
}

function deriveStep(expr: Expr, from: bigint, length: bigint): bigint {
  const ranges = new Set(collectRanges(expr).map(({ range }) => range));
  const [range] = ranges;
  if (ranges.size !== 1 || range === undefined || range < SECOND / 1000n)
    return defaultStep(from, from + length);
  const multiple = length / range / POINTS_MAX + 1n;
  return range * multiple;
}

function floorTo(value: bigint, step: bigint): bigint {
  const rest = ((value % step) + step) % step;
  return value - rest;
}
