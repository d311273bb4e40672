/** The first and the last time in a log. All of it is read: logs that were concatenated are not in time order. */
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import { LineBounds } from "./line-splitter.ts";
import type { LogReader } from "./log-reader.ts";

export interface TimeSpan {
  /** Nanoseconds, both inclusive. */
  readonly first: bigint;
  readonly last: bigint;
}

/** Consumes a fresh reader. A log without lines has its modification time. */
export async function scanTimeSpan(reader: LogReader): Promise<TimeSpan> {
  const { seconds, nanos } = reader.clock.before;
  let first = BigInt(seconds) * 1_000_000_000n + BigInt(nanos);
  let last = first;
  const bounds = new LineBounds();
  for (let text = await reader.next(); text !== undefined; text = await reader.next()) {
    bounds.split(text);
    const times = new BigInt64Array(bounds.count);
    reader.clock.fill(text, bounds, times);
    for (const time of findMinMax(times)) {
      if (time < first) first = time;
      if (time > last) last = time;
    }
  }
  return { first, last };
}

/** Compares 32-bit halves, which needs no BigInt for each line. */
function findMinMax(times: BigInt64Array): bigint[] {
  const lanes = toLanes(times);
  const compare = (a: number, b: number) =>
    (lanes[2 * a + 1]! | 0) - (lanes[2 * b + 1]! | 0) || lanes[2 * a]! - lanes[2 * b]!;
  let min = 0;
  let max = 0;
  for (let row = 1; row < times.length; row++) {
    if (compare(row, max) > 0) max = row;
    else if (compare(row, min) < 0) min = row;
  }
  return times.length === 0 ? [] : [times[min]!, times[max]!];
}
