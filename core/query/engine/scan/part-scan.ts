/**
 * Divides the row groups of an ingester's parts into batches for ../groups/whole-runs.ts, and has a large scan
 * use all cores.
 *
 * One batch runs first as a trial, which shows whether the columns decide most rows, and how many series they
 * yield. The threads then take batch after batch. So does the calling thread, whose code is compiled and
 * whose cache may have the columns. It finally repeats the batches that are still running, so that it
 * never waits for a thread which is starting, busy or failing.
 */

import { toSharedMemory } from "../../../lib/bytes/copy.ts";
import { lowerBound } from "../../../lib/bytes/lower-bound.ts";
import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { deriveSignal } from "../../../lib/concurrency/scheduler.ts";
import { StreamClasses } from "../../../logql/stages/stream-classes.ts";
import type { StreamId } from "../../../model/block.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { RowGroup, RowMatch } from "../../../ports/chunk-index.ts";
import { SHARED_CACHE_BYTES, shareGroups } from "../../../storage/segment/shared-groups.ts";
import { scanIntoResult } from "../exchange/index-task.ts";
import type { IndexPlan, IndexResult, TaskWorkers } from "../exchange/tasks.ts";
import { type GroupEvaluator, MAX_BATCH_GROUPS } from "../groups/group-evaluator.ts";
import { classifyAll, type GroupTargets, type PartRuns } from "../groups/part-runs.ts";
import { type GroupScan, type OpenRows, scanWholeRuns } from "../groups/whole-runs.ts";
import { mergeResult } from "../operators/partial-aggregate.ts";
import { packedBytes } from "../operators/range/packed-series.ts";
import type { LabelUsage } from "../plan/label-usage.ts";
import type { Predicate } from "../plan/predicate.ts";
import type { ScanContext } from "../runtime/context.ts";
import { searchesForId } from "./id-filter.ts";

export interface PartUnit {
  readonly group: RowGroup;
  /** One element per consumer. */
  readonly labelPredicates: readonly Predicate[];
  readonly partRuns: PartRuns;
  /** Set if the group has been searched: the rows that are still open. */
  readonly matches?: readonly RowMatch[] | undefined;
}

export interface ThreadOptions extends Pick<IndexPlan, "metric"> {
  readonly workers: TaskWorkers;
}

interface Batch {
  readonly units: readonly PartUnit[];
  readonly rows: number;
}

interface Task extends Batch {
  /** Aborts when there is a result, which ends the other attempt. */
  readonly done: AbortController;
  result: IndexResult | undefined;
}

/** Scanning a row of the index takes about as long as this many bytes of lines. */
const LINE_BYTES_PER_ROW = 16;
/** The columns that another thread decodes, which no cache accounts for. */
const DECODED_ROW_BYTES = 16;
/** The memory of a class, whose labels share their strings with a stream. */
const CLASS_BYTES = 200;
/** A counted value costs this fraction of a series. */
const SERIES_PER_VALUE = 1 / 16;

/** One scan of the parts. */
export class PartScan {
  readonly #evaluator: GroupEvaluator;
  readonly #options: ThreadOptions | undefined;
  readonly #memory: MemoryReservation;
  readonly #classes: StreamId[] = [];
  readonly #classNumbers: StreamClasses<number>;
  readonly #open = new Map<PartUnit, OpenRows>();
  readonly #sharedTables = new Map<Float64Array, Float64Array>();
  /** False if most rows need their text, and would therefore be evaluated twice. */
  #evaluates: boolean;

  constructor(
    evaluator: GroupEvaluator,
    options: ThreadOptions | undefined,
    memory: MemoryReservation,
  ) {
    const usages = evaluator.consumers.map(({ usage }) => usage);
    this.#evaluator = evaluator;
    this.#options = options;
    this.#memory = memory;
    this.#classNumbers = new StreamClasses(
      joinNames(usages.map(({ required }) => required)),
      ({ labels, fingerprint }) => {
        memory.reserve(CLASS_BYTES);
        return this.#classes.push({ labels, fingerprint }) - 1;
      },
      joinNames(
        usages.map(({ required, inspected }) => (required === "all" ? inspected : required)),
      ),
    );
    this.#evaluates = evaluator.pipelines.every(({ fixedOutcome }) => fixedOutcome === undefined);
  }

  /**
   * Returns the units that have rows left for the scan by chunk. `scanOthers` is the calling thread's
   * other work, during which the threads go on.
   */
  async run(units: readonly PartUnit[], scanOthers: () => Promise<void>): Promise<PartUnit[]> {
    const batches = FAST_PATHS.wholeRuns.isEnabled ? this.#divide(units) : [];
    // The first and the last parts may reach beyond the query's range, so they make a poor trial.
    for (const trial of batches.splice(batches.length >> 1, 1)) await this.#scanHere(trial);
    const threads = this.#findThreads(batches);
    if (threads !== undefined) {
      await this.#share(batches, threads, scanOthers);
    } else {
      await scanOthers();
      for (const batch of batches) await this.#scanHere(batch);
    }
    return units.flatMap((unit) => {
      const open = this.#open.get(unit) ?? "failed";
      return open === "none" ? [] : { ...unit, matches: open === "failed" ? undefined : open };
    });
  }

  #divide(units: readonly PartUnit[]): Batch[] {
    const { maxBatchRows, maxSearchGroups } = this.#evaluator;
    const maxRows = Math.min(maxBatchRows, FAST_PATHS.indexTasks.thresholds.taskRows);
    const maxGroups = Math.min(maxSearchGroups, MAX_BATCH_GROUPS);
    const batches: { units: PartUnit[]; rows: number }[] = [];
    for (const unit of units) {
      let batch = batches.at(-1);
      if (batch === undefined || batch.rows >= maxRows || batch.units.length >= maxGroups)
        batches.push((batch = { units: [], rows: 0 }));
      batch.units.push(unit);
      batch.rows += unit.group.rows;
    }
    return batches;
  }

  /** Adds a batch to the query's own leaves. */
  async #scanHere({ units }: Batch): Promise<void> {
    if (!this.#evaluates) return;
    const evaluator = this.#evaluator;
    const scans = this.#listScans(units);
    const { open, evaluatedRows, textRows } = await this.#memory
      .child()
      .use((memory) => scanWholeRuns(scans, this.#classes, evaluator, memory));
    if (evaluatedRows > 0) FAST_PATHS.wholeRuns.uses++;
    this.#evaluates = 2 * textRows <= evaluatedRows;
    this.#keepOpen(units, open);
  }

  #listScans(units: readonly PartUnit[]): GroupScan[] {
    const { ambiguousMs } = this.#evaluator;
    const classify = (stream: StreamId) => this.#classNumbers.get(stream);
    return units.map(({ labelPredicates, partRuns }) => {
      const { source } = partRuns;
      const { firstMs, lastMs } = source;
      // The rows at the edge of a window are found by their order in time, which a range lacks.
      const edgeMs = ambiguousMs[lowerBound(ambiguousMs, firstMs, 0, ambiguousMs.length)];
      const hasRanges = this.#evaluates && (edgeMs === undefined || edgeMs > lastMs);
      const targets = hasRanges ? partRuns.describe(classify) : undefined;
      return { source, labelPredicates, targets };
    });
  }

  #keepOpen(units: readonly PartUnit[], open: readonly OpenRows[]): void {
    for (const [index, unit] of units.entries()) {
      const rows = open[index]!;
      this.#open.set(unit, rows);
      // Each match has up to two bitmaps.
      if (typeof rows !== "string") this.#memory.reserve(rows.length * (unit.group.rows >> 2));
    }
  }

  #findThreads(batches: readonly Batch[]): TaskWorkers | undefined {
    const { consumers, leaves, searches } = this.#evaluator;
    if (batches.length < 2 || !FAST_PATHS.indexTasks.isEnabled) return undefined;
    // A search for an ID reads one page of each part, which costs less than sending a task.
    if ((!this.#evaluates && searches === 0) || consumers.every(searchesForId)) return undefined;
    let series = this.#classes.length;
    for (const { seriesCount, valueCounts } of leaves)
      series = Math.max(series, seriesCount + SERIES_PER_VALUE * (valueCounts?.values.count ?? 0));
    if (this.#evaluates && series > FAST_PATHS.indexTasks.thresholds.maxSeries) return undefined;
    const rows = batches.reduce((sum, batch) => sum + batch.rows, 0);
    return this.#options?.workers.findThreads?.(LINE_BYTES_PER_ROW * rows);
  }

  /** Each batch has leaves of its own wherever it runs, so that sums do not depend on that. */
  async #share(
    batches: readonly Batch[],
    threads: TaskWorkers,
    scanOthers: () => Promise<void>,
  ): Promise<void> {
    const tasks = batches.map(
      (batch): Task => ({ ...batch, done: new AbortController(), result: undefined }),
    );
    let taken = 0;
    const feedThread = async () => {
      while (taken < tasks.length) {
        const bytes = SHARED_CACHE_BYTES + DECODED_ROW_BYTES * tasks[taken]!.rows;
        if (!this.#memory.tryReserveOptional(bytes)) return;
        const task = tasks[taken++]!;
        await this.#attempt(task, (context) => this.#runOnThread(task, threads, context)).finally(
          () => this.#memory.release(bytes),
        );
      }
    };
    // This thread has one of the cores. If a failure is not the other thread's own, it happens again
    // when this one repeats the batch.
    const feeding = Array.from({ length: threads.maxThreads - 1 }, () =>
      feedThread().catch(() => {}),
    );
    try {
      await scanOthers();
      const maxAhead = FAST_PATHS.indexTasks.thresholds.tasksAhead * threads.maxThreads;
      if (maxAhead === 0) await Promise.all(feeding);
      for (const [index, task] of tasks.entries()) {
        while (task.result === undefined) {
          const takesNew = taken < Math.min(tasks.length, index + maxAhead);
          const next = takesNew ? tasks[taken++]! : task;
          await this.#attempt(next, (context) => this.#runHere(next, context));
        }
        await this.#merge(task);
      }
    } finally {
      taken = tasks.length;
      for (const { done } of tasks) done.abort();
    }
  }

  /** Gives the task a result, unless another attempt is first. */
  async #attempt(task: Task, run: (context: ScanContext) => Promise<IndexResult>): Promise<void> {
    const { context } = this.#evaluator;
    const { done } = task;
    const signal = context.signal ? deriveSignal(context.signal, done.signal) : done.signal;
    try {
      const result = await run({ ...context, signal, stats: newScanStats() });
      signal.throwIfAborted();
      this.#memory.reserve(measureResult(result));
      task.result = result;
      done.abort();
    } catch (error) {
      if (!done.signal.aborted) throw error;
    }
  }

  get #plan(): IndexPlan {
    const { consumers } = this.#evaluator;
    return { consumers, metric: this.#options!.metric, claim: this.#memory.claim };
  }

  #runHere({ units }: Batch, context: ScanContext): Promise<IndexResult> {
    return scanIntoResult(this.#plan, this.#listScans(units), this.#classes, context);
  }

  async #runOnThread(
    { units, rows }: Batch,
    threads: TaskWorkers,
    context: ScanContext,
  ): Promise<IndexResult> {
    const scans = this.#listScans(units).map(({ labelPredicates, targets }, index) => ({
      labelPredicates,
      targets: targets && { ...targets, numbers: this.#toShared(targets), findClass: undefined },
      runTable: units[index]!.partRuns.source.runTable,
    }));
    const { shared, read } = shareGroups(
      units.map(({ group }) => group),
      context,
    );
    const classes = this.#evaluates ? this.#classes : [];
    const lineBytes = LINE_BYTES_PER_ROW * rows;
    const task = { ...this.#plan, groups: shared, scans, classes, lineBytes };
    const result = await threads.run({ kind: "index", ...task }, context.signal, read);
    FAST_PATHS.indexTasks.uses++;
    return result as IndexResult;
  }

  /** All tasks have the same tables of targets, which shared memory spares a copy for each. */
  #toShared(targets: GroupTargets): Float64Array {
    const { numbers } = targets;
    return this.#sharedTables.getOrInsertComputed(numbers, () => {
      classifyAll(targets);
      this.#memory.reserve(numbers.byteLength);
      return new Float64Array(toSharedMemory(new Uint8Array(numbers.buffer)).buffer);
    });
  }

  async #merge(task: Task): Promise<void> {
    const { leaves, context } = this.#evaluator;
    const result = task.result!;
    await mergeResult(result, leaves, context);
    if (result.valueCounts) leaves[0]!.getValueCounts().merge(result.valueCounts);
    this.#keepOpen(task.units, result.open);
    this.#memory.release(measureResult(result));
    task.result = undefined;
  }
}

function measureResult({ partials, valueCounts }: IndexResult): number {
  let bytes = valueCounts ? valueCounts.bytes.length + valueCounts.offsets.byteLength : 0;
  for (const { pairs } of valueCounts?.parts ?? []) bytes += pairs.byteLength;
  for (const [, series] of partials) bytes += packedBytes(series);
  return bytes;
}

function joinNames(sets: readonly LabelUsage["required"][]): LabelUsage["required"] {
  return sets.includes("all") ? "all" : new Set(sets.flatMap((names) => [...names]));
}
