/**
 * Sizes over several days are asked for day by day and summed: so does Loki, whose answers count a stream, and a chunk
 * that crosses midnight, once for each day, in whole KiB. Within a day they are as exact as the chunks tell.
 */
import { DAY_MS } from "../../model/schema.ts";
import { nsOf } from "../../model/time.ts";

/** Both ends are part of it, Unix nanoseconds. */
export interface AskedTime {
  readonly start: bigint;
  readonly end: bigint;
  /** As `Select.wholeKb`. */
  readonly wholeKb?: boolean;
}

/** Longer times are asked for at one go: Loki refuses them unless its limits are raised. */
const DAYS_MAX = 32;
const DAY_NS = nsOf(DAY_MS);
/** An index counts in milliseconds: with less between them, two times that follow one another would share one. */
export const MS = nsOf(1);

export function byDay({ start, end }: AskedTime): readonly AskedTime[] {
  const midnightAfter = (time: bigint) => (time / DAY_NS + 1n) * DAY_NS;
  if (start < 0n || end < midnightAfter(start) || end - start > nsOf(DAYS_MAX * DAY_MS)) {
    return [{ start, end }];
  }
  const days: AskedTime[] = [];
  for (let from = start; from <= end; from = midnightAfter(from)) {
    const next = midnightAfter(from);
    days.push({ start: from, end: end < next ? end : next - MS, wholeKb: true });
  }
  return days;
}
