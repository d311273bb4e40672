/**
 * Executes a query task, usually on a worker thread. A task carries part of a query's input, which
 * this module decodes and runs through the query's pipelines. A metric task aggregates spans (time
 * ranges of one stream, such as chunks), a filter task returns their matching rows, and a text task
 * aggregates part of a log file.
 */

import { MemoryHolder, unlimitedMemory } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { Block, StreamBlock, StreamId } from "../../../model/block.ts";
import type { DeleteRequest } from "../../../model/delete-request.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { Codecs } from "../../../ports/codecs.ts";
import type { Span, StreamSpans } from "../../../ports/log-source.ts";
import { inlineWorkers, type ReadInput } from "../../../ports/workers.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import { copyRows } from "../../../storage/chunk/sort.ts";
import { DeleteFilter } from "../../../storage/deletes/filter.ts";
import { SpanDeleteFilter } from "../../../storage/deletes/filtered-source.ts";
import { openSpan, readBlockOrWarn } from "../../../storage/store/open-span.ts";
import { aggregateBlocks, type PartialResult } from "../operators/partial-aggregate.ts";
import { LinePipeline } from "../operators/pipeline.ts";
import { createBudget } from "../runtime/budget.ts";
import type { ScanContext } from "../runtime/context.ts";
import { BlockDecoder } from "../spans/block-decoder.ts";
import { readInOrder } from "../spans/ordered-scan.ts";
import {
  clipBlock,
  hasOverlappingBlocks,
  listSpans,
  overlapsWindow,
  type ScanWindow,
} from "../spans/scan-order.ts";
import { runExtractTask } from "./extract-task.ts";
import { runIndexTask } from "./index-task.ts";
import {
  type FilterResult,
  type FilterTask,
  MAX_MATCH_FRACTION,
  type MetricTask,
  type QueryTask,
  type TaskResult,
  type TaskSpan,
  type TaskStream,
  type TaskWorkers,
} from "./tasks.ts";
import { runTextTask } from "./text-task.ts";

/** What a task needs from its thread. */
export interface TaskDeps extends Pick<ScanContext, "clock"> {
  readonly codecs: Codecs;
  /** Requests a garbage collection on the worker thread. */
  readonly collect?: () => void;
}

type TaskContext = TaskDeps & ScanContext;

/** A garbage collection is requested after a task whose peak memory reached this size. */
const GC_THRESHOLD_BYTES = 16 << 20;

/** A span's matches are copied up to this size, whatever fraction of the span they are. */
const ALWAYS_COPIED_BYTES = 256 << 10;

/** Runs a task on the current thread. The result includes the task's own scan statistics. */
export function runTask(
  task: QueryTask,
  deps: TaskDeps,
  signal: AbortSignal,
  read?: ReadInput,
): Promise<TaskResult> {
  // The caller has reserved the memory for reading the chunks.
  const context = { ...deps, stats: newScanStats(), signal, memory: unlimitedMemory() };
  if (task.kind === "text") return runTextTask(task, context);
  if (task.kind === "index") return runIndexTask(task, context, read!);
  if (task.kind === "extract") return runExtractTask(task, context);
  return task.kind === "metric" ? runMetricTask(task, context) : runFilterTask(task, context);
}

/** Runs tasks on the calling thread. */
export function inlineExchange(deps: TaskDeps): TaskWorkers {
  return inlineWorkers((task, signal, read) => runTask(task, deps, signal, read));
}

async function runMetricTask(task: MetricTask, context: TaskContext): Promise<PartialResult> {
  const { plan, streams, maxMemoryBytes, claim } = task;
  const window: ScanWindow = { ...plan.scan, direction: "forward" };
  const decoder = new BlockDecoder(context, plan.literals);
  const spans = createTaskSpans(streams, window, decoder, context);
  const reservation = MemoryHolder.redeem(claim);
  try {
    const blocks = readStreams(spans, window, decoder, context);
    return await aggregateBlocks(blocks, plan, createBudget(maxMemoryBytes, reservation), context);
  } finally {
    reservation.close();
    if (reservation.peakBytes >= GC_THRESHOLD_BYTES) context.collect?.();
  }
}

/**
 * Yields the blocks of one stream after another. An aggregation needs no order across streams, so
 * blocks are merged only where they may contain duplicates.
 */
async function* readStreams(
  streams: readonly StreamSpans[],
  window: ScanWindow,
  decoder: BlockDecoder,
  context: TaskContext,
): AsyncGenerator<StreamBlock> {
  const pacer = new Pacer(context.clock, context.signal);
  // The stream that starts first is read first, so that an error usually names the earliest line.
  const sorted = streams
    .filter(({ spans }) => spans.length > 0)
    .sort((a, b) => Number(a.spans[0]!.minTime - b.spans[0]!.minTime));
  for (const { stream, spans } of sorted) {
    const handles = await spans[0]!.open();
    if (spans.length > 1 || hasOverlappingBlocks(handles, spans[0]!)) {
      // Reuse the first span's handles, so that the merge does not open it again.
      const opened = spans.with(0, { ...spans[0]!, open: async () => handles });
      const inputs = listSpans([[{ stream, spans: opened }]]);
      for await (const merged of readInOrder(inputs, window, context)) {
        yield merged;
        decoder.release(merged.block);
      }
      continue;
    }
    for (const handle of handles) {
      if (handle.rows === 0 || !overlapsWindow(handle, window)) continue;
      await pacer.step();
      const block = await readBlockOrWarn(handle, context.stats);
      if (block === undefined || block.rows === 0) continue;
      yield { stream, block };
      decoder.release(block);
    }
  }
}

async function runFilterTask(task: FilterTask, context: TaskContext): Promise<FilterResult> {
  const { log, literals, from, through, streams } = task;
  const { stats } = context;
  const pacer = new Pacer(context.clock, context.signal);
  const pipeline = new LinePipeline(log, context);
  const decoder = new BlockDecoder(context, literals);
  let rows = 0;
  let matchedRows = 0;

  /** Returns undefined as soon as too much has matched. */
  async function copyMatches({ stream, spans }: StreamSpans): Promise<Block[] | undefined> {
    const handles = (await spans[0]?.open()) ?? [];
    const spanBytes = handles.reduce((sum, { bytes }) => sum + bytes, 0);
    let allowedBytes = Math.max(ALWAYS_COPIED_BYTES, MAX_MATCH_FRACTION * spanBytes);
    const matches: Block[] = [];
    for (const handle of handles) {
      if (handle.rows === 0 || !overlapsWindow(handle, task)) continue;
      await pacer.step();
      const block = await readBlockOrWarn(handle, stats);
      rows += handle.rows;
      if (block === undefined || block.rows === 0) continue;
      const passed = await pipeline.run({ stream, block }, rowsWithin(block, from, through));
      matchedRows += passed.count;
      if (passed.count > 0) {
        const copy = copyRows(block, passed.rows);
        matches.push(copy);
        allowedBytes -= copy.text.length;
      }
      decoder.release(block);
      if (allowedBytes < 0) return undefined;
    }
    return matches;
  }

  const blocks: FilterResult["blocks"] = [];
  for (const input of createTaskSpans(streams, task, decoder, context))
    blocks.push(await copyMatches(input));
  return { blocks, rows, matchedRows, stats };
}

/**
 * Converts a task's serialized data to spans that can be scanned, and hides the rows that pending
 * delete requests cover.
 */
function createTaskSpans(
  streams: readonly TaskStream[],
  { from, through }: Pick<ScanWindow, "from" | "through">,
  { codecs: blockCodecs }: BlockDecoder,
  { codecs, stats }: TaskContext,
): StreamSpans[] {
  const filters = new Map<readonly DeleteRequest[], DeleteFilter>();
  const select = { from, through, stats };
  const createSpan = (taskSpan: TaskSpan, { labels }: StreamId) => {
    const { data, isCut, minTime, maxTime, isFilling } = taskSpan;
    const open = async () => {
      const handles = await openSpan(data, { codecs, blockCodecs, stats });
      return isCut ? handles.flatMap((handle) => clipBlock(handle, taskSpan)) : handles;
    };
    const span: Span = { kind: "memory", minTime, maxTime, isFilling, bytes: 0, open };
    const { deletes = [] } = data;
    if (deletes.length === 0) return [span];
    if (!filters.has(deletes)) filters.set(deletes, new DeleteFilter(deletes));
    const streamDeletes = filters.get(deletes)!.forStream(labels, from, through - 1n);
    return streamDeletes === undefined
      ? [span]
      : (new SpanDeleteFilter(streamDeletes, select, deletes).filterSpan(span) ?? []);
  };
  return streams.map(({ stream, spans }) => ({
    stream,
    spans: spans.flatMap((span) => createSpan(span, stream)),
  }));
}
