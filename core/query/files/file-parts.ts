/** Metric queries over log files: pieces of their lines go to the workers as they are read, in any order of time. */
import { sortedByTime } from "../../chunk/sort.ts";
import { compileMatcher, matchesAll } from "../../labels/matcher.ts";
import { joinEvents } from "../../logfile/events.ts";
import { LineBounds } from "../../logfile/line-pieces.ts";
import type { LogReader } from "../../logfile/log-reader.ts";
import type { StreamBlock } from "../../model/block.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { ScanStats } from "../../model/stats.ts";
import type { TaskWorkers, TextResult } from "../exchange/tasks.ts";
import { mergeResult } from "../operators/partial-aggregate.ts";
import type { MetricScan } from "../plan/physical.ts";
import type { ScanContext, Scanner } from "../runtime/context.ts";
import { blockOf, type FileStream } from "./file-lines.ts";
import { runTextTask } from "./text-part.ts";

export interface FilePartsOptions {
  /** Other threads, which work beside this one. */
  readonly workers?: TaskWorkers;
  readonly memoryBytesMax?: number;
  /** Told of each part how many of its lines have no time. */
  readonly onUntimed?: (lines: number, untimed: number) => void;
}

/** Fewer bytes are counted sooner than another thread has started. */
const ALONE_BYTES = 32 << 20;
/** Parts that may wait for an earlier one. */
const WAITING_MAX = 16;

export function fileScanner(files: readonly FileStream[], options: FilePartsOptions = {}): Scanner {
  return {
    scan: ({ matchers }, { stats }) => fileBlocks(filesFor(files, matchers), stats),
    async aggregate(plan, leaves, context) {
      const own = filesFor(files, plan.scan.matchers);
      for await (const result of runTextTasks(own, plan, context, options)) {
        options.onUntimed?.(result.lines, result.untimed);
        await mergeResult(result, leaves, context);
      }
    },
  };
}

async function* runTextTasks(
  own: readonly FileStream[],
  plan: MetricScan,
  context: ScanContext,
  { workers, memoryBytesMax = 0 }: FilePartsOptions,
): AsyncGenerator<TextResult> {
  const { signal = NEVER } = context;
  const isMuch = own.reduce((sum, { bytes }) => sum + bytes, 0) > ALONE_BYTES;
  // This thread reads, and counts while the others are busy.
  const helpers = isMuch && workers ? workers.width - 1 : 0;
  let away = 0;
  /** In the order of the files: sums of numbers with a point depend on it. */
  const running: Promise<TextResult>[] = [];
  for (const file of own) {
    for await (const { text, reader } of piecesOf(file)) {
      const isSent = away < helpers;
      const task = {
        kind: "text",
        plan,
        stream: file.stream,
        // Our buffer is used again before the others are done.
        text: isSent ? text.slice() : text,
        clock: reader.clock.state,
        isMultiline: file.isMultiline === true,
        lineBytes: text.length,
        memoryBytesMax,
      } as const;
      if (isSent) {
        away++;
        const next = workers!.run(task, signal).finally(() => away--) as Promise<TextResult>;
        // Whoever takes it sees the failure; until then it must not count as unhandled.
        next.catch(() => {});
        running.push(next);
      } else {
        running.push(Promise.resolve(await runTextTask(task, context, signal)));
      }
      while (running.length > (away === 0 ? 0 : WAITING_MAX)) yield await running.shift()!;
    }
  }
  while (running.length > 0) yield await running.shift()!;
}

const NEVER = new AbortController().signal;

/** The same lines as blocks, for who looks at how a query goes. They come as the files have them. */
async function* fileBlocks(
  files: readonly FileStream[],
  stats: ScanStats,
): AsyncGenerator<StreamBlock> {
  const bounds = new LineBounds();
  for (const file of files) {
    for await (const { text, reader } of piecesOf(file)) {
      bounds.split(text);
      stats.headLines += bounds.count;
      stats.headBytes += text.length;
      if (bounds.count === 0) continue;
      if (file.isMultiline) joinEvents(text, bounds, reader.clock);
      yield { stream: file.stream, block: sortedByTime(blockOf(text, bounds, reader.clock)) };
    }
  }
}

export function filesFor(
  files: readonly FileStream[],
  matchers: readonly Matcher[],
): readonly FileStream[] {
  const compiled = matchers.map(compileMatcher);
  return files.filter(({ stream, isAny }) => isAny === true || matchesAll(compiled, stream.labels));
}

async function* piecesOf(
  file: FileStream,
): AsyncGenerator<{ readonly text: Uint8Array; readonly reader: LogReader }> {
  const reader = await file.open();
  try {
    for (;;) {
      const text = await reader.next();
      if (text === undefined) break;
      yield { text, reader };
    }
    file.done(reader);
  } finally {
    reader.close();
  }
}
