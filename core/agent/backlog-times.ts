/**
 * Gives the lines that a file already has the times written in them, as `lokits ingest` does.
 *
 * A server deduplicates equal lines with equal times, so lines that share a time are set a nanosecond
 * apart. The first of them is moved by its offset in the file, up to half a millisecond, so that a
 * restart among such lines does not use the same times again.
 */
import { LineTimestamper, type TimestampOptions } from "../analysis/logfile/line-timestamper.ts";
import type { Clock } from "../ports/clock.ts";
import type { TimeLines } from "./collector-hooks.ts";

const MAX_SHIFT_NS = 500_000;

export function createBacklogTimes(options: TimestampOptions, clock: Clock): TimeLines {
  const timestamper = LineTimestamper.create(options);
  let previous = { written: -1n, given: 0n };
  return (lines, offset) => {
    const times = new BigInt64Array(lines.count);
    if (!timestamper.hasFoundTimestamp) timestamper.learn(lines.text, lines);
    timestamper.fill(lines.text, lines, times);
    timestamper.advancePast(lines.text);
    const now = clock.now();
    return times.map((written, row) => {
      const isCoarse = written % 1_000_000n === 0n;
      const shift = isCoarse ? BigInt((offset + lines.starts[row]!) % MAX_SHIFT_NS) : 0n;
      let given = written === previous.written ? previous.given + 1n : written + shift;
      // A time in the future was written in another zone, and a server would reject it.
      if (given > now) given = clock.now();
      previous = { written, given };
      return given;
    });
  };
}
