/** Describes where a process keeps its index, so that another process or a later start can compare. */

import type { Buckets } from "../objects/buckets.ts";

/** The start of a schema period, and the key prefix of its tables. */
export interface IndexPeriod {
  readonly fromMs: number;
  readonly prefix: string;
}

export function listIndexPeriods({ schema = [], all }: Buckets): IndexPeriod[] {
  return schema.map(({ fromMs, indexPrefix }) => {
    const bucket = all.find((bucket) => bucket.ownsChunk({ fromMs, throughMs: fromMs }));
    return { fromMs, prefix: (bucket?.indexPrefix ?? "") + indexPrefix };
  });
}

/** Periods that have not begun do not count, so that they can be rolled out. An empty list is unknown. */
export function differAt(
  timeMs: number,
  one: readonly IndexPeriod[],
  other: readonly IndexPeriod[],
): boolean {
  const findPrefix = (periods: readonly IndexPeriod[]) =>
    (periods.findLast(({ fromMs }) => fromMs <= timeMs) ?? periods[0]!).prefix;
  return one.length > 0 && other.length > 0 && findPrefix(one) !== findPrefix(other);
}
