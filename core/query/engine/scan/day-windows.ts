/**
 * Cuts the time range of a log query with a limit into growing windows, so that the newest lines of
 * a month cost the index of a day. Windows end at midnight UTC, as index tables and segments do.
 */
import { maxBigInt, minBigInt } from "../../../model/bigints.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { msToNs } from "../../../model/time.ts";
import type { ScanRequest } from "../spans/scan-request.ts";
import { searchesForId } from "./id-filter.ts";

/** A range of up to this many days is not cut. */
const MIN_DAYS = 3;
/** The first window is extended by a day if it would be shorter than this part of one. */
const MIN_FIRST_FRACTION = 1 / 8;
/** The next window should hold the missing lines with this margin, at the rate seen so far. */
const MARGIN = 1.5;
/** Each window costs round trips, so together they grow by a factor within these bounds. */
const MIN_GROWTH = 1;
const MAX_GROWTH = 16;

/** Yields the windows in the query's direction. `countFound` tells the lines of those before. */
export function* listDayWindows(
  { from, through, direction, consumer }: ScanRequest,
  limit: number,
  countFound: () => number,
): Generator<{ from: bigint; through: bigint }> {
  const { isEnabled, thresholds } = FAST_PATHS.dayWindows;
  const day = msToNs(Math.max(1, Math.floor(thresholds.windowMs)));
  const isShort = through - from <= BigInt(MIN_DAYS) * day;
  // An ID is rarely found as often as the limit, and is ruled out for all days at once.
  if (!isEnabled || isShort || limit === Infinity || (consumer && searchesForId(consumer)))
    return yield { from, through };
  FAST_PATHS.dayWindows.uses++;
  const roundDown = (time: bigint) => time - (((time % day) + day) % day);
  let length = MIN_FIRST_FRACTION * Number(day);
  for (let done = 0; from < through && countFound() < limit;) {
    const step = BigInt(Math.ceil(length));
    const rest = through - from;
    if (direction === "forward") {
      const end = minBigInt(through, roundDown(from + step + day - 1n));
      yield { from, through: end };
      from = end;
    } else {
      const start = maxBigInt(from, roundDown(through - step));
      yield { from: start, through };
      through = start;
    }
    done += Number(rest - (through - from));
    const growth = (MARGIN * (limit - countFound())) / countFound();
    length = Math.max(done, Number(day)) * Math.min(MAX_GROWTH, Math.max(MIN_GROWTH, growth));
  }
}
