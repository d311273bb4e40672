/**
 * Offloads the filtering of a log query to worker threads. Spans (time ranges of one stream, such
 * as chunks) are batched into tasks, and the ordered merge receives only the rows that matched.
 */
import type { Block } from "../../../model/block.ts";
import { addStats } from "../../../model/stats.ts";
import {
  deriveMemorySpan,
  deriveStoredSpan,
  type MemorySpan,
  type Span,
  type StoredSpan,
} from "../../../ports/log-source.ts";
import { toBlockHandle } from "../../../storage/store/open-span.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { StreamSpan } from "../scan/ordered-scan.ts";
import { estimateLineBytes } from "../scan/scan-order.ts";
import type { FilterResult, FilterTask, TaskStream, TaskWorkers } from "./tasks.ts";

type Filter = Pick<FilterTask, "log" | "literals" | "from" | "through">;

/**
 * The first spans, up to this fraction of the task size, are read on the calling thread, because
 * they often contain enough lines to reach the query's limit.
 */
const LOCAL_FRACTION = 1 / 2;
/**
 * The size of a filter task as a fraction of the usual task size. Filter tasks are smaller so that
 * several fit in the prefetch window.
 */
const TASK_SIZE_FRACTION = 1 / 4;
const MAX_TASK_SPANS = 32;
/**
 * If more than this fraction of the rows match, no further tasks are started: copying the matches
 * between threads would cost more than it saves.
 */
const MAX_MATCH_FRACTION = 0.3;
/** The number of rows to scan before the fraction of matches is trusted. */
const SAMPLE_ROWS = 10_000;

/** The spans of one task. `blocks` is set when the task starts. */
interface Batch {
  readonly inputs: TaskInput[];
  lineBytes: number;
  blocks?: Promise<Block[][]>;
}

/**
 * Returns a function that wraps spans so that opening one returns only its matching rows.
 * Consecutive spans share a task, which starts when any of them is opened.
 */
export function filterInTasks(
  filter: Filter,
  workers: TaskWorkers,
  taskBytes: number,
  { stats, signal }: ScanContext,
): (inputs: readonly StreamSpan[]) => Span[] {
  let localBytes = 0;
  let scannedRows = 0;
  let passedRows = 0;
  const run = async ({ inputs, lineBytes }: Batch) => {
    const streams = await Promise.all(inputs.map(fetchSpan));
    const task: FilterTask = { kind: "filter", ...filter, streams, lineBytes };
    const result = (await workers.run(task, signal)) as FilterResult;
    addStats(stats, result.stats);
    scannedRows += result.rows;
    for (const { rows } of result.blocks.flat()) passedRows += rows;
    return result.blocks;
  };
  const addToBatch = (batch: Batch, { stream, span }: TaskInput) => {
    const position = batch.inputs.push({ stream, span }) - 1;
    const open = async () => {
      const isSelective =
        scannedRows <= SAMPLE_ROWS || passedRows <= MAX_MATCH_FRACTION * scannedRows;
      if (batch.blocks === undefined && !isSelective) return await span.open();
      batch.blocks ??= run(batch);
      // Remove the blocks from the batch, which would otherwise keep them in memory until the scan
      // ends.
      return (await batch.blocks)[position]!.splice(0).map(toBlockHandle);
    };
    if (span.kind === "memory") return deriveMemorySpan(span, { open });
    return deriveStoredSpan(span, { open });
  };
  return (inputs) => {
    let batch: Batch = { inputs: [], lineBytes: 0 };
    return inputs.map(({ stream, span }) => {
      // A task would decode all blocks of the span, whereas the merge stops at the query's limit.
      if (span.kind === "memory" && span.isSparse) return span;
      const lineBytes = estimateLineBytes(span);
      if (
        span.kind === "remote" ||
        span.data === undefined ||
        localBytes < LOCAL_FRACTION * taskBytes
      ) {
        localBytes += lineBytes;
        return span;
      }
      if (
        batch.lineBytes >= TASK_SIZE_FRACTION * taskBytes ||
        batch.inputs.length >= MAX_TASK_SPANS
      )
        batch = { inputs: [], lineBytes: 0 };
      batch.lineBytes += lineBytes;
      return addToBatch(batch, { stream, span });
    });
  };
}

/** A span whose data can be sent to another thread. */
interface TaskInput extends StreamSpan {
  readonly span: StoredSpan | MemorySpan;
}

async function fetchSpan({ stream, span }: TaskInput): Promise<TaskStream> {
  const { labels, fingerprint } = stream;
  const { minTime, maxTime } = span;
  const data = await span.data!();
  return { stream: { labels, fingerprint }, spans: data ? [{ minTime, maxTime, data }] : [] };
}
