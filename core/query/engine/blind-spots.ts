/** Adds notes to the results of a server that reads only the bucket of a running Loki. */
import { printPromDuration } from "../../lib/go/duration.ts";
import { addWarning } from "../../model/stats.ts";
import { msToNs } from "../../model/time.ts";
import { asNote } from "../../model/warnings.ts";
import type { Clock } from "../../ports/clock.ts";
import { type LogSource, wrapSource } from "../../ports/log-source.ts";

export interface BlindSpots {
  /** Younger lines may still be in Loki's memory. */
  readonly flushedAfterMs: number;
  /** The parts of the bucket that are not read. */
  readonly notes: readonly string[];
}

export function withBlindSpotNotes(
  source: LogSource,
  { flushedAfterMs, notes }: BlindSpots,
  clock: Clock,
): LogSource {
  const delay = msToNs(flushedAfterMs);
  const recent = `this read-only server lacks the lines that Loki has not flushed, so the last ${printPromDuration(delay)} are incomplete`;
  return wrapSource((read, select) => {
    if (select.through > clock.now() - delay) addWarning(select.stats, asNote(recent));
    for (const text of notes) addWarning(select.stats, asNote(text));
    return read(source);
  });
}
