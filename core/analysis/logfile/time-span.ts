/**
 * Finds the earliest and latest timestamps in a log file. The exact answer needs a full scan,
 * because concatenated logs are not in time order. Sampling gives a cheaper estimate.
 */
import { toLanes } from "../../lib/bytes/timestamp-lanes.ts";
import type { LogFile } from "../../ports/log-file.ts";
import { LineBounds, LineSplitter } from "./line-splitter.ts";
import { LineTimestamper, type TimestamperState } from "./line-timestamper.ts";

export interface TimeSpan {
  /** The earliest timestamp, in Unix nanoseconds. */
  readonly first: bigint;
  /** The latest timestamp (inclusive), in Unix nanoseconds. */
  readonly last: bigint;
}

/**
 * Returns the exact time span by reading the whole log. `reader` must be newly opened. If the log
 * has no timestamps, both bounds are the file's modification time.
 */
export async function scanTimeSpan(
  reader: { readonly timestamper: LineTimestamper } & Pick<LineSplitter, "next">,
): Promise<TimeSpan> {
  const { seconds, nanos } = reader.timestamper.previousTime;
  let first = BigInt(seconds) * 1_000_000_000n + BigInt(nanos);
  let last = first;
  const bounds = new LineBounds();
  let buffer = new BigInt64Array(0);
  for (let text = await reader.next(); text !== undefined; text = await reader.next()) {
    bounds.split(text);
    if (buffer.length < bounds.count) buffer = new BigInt64Array(2 * bounds.count);
    const times = buffer.subarray(0, bounds.count);
    reader.timestamper.fill(text, bounds, times);
    for (const time of findMinMax(times)) {
      if (time < first) first = time;
      if (time > last) last = time;
    }
  }
  return { first, last };
}

const NEWLINE = 0x0a;
const SAMPLES = 16;
const SAMPLE_BYTES = 1 << 14;

/**
 * Returns the time spans of evenly spaced samples, the last of which is at the end of the file.
 * Returns none if the file is small or not seekable, or if a sample has missing or ambiguous
 * timestamps.
 */
export async function sampleTimeSpans(
  { size = 0, openAt }: LogFile,
  state: TimestamperState,
  { acceptsGuesses = false } = {},
) {
  const spans: TimeSpan[] = [];
  if (openAt === undefined || size < 4 * SAMPLES * SAMPLE_BYTES) return spans;
  const bounds = new LineBounds();
  for (let sample = 1; sample <= SAMPLES; sample++) {
    const stream = await openAt(Math.floor((size * sample) / SAMPLES) - SAMPLE_BYTES);
    try {
      const piece = await new LineSplitter(stream, SAMPLE_BYTES).next();
      // The first line is incomplete.
      const text = piece?.subarray(piece.indexOf(NEWLINE) + 1) ?? new Uint8Array(0);
      bounds.split(text);
      const times = new BigInt64Array(bounds.count);
      const timestamper = new LineTimestamper(state);
      timestamper.fill(text, bounds, times);
      // Missing or ambiguous timestamps can be resolved only by a full scan.
      if (bounds.count === 0 || !(timestamper.isCertain || acceptsGuesses)) return [];
      const [first, last] = findMinMax(times);
      spans.push({ first: first!, last: last! });
    } finally {
      stream.close();
    }
  }
  return spans;
}

/**
 * Returns [min, max], or [] for no input. Values are compared as 32-bit halves to avoid allocating
 * a BigInt per line.
 */
function findMinMax(times: BigInt64Array): bigint[] {
  const halves = toLanes(times);
  // `| 0` reads the high halves as signed. The low halves break a tie.
  const compare = (a: number, b: number) =>
    (halves[2 * a + 1]! | 0) - (halves[2 * b + 1]! | 0) || halves[2 * a]! - halves[2 * b]!;
  let min = 0;
  let max = 0;
  for (let row = 1; row < times.length; row++) {
    if (compare(row, max) > 0) max = row;
    else if (compare(row, min) < 0) min = row;
  }
  return times.length === 0 ? [] : [times[min]!, times[max]!];
}
