/**
 * Presents files oldest first. Many consoles export the newest record first, and some in no order.
 * Such a file is recognised by its start and sorted when it is opened. A program's own log keeps
 * its order, because that tells more than timestamps that are slightly off.
 */

import { LineBounds } from "../../../core/analysis/logfile/line-splitter.ts";
import { LineTimestamper } from "../../../core/analysis/logfile/line-timestamper.ts";
import type { LogReader } from "../../../core/analysis/logfile/log-reader.ts";
import { joinEvents } from "../../../core/analysis/logfile/multiline.ts";
import type { NumberedLine } from "../../platform/line-sort.ts";
import type { Progress } from "../../terminal/progress.ts";

/** "kept" is the order of a file that is oldest first, or that must not be sorted. */
export type Order = "kept" | "newest-first" | "unordered";

export interface SortOptions {
  readonly createProgress?: (() => Progress) | undefined;
  /** Ends the reading, as if the file ended there. */
  readonly signal?: AbortSignal | undefined;
}

const SAMPLE_LINES = 1000;
const SAMPLE_BYTES = 1 << 20;
/** This many steps in time are no accident. */
const CONVINCING_STEPS = 8;
/** A log is newest first if it has more than this many backward steps for each forward one. */
const BACKWARD_RATIO = 3;
/** Sorts the lines above the first timestamp, such as a header, before all others. */
const HEADER_TIME = -(2n ** 63n);
const NEWLINE = 0x0a;

/**
 * Judges by the first batch, which it does not consume. Returns undefined if that is too little and
 * the file can be read again.
 */
export function detectOrderInHead(reader: LogReader): Order | undefined {
  const { head, file, isMultiline } = reader;
  if (head === undefined || !canSort(reader)) return "kept";
  const canReadMore = file.size !== undefined && file.size !== head.length;
  if (file.size !== undefined && isTable(reader)) return undefined;
  const steps = new StepCounter();
  const timestamper = new LineTimestamper(reader.timestamper.state);
  steps.add(parseRows(head, { timestamper, isMultiline }, SAMPLE_LINES));
  if (canReadMore && steps.forward + steps.backward < CONVINCING_STEPS) return undefined;
  return judgeOrder(reader, steps, timestamper.untimed);
}

/** Consumes the start of the file. */
export async function detectOrder(reader: LogReader): Promise<Order> {
  const steps = new StepCounter();
  for (let bytes = 0; bytes < SAMPLE_BYTES;) {
    const text = await reader.next();
    if (text === undefined) break;
    steps.add(parseRows(text, reader));
    bytes += text.length;
  }
  return canSort(reader) ? judgeOrder(reader, steps, reader.timestamper.untimed) : "kept";
}

function judgeOrder(
  reader: LogReader,
  { forward, backward, timed }: StepCounter,
  untimed: number,
): Order {
  if (backward === 0) return "kept";
  // Sorting waits for the end of the input, so a pipe that may be live needs strong evidence.
  const mayBeLive = reader.file.size === undefined && !reader.isDocument;
  if (isTable(reader) && !mayBeLive) return backward > forward ? "newest-first" : "unordered";
  const isCsv = reader.timestamper.csvDelimiter !== undefined;
  const isConvincing =
    backward >= CONVINCING_STEPS || (mayBeLive ? isCsv && forward === 0 : 2 * backward >= timed);
  // If most lines have no time, the dates are only something that a program printed.
  const isNewestFirst =
    isConvincing && timed > untimed && backward > (isCsv ? 1 : BACKWARD_RATIO) * forward;
  return isNewestFirst ? "newest-first" : "kept";
}

/** Whether the file lists the results of a query, in whichever order that gave them. */
function isTable({ isSplit, timestamper }: LogReader): boolean {
  return isSplit || timestamper.csvDelimiter !== undefined;
}

/** Lines cannot be moved if their dates or columns depend on the lines above them. */
function canSort({ timestamper, records }: LogReader): boolean {
  const hasDirectives = records?.kind === "columns" && records.hasDirectives;
  return timestamper.hasFoundTimestamp && !timestamper.state.infersDatesFromOrder && !hasDirectives;
}

/** Reads the whole file, and makes the reader start again with the sorted lines. */
export async function sortByTime(
  reader: LogReader,
  order: Order,
  { createProgress, signal }: SortOptions,
): Promise<void> {
  const { LineSort } = await import("../../platform/line-sort.ts");
  // Many files may be merged at once, so each keeps little in memory.
  const sort = new LineSort({ residentBytes: 1 << 20 });
  const progress = createProgress?.();
  // Simultaneous events are listed newest first too. A line without a time stays below its event.
  const direction = order === "newest-first" ? -1 : 1;
  let event = { time: HEADER_TIME, rank: 0 };
  let earliest: bigint | undefined;
  let linesBefore = 0;
  try {
    for (let text = await reader.next(); text && !signal?.aborted; text = await reader.next()) {
      const { bounds, times, hasOwnTime, firstLines, lineCount } = parseRows(text, reader);
      const copy = text.slice();
      for (let row = 0; row < bounds.count; row++) {
        const number = linesBefore + (firstLines?.[row] ?? row) + 1;
        if (hasOwnTime[row] === 1) {
          event = { time: times[row]!, rank: direction * number };
          if (earliest === undefined || event.time < earliest) earliest = event.time;
        }
        sort.add({
          stream: 0,
          time: event.time,
          rank: event.rank,
          number,
          text: copy.subarray(bounds.starts[row], bounds.ends[row]),
        });
      }
      linesBefore += lineCount;
      await sort.pauseIfDue();
      progress?.add({ bytes: text.length, items: lineCount, totalBytes: reader.file.size ?? 0 });
    }
    const batches = sort.finish();
    const next = () => {
      const { done, value } = batches.next();
      return done ? undefined : joinLines(value);
    };
    reader.replay({ next, close: () => sort.close() }, earliest ?? 0n);
  } catch (error) {
    sort.close();
    reader.close();
    throw error;
  } finally {
    progress?.done();
  }
}

function joinLines(lines: readonly NumberedLine[]) {
  const size = lines.reduce((sum, { text }) => sum + text.length + 1, 0);
  const text = new Uint8Array(size).fill(NEWLINE);
  const lineNumbers: number[] = [];
  let offset = 0;
  for (const line of lines) {
    text.set(line.text, offset);
    const end = offset + line.text.length;
    // A record may span several lines.
    for (let { number } = line; offset <= end; offset = text.indexOf(NEWLINE, offset) + 1)
      lineNumbers.push(number++);
  }
  return { text, lineNumbers };
}

/** Reads the whole file, and returns its earliest timestamp or `latest`, whichever is earlier. */
export async function findEarliest(reader: LogReader, latest: bigint): Promise<bigint> {
  let earliest = latest;
  for (let text = await reader.next(); text !== undefined; text = await reader.next())
    for (const time of parseRows(text, reader).times) if (time < earliest) earliest = time;
  return earliest;
}

function parseRows(
  text: Uint8Array,
  { timestamper, isMultiline }: Pick<LogReader, "timestamper" | "isMultiline">,
  limit?: number,
) {
  const bounds = new LineBounds();
  bounds.split(text, limit);
  const lineCount = bounds.count;
  const firstLines = isMultiline ? joinEvents(text, bounds, timestamper) : undefined;
  const times = new BigInt64Array(bounds.count);
  const hasOwnTime = new Uint8Array(bounds.count);
  timestamper.fill(text, bounds, times, hasOwnTime);
  return { bounds, times, hasOwnTime, firstLines, lineCount };
}

class StepCounter {
  forward = 0;
  backward = 0;
  timed = 0;
  #previous: bigint | undefined;

  add({ times, hasOwnTime }: ReturnType<typeof parseRows>): void {
    for (const flag of hasOwnTime) this.timed += flag;
    for (const time of times) {
      if (time > (this.#previous ?? time)) this.forward++;
      if (time < (this.#previous ?? time)) this.backward++;
      this.#previous = time;
    }
  }
}
