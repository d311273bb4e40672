/**
 * Puts the lines of several logs into one run in time order, where each log keeps its own order: a line that was
 * written late stays where it lies, and draws none of the others back.
 */

import type { Run, SortedBatch } from "../operators/merge.ts";
import { mergeRuns } from "../operators/merge.ts";
import type { OrderedLine } from "../operators/ordered-rows.ts";
import { lineMemory } from "../operators/ordered-rows.ts";

/** A line of a log file. */
export interface FileLine extends OrderedLine {
  /** From 1; where it was asked for. */
  readonly number?: number;
  /** Lines of one group stay together: a match and its neighbours. */
  readonly group?: number;
  readonly match?: boolean;
}

/** The lines that one log has for a query, top to bottom. */
export interface LineQueue {
  /** The first time in the log, nanoseconds: until then it need not be opened. */
  readonly first: bigint;
  read(): AsyncIterable<readonly FileLine[]>;
}

export async function* inOneOrder(
  queues: readonly LineQueue[],
): AsyncGenerator<readonly FileLine[]> {
  const [only, ...others] = queues;
  if (only === undefined) return;
  if (others.length === 0) {
    yield* only.read();
    return;
  }
  const runs = queues.map(fileRun).sort((a, b) => Number(a.start - b.start));
  yield* mergeRuns(runs, { direction: "forward", size: lineMemory });
}

/** A line sorts by the latest timestamp so far in its log, and the lines of a group by the first's. */
function fileRun(queue: LineQueue, index: number): Run<FileLine> {
  const batches = queue.read()[Symbol.asyncIterator]();
  const rank = BigInt(index);
  let latest = queue.first;
  let key = latest;
  let lastGroup: number | undefined;
  const next = async (): Promise<SortedBatch<FileLine> | undefined> => {
    const { value: lines, done } = await batches.next();
    if (done === true) return undefined;
    const keys = lines.map(({ time, group }) => {
      if (time > latest) latest = time;
      if (group === undefined || group !== lastGroup) key = latest;
      lastGroup = group;
      return key;
    });
    return {
      count: lines.length,
      time: (at) => keys[at]!,
      rank: () => rank,
      item: (at) => lines[at]!,
    };
  };
  return { watermark: queue.first, start: queue.first, bytes: 0, next };
}
