/**
 * Offloads the filtering of a log query to worker threads. Spans (time ranges of one stream, such
 * as chunks) are batched into tasks, and the ordered merge receives only the rows that matched.
 */

import { FAST_PATHS } from "../../../model/fast-paths.ts";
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
import type { StreamSpan } from "../spans/ordered-scan.ts";
import { estimateLineBytes } from "../spans/scan-order.ts";
import {
  type FilterResult,
  type FilterTask,
  MAX_MATCH_FRACTION,
  type TaskStream,
  type TaskWorkers,
} from "./tasks.ts";

type Filter = Pick<FilterTask, "log" | "literals" | "from" | "through">;

/**
 * The size of a filter task as a fraction of the usual task size. Filter tasks are smaller so that
 * several fit in the prefetch window.
 */
const TASK_SIZE_FRACTION = 1 / 4;
const MAX_TASK_SPANS = 32;
/** The number of rows to scan before the fraction of matches is trusted. */
const SAMPLE_ROWS = 10_000;

/** The spans of one task. `blocks` is set when the task starts. */
interface Batch {
  readonly inputs: TaskInput[];
  lineBytes: number;
  blocks?: Promise<FilterResult["blocks"]>;
}

/** Creates and runs the filter tasks of one scan. */
export class FilterTaskBatcher {
  readonly #filter: Filter;
  readonly #workers: TaskWorkers;
  readonly #taskBytes: number;
  readonly #context: ScanContext;
  /** The size of the spans that were left to the calling thread. */
  #localBytes = 0;
  #scannedRows = 0;
  #matchedRows = 0;

  constructor(filter: Filter, workers: TaskWorkers, taskBytes: number, context: ScanContext) {
    this.#filter = filter;
    this.#workers = workers;
    this.#taskBytes = taskBytes;
    this.#context = context;
  }

  /**
   * Wraps spans so that opening one returns only its matching rows. Consecutive spans share a task,
   * which starts when any of them is opened. A span that is better read locally is returned as it
   * is.
   */
  wrapSpans(inputs: readonly StreamSpan[]): Span[] {
    if (!FAST_PATHS.filterTasks.isEnabled) return inputs.map(({ span }) => span);
    let batch: Batch = { inputs: [], lineBytes: 0 };
    return inputs.map(({ stream, span }) => {
      // A task would decode all blocks of the span, whereas the merge stops at the query's limit.
      if (span.kind === "memory" && span.isSparse) return span;
      const lineBytes = estimateLineBytes(span);
      // The first spans often contain enough lines to reach the query's limit.
      const isAmongFirstSpans =
        this.#localBytes < FAST_PATHS.filterTasks.thresholds.localFraction * this.#taskBytes;
      if (span.kind === "remote" || span.data === undefined || isAmongFirstSpans) {
        this.#localBytes += lineBytes;
        return span;
      }
      if (this.#isFull(batch)) batch = { inputs: [], lineBytes: 0 };
      batch.lineBytes += lineBytes;
      return this.#addToBatch(batch, { stream, span });
    });
  }

  #isFull({ inputs, lineBytes }: Batch): boolean {
    return lineBytes >= TASK_SIZE_FRACTION * this.#taskBytes || inputs.length >= MAX_TASK_SPANS;
  }

  #isFilterSelective(): boolean {
    if (this.#scannedRows <= SAMPLE_ROWS) return true;
    return this.#matchedRows <= MAX_MATCH_FRACTION * this.#scannedRows;
  }

  /** Returns a span that takes its rows from the result of the batch's task. */
  #addToBatch(batch: Batch, { stream, span }: TaskInput): Span {
    const position = batch.inputs.length;
    batch.inputs.push({ stream, span });
    const open = async () => {
      if (batch.blocks === undefined && !this.#isFilterSelective()) return await span.open();
      batch.blocks ??= this.#runTask(batch);
      const spanBlocks = (await batch.blocks)[position];
      if (spanBlocks === undefined) return await span.open();
      // The blocks are removed, or the batch would keep them in memory until the scan ends.
      return spanBlocks.splice(0).map(toBlockHandle);
    };
    if (span.kind === "memory") return deriveMemorySpan(span, { open });
    return deriveStoredSpan(span, { open });
  }

  async #runTask({ inputs, lineBytes }: Batch): Promise<FilterResult["blocks"]> {
    const { stats, signal } = this.#context;
    const streams = await Promise.all(inputs.map(fetchSpan));
    const task: FilterTask = { kind: "filter", ...this.#filter, streams, lineBytes };
    const result = (await this.#workers.run(task, signal)) as FilterResult;
    FAST_PATHS.filterTasks.uses++;
    addStats(stats, result.stats);
    this.#scannedRows += result.rows;
    this.#matchedRows += result.matchedRows;
    return result.blocks;
  }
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
