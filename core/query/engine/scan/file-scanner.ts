/**
 * Reads local log files for the query engine, in parts that consist of whole lines. A log query
 * gets one sequence of blocks per file, in file order rather than time order. For a metric query,
 * each part becomes a task that computes partial aggregates, on a worker thread if the input is
 * large.
 */

import { LineBounds } from "../../../analysis/logfile/line-splitter.ts";
import { joinEvents } from "../../../analysis/logfile/multiline.ts";
import type { RecordFormat } from "../../../analysis/logfile/records/record.ts";
import { fromUtf8, utf8Size } from "../../../lib/bytes/text.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { LogExpr } from "../../../logql/syntax/ast.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { sortedByTime } from "../../../storage/chunk/sort.ts";
import type { TaskWorkers, TextResult } from "../exchange/tasks.ts";
import { runTextTask } from "../exchange/text-task.ts";
import {
  type FileStream,
  hasColours,
  parseBlock,
  readFileParts,
  selectFiles,
  sumBytes,
} from "../files/file-reader.ts";
import { ParallelSelector, type SelectWorker } from "../files/parallel-selector.ts";
import { createSelectorWithoutJson, mayHaveJson } from "../files/prefixed-search.ts";
import { createRecordSelector, type RecordSelector } from "../files/record-selector.ts";
import { mergeResult } from "../operators/partial-aggregate.ts";
import { type LogConsumer, type MetricScan, planLogScan } from "../plan/physical.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { ScanRequest, SequenceBlock } from "../spans/scan-request.ts";
import type { Scanner } from "./query-context.ts";

/** Controls how a log query reads lines. */
export interface LineOptions {
  /** Whether to report line numbers. */
  readonly numbered?: boolean;
  /** Whether the statistics must count every line that was searched. */
  readonly isMeasured?: boolean;
  /**
   * Skips detecting per-line labels such as the level. Set it if neither the query nor the output
   * uses them.
   */
  readonly skipsLineLabels?: boolean;
  /** See `readsRecords`. */
  readonly hasRecordLabel?: boolean;
  /** Returns a slower form of the query, which replaces it on the parts that have colour codes. */
  readonly getColourAwareQuery?: (() => LogExpr) | undefined;
  readonly selectWorker?: SelectWorker;
}

interface FileScannerOptions extends LineOptions {
  readonly workers?: TaskWorkers;
  readonly maxMemoryBytes?: number;
  /** Called for each task of a metric query. */
  readonly onResult?: (result: TextResult) => void;
}

/** The maximum number of results queued behind an unfinished task. */
const MAX_QUEUED_RESULTS = 16;

/**
 * The pipeline tests selected lines again. So if they fill more than half of a part, this many
 * parts go to the pipeline without a selection.
 */
const PARTS_WITHOUT_SELECTION = 32;

/** Creates a Scanner in which each file is one stream. */
export function createFileScanner(
  files: readonly FileStream[],
  options: FileScannerOptions,
): Scanner {
  const sequences = ({ matchers, consumer }: ScanRequest, context: ScanContext) => {
    const selected = selectFiles(files, matchers);
    const chooseFilter = createFilterChooser(consumer, sumBytes(selected), options, context);
    return selected.map((file) => ({
      first: file.first,
      onDisorder: file.onDisorder,
      blocks: readBlocks(file, chooseFilter, options, context),
    }));
  };
  return {
    sequences,
    async *scan(request, context) {
      for (const { blocks } of sequences(request, context)) {
        for await (const { stream, block } of blocks) yield { stream, block: sortedByTime(block) };
      }
    },
    async aggregate(plan, leaves, context) {
      const selected = selectFiles(files, plan.scan.matchers);
      for await (const result of runTextTasks(selected, plan, context, options)) {
        options.onResult?.(result);
        await mergeResult(result, leaves, context);
      }
    },
  };
}

/** How one part of a file is filtered. */
interface PartFilter {
  /** Undefined if lines that do not match are needed too. */
  readonly selector: ParallelSelector | undefined;
  /** Set if another query replaces the requested one. */
  readonly log?: LogExpr;
}

function createFilterChooser(
  consumer: LogConsumer | undefined,
  inputBytes: number,
  { getColourAwareQuery, selectWorker: worker }: LineOptions,
  { clock }: ScanContext,
): (text: Uint8Array) => PartFilter {
  const options = { clock, worker, inputBytes };
  const plain = { selector: consumer && new ParallelSelector(consumer, options) };
  const withoutJson =
    consumer && FAST_PATHS.fileSelector.isEnabled
      ? createSelectorWithoutJson(consumer.log, options)
      : undefined;
  let colourAware: PartFilter | undefined;
  return (text) => {
    if (getColourAwareQuery === undefined || !hasColours(text))
      return withoutJson === undefined || mayHaveJson(text)
        ? plain
        : { selector: withoutJson, log: withoutJson.log };
    if (colourAware === undefined) {
      const log = getColourAwareQuery();
      colourAware = { log, selector: consumer && new ParallelSelector(planLogScan(log), options) };
    }
    return colourAware;
  };
}

/**
 * Yields one block per part of the file, omitting the lines that a selector can rule out from their
 * text alone.
 */
async function* readBlocks(
  file: FileStream,
  chooseFilter: (text: Uint8Array) => PartFilter,
  { numbered, isMeasured, skipsLineLabels, hasRecordLabel = false }: LineOptions,
  { stats, clock, signal }: ScanContext,
): AsyncGenerator<SequenceBlock> {
  const needsAllLines = numbered || isMeasured;
  const pacer = new Pacer(clock, signal);
  const bounds = new LineBounds();
  let lineCount = 0;
  let partsToSkip = 0;
  let byFields:
    | { format: RecordFormat | undefined; select: RecordSelector | undefined }
    | undefined;
  stats.streams++;
  for await (const input of readFileParts(file)) {
    await pacer.step();
    const { text, timestamper, isMultiline, csvRecords } = input;
    const { records } = timestamper.labels.state;
    const filter = chooseFilter(text);
    const hasWholeRows = !isMultiline || timestamper.csvDelimiter !== undefined;
    const canSelect = hasWholeRows && partsToSkip-- <= 0 && filter.selector !== undefined;
    const selector = canSelect && FAST_PATHS.fileSelector.take() ? filter.selector : undefined;
    // To number, count or join lines, all of them are split, and the selector is applied later.
    const selectsFirst = selector !== undefined && !needsAllLines && !isMultiline;
    const hasRecordBounds = !selectsFirst && !needsAllLines && csvRecords !== undefined;
    bounds.count = 0;
    if (selectsFirst) await selector.select(text, bounds, file.stream);
    else if (hasRecordBounds) bounds.addAll(csvRecords);
    else bounds.split(text);
    stats.headBytes += text.length;
    stats.headLines += bounds.count;
    const firstNumber = lineCount + 1;
    lineCount += bounds.count;
    let lineIndexByRow =
      isMultiline && !hasRecordBounds ? joinEvents(text, bounds, timestamper) : undefined;
    const trackKept = (rows: Uint32Array | undefined) => {
      if (numbered && rows) lineIndexByRow = rows.map((row) => lineIndexByRow?.[row] ?? row);
    };
    if (!selectsFirst) trackKept(selector?.local.narrow(text, bounds, file.stream));
    if (selector !== undefined && !selector.local.isExact && filter.log === undefined) {
      const format = hasRecordLabel ? records : undefined;
      if (byFields === undefined || byFields.format !== format)
        byFields = {
          format,
          select: createRecordSelector(selector.log, format, file.stream),
        };
      trackKept(byFields.select?.(text, bounds));
    }
    if (selector !== undefined && fillsMostOf(text, bounds)) partsToSkip = PARTS_WITHOUT_SELECTION;
    if (file.omitsHeader && records?.kind === "columns" && records.isCsv)
      trackKept(removeLine(records.headerLines.at(-1)!, text, bounds));
    if (bounds.count === 0) continue;
    const block = parseBlock(input, bounds, { hasLineLabels: !skipsLineLabels, hasRecordLabel });
    const lineNumber = (row: number) => {
      const index = lineIndexByRow?.[row] ?? row;
      return input.lineNumbers?.[index] ?? firstNumber + index;
    };
    yield {
      stream: file.stream,
      block,
      log: filter.log,
      lineNumber: numbered ? lineNumber : undefined,
    };
  }
}

/** Returns the original indexes of the other rows. */
function removeLine(line: string, text: Uint8Array, bounds: LineBounds): Uint32Array {
  const { starts, ends, count } = bounds;
  const size = utf8Size(line);
  const rows = new Uint32Array(count)
    .map((_, row) => row)
    .filter(
      (row) =>
        ends[row]! - starts[row]! !== size || fromUtf8(text, starts[row], ends[row]) !== line,
    );
  bounds.keep(rows);
  return rows;
}

function fillsMostOf(text: Uint8Array, { starts, ends, count }: LineBounds): boolean {
  let bytes = 0;
  for (let row = 0; row < count; row++) bytes += ends[row]! - starts[row]!;
  return 2 * bytes > text.length;
}

/**
 * Runs one task per part of a file. Results are yielded in file order, so that floating-point sums
 * are deterministic.
 */
async function* runTextTasks(
  files: readonly FileStream[],
  plan: MetricScan,
  context: ScanContext,
  { workers, maxMemoryBytes = 0 }: FileScannerOptions,
): AsyncGenerator<TextResult> {
  const isLarge = sumBytes(files) > FAST_PATHS.workerThreads.thresholds.minFileBytes;
  // The calling thread reads the files, and runs a task itself whenever all workers are busy.
  const threads = isLarge && workers ? workers.maxThreads - 1 : 0;
  let busyThreads = 0;
  const results: (TextResult | Promise<TextResult>)[] = [];
  for (const file of files) {
    const baseTask = { kind: "text", plan, stream: file.stream, maxMemoryBytes } as const;
    for await (const { text, timestamper, isMultiline } of readFileParts(file)) {
      const task = {
        ...baseTask,
        text,
        clock: timestamper.state,
        isMultiline,
        lineBytes: text.length,
      };
      if (busyThreads < threads) {
        busyThreads++;
        // Copy the text, because the reader reuses its buffer.
        const result = workers!.run({ ...task, text: text.slice() }, context.signal);
        // A failure is thrown when the result is awaited.
        result.finally(() => busyThreads--).catch(() => {});
        results.push(result as Promise<TextResult>);
      } else {
        results.push(await runTextTask(task, context));
      }
      // With no busy worker, every result is ready. Otherwise, wait only if the queue is too long.
      while (results.length > (busyThreads === 0 ? 0 : MAX_QUEUED_RESULTS))
        yield await results.shift()!;
    }
  }
  yield* results;
}
