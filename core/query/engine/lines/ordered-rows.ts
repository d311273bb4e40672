/**
 * Produces a query's lines or samples in time order, by running the pipeline over each scanned
 * block and merging the results. With a limit, its memory follows that limit. Without one, it holds
 * about one block per stream. Equal timestamps are ordered by stream fingerprint, then by arrival.
 */

import type { MemoryReservation } from "../../../lib/concurrency/memory-budget.ts";
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import { labelValue } from "../../../lib/labels/labels.ts";
import { hashText } from "../../../logql/stages/decode-text.ts";
import { LabelSet } from "../../../logql/stages/label-set.ts";
import type { MatchedRows } from "../../../logql/stages/matched-rows.ts";
import type { RowRange } from "../../../logql/stages/stage-runner.ts";
import type { RangeAggregation } from "../../../logql/syntax/ast.ts";
import { compareBigInts } from "../../../model/bigints.ts";
import type { Block, StreamBlock, StreamId } from "../../../model/block.ts";
import type { StreamPass } from "../../../ports/log-source.ts";
import type { LineEntry } from "../../../ports/query-service.ts";
import { rowsWithin } from "../../../storage/chunk/merge.ts";
import { TENANT_ID } from "../multi-tenant.ts";
import { type LinePipeline, SamplePipeline } from "../operators/pipeline.ts";
import { scanMatchers } from "../plan/stream-matchers.ts";
import { readInPasses } from "../runtime/stream-passes.ts";
import { listDayWindows } from "../scan/day-windows.ts";
import type { QueryContext } from "../scan/query-context.ts";
import type { TimedRow } from "../scan/scanned-chunks.ts";
import type { ScanRequest } from "../spans/scan-request.ts";
import { readWithCache } from "./cached-rows.ts";
import { mergeRuns, type Run, type SortedBatch } from "./merge.ts";

export interface OrderedLine extends LineEntry {
  readonly labels: LabelSet;
  readonly stream: StreamId;
  /** The line number in its file, from 1, if requested. */
  readonly number?: number;
}

export interface OrderedSample {
  /** Unix nanoseconds. */
  readonly time: bigint;
  readonly value: number;
  readonly labels: LabelSet;
  readonly stream: StreamId;
  /** The bytes of the line that produced the sample, as a view into its block. */
  readonly line: Uint8Array;
}

/** What an operator needs in order to read the lines of a log query. */
export interface LinesInput {
  readonly pipeline: LinePipeline;
  readonly request: ScanRequest;
  readonly limit: number;
  readonly budget: MemoryReservation;
  readonly context: QueryContext;
}

/**
 * The size of a stream's first batch if the query has a limit. It is small because most blocks
 * contribute few lines, and it doubles with each batch.
 */
const FIRST_BATCH_LINES = 8;
/**
 * Each line of a batch may have labels of its own, which are far larger than the line's text. The
 * batches of all open blocks therefore share one line for this many bytes of the query's memory.
 */
const MEMORY_PER_BATCHED_LINE = 32 << 10;
/** Each batch searches the rest of its block again, so it may take at least this part of it. */
const MIN_BATCH_FRACTION = 1 / 16;
/**
 * Up to this limit, the merge accepts blocks ahead of their turn. A longer result is streamed in
 * order, because the merge would have to hold all of it.
 */
const MAX_CUTOFF_LINES = 20_000;
const PASS_BATCH_LINES = 1024;
/** Estimated heap sizes, apart from text. */
const RUN_OVERHEAD_BYTES = 512;
const ROW_OVERHEAD_BYTES = 16;
const PAIR_BYTES = 8;
const SYMBOL_BYTES = 48;
const LINE_OVERHEAD_BYTES = 120;
const LABEL_BYTES = 48;
const SAMPLE_BYTES = 200;

/** Estimates a line's heap size in bytes: its UTF-16 text, its labels and a fixed overhead. */
export function estimateLineMemory({ line, labels }: LineEntry): number {
  return LINE_OVERHEAD_BYTES + 2 * line.length + LABEL_BYTES * labels.labels.length;
}

export function estimateBatchMemory(lines: readonly LineEntry[]): number {
  return lines.reduce((sum, line) => sum + estimateLineMemory(line), 0);
}

/** Reads all batches into one array, and charges the lines to the budget. */
export async function collectLines<Line extends LineEntry>(
  batches: AsyncIterable<readonly Line[]>,
  budget?: MemoryReservation,
): Promise<Line[]> {
  const lines: Line[] = [];
  for await (const batch of batches) {
    budget?.reserve(estimateBatchMemory(batch));
    for (const line of batch) lines.push(line);
  }
  return lines;
}

/** Materializes a row, so that it can outlive its block. */
export function lineAt(rows: MatchedRows, index: number, stream: StreamId): OrderedLine {
  return { time: rows.time(index), line: rows.line(index), labels: rows.labelsOf(index), stream };
}

/**
 * Yields batches of the lines that pass the pipeline, in the request's direction, up to the limit.
 */
export async function* readOrderedLines(input: LinesInput): AsyncGenerator<readonly OrderedLine[]> {
  let found = 0;
  for (const window of listDayWindows(input.request, input.limit, () => found)) {
    const request = { ...input.request, ...window };
    for await (const lines of readFirstLines({ ...input, request, limit: input.limit - found })) {
      found += lines.length;
      yield lines;
    }
  }
}

/**
 * If the streams are read in passes, the first lines are known only after the last. A long result
 * cannot be held until then, so it is read in one pass.
 */
async function* readFirstLines(input: LinesInput): AsyncGenerator<readonly OrderedLine[]> {
  const { limit, budget, context } = input;
  if (limit > MAX_CUTOFF_LINES) return yield* readOrderedRows(input, LINES);
  const isForward = input.request.direction === "forward";
  const compare = (a: OrderedLine, b: OrderedLine) =>
    (isForward ? compareBigInts(a.time, b.time) : compareBigInts(b.time, a.time)) ||
    compareBigInts(streamRank(a.stream), streamRank(b.stream));
  const memory = budget.child();
  let first: OrderedLine[] = [];
  async function* read(pass: StreamPass) {
    const lastTime = first[limit - 1]?.time;
    const range =
      lastTime === undefined ? {} : isForward ? { through: lastTime + 1n } : { from: lastTime };
    const request = { ...input.request, ...range, pass };
    const batches = readOrderedRows({ ...input, request }, LINES);
    if (pass.count === 1) return yield* batches;
    const lines = await collectLines(batches, memory);
    first = first.concat(lines).sort(compare).slice(0, limit);
    memory.resize(estimateBatchMemory(first));
  }
  try {
    yield* readInPasses(read, { ...input.request, kind: "ordered" }, context);
    for (let start = 0; start < first.length; start += PASS_BATCH_LINES)
      yield first.slice(start, start + PASS_BATCH_LINES);
  } finally {
    memory.close();
  }
}

/** Turns a matching row into an item that can outlive its block. */
export interface RowItems<T> {
  readonly take: (rows: MatchedRows, index: number, input: StreamBlock) => T;
  readonly size: (item: T) => number;
  /** Like `size`, with what the item shares with its block or pipeline while those are alive. */
  readonly retainedSize: (item: T) => number;
}

const LINES: RowItems<OrderedLine> = {
  take: (rows, index, { stream }) => lineAt(rows, index, stream),
  size: estimateLineMemory,
  retainedSize: (line) =>
    line.labels.labels.reduce((sum, [, value]) => sum + 2 * value.length, estimateLineMemory(line)),
};

/** Reads the whole range at once, and yields the rows in any form. */
export function readOrderedRows<T extends TimedRow>(
  input: LinesInput,
  items: RowItems<T>,
): AsyncGenerator<readonly T[]> {
  const { request, limit, context } = input;
  if (limit > MAX_CUTOFF_LINES) return mergeRows(input, items);
  return readWithCache(
    {
      request,
      limit,
      size: items.retainedSize,
      read: (request, limit, listCached) =>
        mergeRows({ ...input, request, limit }, items, listCached),
    },
    context,
  );
}

async function* mergeRows<T extends TimedRow>(
  input: LinesInput,
  { take, size }: RowItems<T>,
  listCached?: () => readonly T[],
): AsyncGenerator<readonly T[]> {
  const { request, limit, budget, context } = input;
  const pacer = new Pacer(context.clock, context.signal);
  const cutoff = limit <= MAX_CUTOFF_LINES ? { time: undefined } : undefined;
  const batchLines = new WeakMap<StreamId, number>();
  const scanned = scanAsRuns({ ...request, cutoff, limit }, context, (block, rows) =>
    createRowReader(block, rows, input, take, batchLines),
  );
  const runs = listCached === undefined ? scanned : prependCached(scanned, listCached, request);
  const { direction } = request;
  yield* mergeRuns(runs, { direction, size, limit, cutoff, budget, pacer });
}

/** Adds a run of cached rows to a backward scan. They are known once the scan has begun. */
async function* prependCached<T extends TimedRow>(
  scanned: AsyncGenerator<Run<T>>,
  listCached: () => readonly T[],
  { through }: ScanRequest,
): AsyncGenerator<Run<T>> {
  try {
    const first = await scanned.next();
    const rows = listCached();
    const batches = [
      {
        count: rows.length,
        time: (index: number) => rows[index]!.time,
        rank: (index: number) => streamRank(rows[index]!.stream),
        item: (index: number) => rows[index]!,
      },
    ];
    if (rows.length > 0)
      yield { watermark: through, start: rows[0]!.time, bytes: 0, next: async () => batches.pop() };
    if (first.done) return;
    yield first.value;
    yield* scanned;
  } finally {
    await scanned.return(undefined);
  }
}

/**
 * Returns a function that produces a block's next batch of matching lines, or undefined at the end
 * of the block. `batchLines` has the size of each stream's last full batch, at which its next block starts.
 */
function createRowReader<T>(
  input: StreamBlock,
  { first, end }: RowRange,
  { pipeline, request, limit: total, budget, context }: LinesInput,
  take: RowItems<T>["take"],
  batchLines: WeakMap<StreamId, number>,
): Run<T>["next"] {
  const { stream } = input;
  const backward = request.direction === "backward";
  let rank: bigint | undefined;
  let limit = Number.isFinite(total)
    ? Math.min(total, batchLines.get(stream) ?? FIRST_BATCH_LINES)
    : Infinity;
  const minShare = Math.max(FIRST_BATCH_LINES, MIN_BATCH_FRACTION * (end - first));
  return async (openRuns) => {
    if (first >= end) return undefined;
    if (limit > minShare) {
      const share = budget.limitBytes / MEMORY_PER_BATCHED_LINE / openRuns;
      limit = Math.min(limit, Math.ceil(Math.max(minShare, share)));
    }
    const passed = await pipeline.run(input, { first, end }, { limit, backward });
    const { count, rows } = passed;
    context.stats.postFilterLines += count;
    // Shrink the range to the unread rows. A batch below the limit means that none are left.
    if (count < limit) first = end;
    else if (backward) end = rows[0]!;
    else first = rows[count - 1]! + 1;
    if (count === limit) batchLines.set(stream, limit);
    limit *= 2;
    const position = (index: number) => (backward ? count - 1 - index : index);
    return {
      count,
      time: (index) => passed.time(position(index)),
      rank: () => (rank ??= streamRank(stream)),
      item: (index) => take(passed, position(index), input),
    };
  };
}

/**
 * Ranks a stream for breaking timestamp ties. The tenant is included because streams of different
 * tenants can share a fingerprint, and pagination needs a deterministic order.
 */
export function streamRank({ fingerprint, labels }: StreamId): bigint {
  return (fingerprint << 32n) + BigInt(hashText(labelValue(labels, TENANT_ID)) >>> 0);
}

/**
 * Yields samples in time order, in the form that Loki's queriers expect from an ingester: a
 * pipeline error is reported in the sample's labels instead of being thrown.
 */
export async function* readOrderedSamples(
  aggregation: RangeAggregation,
  { from, through }: Pick<ScanRequest, "from" | "through">,
  context: QueryContext,
): AsyncGenerator<OrderedSample> {
  const { log } = aggregation.range;
  const pipeline = new SamplePipeline(aggregation, context, { keepsFailures: true });
  const matchers = scanMatchers([log]);
  const direction = "forward";
  const runs = scanAsRuns({ matchers, from, through, direction }, context, (input, range) => {
    const { stream, block } = input;
    let isRead = false;
    return async (): Promise<SortedBatch<OrderedSample> | undefined> => {
      if (isRead) return undefined;
      isRead = true;
      const { count, rows, labels, values } = await pipeline.run(input, range);
      context.stats.postFilterLines += count;
      const time = (index: number) => block.times[rows[index]!]!;
      const item = (index: number) => ({
        time: time(index),
        value: values[index]!,
        labels: labels instanceof LabelSet ? labels : labels[index]!,
        stream,
        line: block.text.subarray(block.starts[rows[index]!], block.ends[rows[index]!]),
      });
      return { count, time, rank: () => stream.fingerprint, item };
    };
  });
  const pacer = new Pacer(context.clock, context.signal);
  for await (const samples of mergeRuns(runs, { direction, size: () => SAMPLE_BYTES, pacer }))
    yield* samples;
}

/** Scans the requested blocks, and wraps each as a run: one sorted input of the merge. */
async function* scanAsRuns<T>(
  request: ScanRequest,
  context: QueryContext,
  reader: (block: StreamBlock, rows: RowRange) => Run<T>["next"],
): AsyncGenerator<Run<T>> {
  const isForward = request.direction === "forward";
  for await (const input of context.scanner.scan(request, context)) {
    const { times, rows, text, starts, ends, scattered } = input.block;
    const from = request.starts?.get(input.stream) ?? request.from;
    const range = rowsWithin(input.block, from, request.through);
    if (rows === 0 && input.watermark !== undefined) {
      const { watermark } = input;
      yield { watermark, start: watermark, bytes: 0, next: async () => undefined };
    }
    if (range.first === range.end) continue;
    // In-memory blocks can share one text buffer, so count only this block's part of it. If its
    // lines are `scattered` in the buffer, count the whole buffer.
    const textBytes = scattered ? text.length : ends[rows - 1]! - starts[0]!;
    yield {
      watermark: input.watermark ?? times[isForward ? 0 : rows - 1]!,
      start: times[isForward ? range.first : range.end - 1]!,
      bytes:
        RUN_OVERHEAD_BYTES +
        ROW_OVERHEAD_BYTES * rows +
        textBytes +
        estimateMetadataMemory(input.block),
      next: reader(input, range),
    };
  }
}

/** Estimates the memory of a block's structured metadata. Each pair may have a value of its own. */
function estimateMetadataMemory({ metadata, rows }: Block): number {
  if (metadata === undefined) return 0;
  const { symbols, pairStarts } = metadata;
  const pairs = pairStarts[rows]! - pairStarts[0]!;
  return PAIR_BYTES * pairs + SYMBOL_BYTES * Math.min(pairs, symbols.length);
}
