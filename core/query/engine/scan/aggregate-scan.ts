/**
 * Runs the scan of a metric query over spans (time ranges of one stream, such as chunks). Each
 * phase handles the rows that it can and passes the rest on:
 *
 * 1. Time ranges whose spans are unchanged since an earlier query are taken from the cache.
 * 2. Duplicate data from replicas is dropped, by comparing digests.
 * 3. Ingesters aggregate the rows that only they hold, and other queriers shares of the stored ones.
 * 4. Indexed rows are aggregated from the index's columns, or from cached columns of their text.
 * 5. Workers decode and aggregate the remaining lines.
 */

import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { Semaphore } from "../../../lib/concurrency/semaphore.ts";
import { numbersByLabels } from "../../../lib/labels/stream-numbers.ts";
import { maxBigInt, minBigInt } from "../../../model/bigints.ts";
import type { StreamId } from "../../../model/block.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { newScanStats } from "../../../model/stats.ts";
import type { StreamSpans } from "../../../ports/log-source.ts";
import { createTaskFetcher, type Partition, partitionSpans } from "../exchange/partition.ts";
import { Pushdown } from "../exchange/pushdown.ts";
import { type PeerQueriers, Spread } from "../exchange/spread.ts";
import { type MetricTask, TASK_BYTES, type TaskWorkers } from "../exchange/tasks.ts";
import { isIndexFailure } from "../groups/index-failure.ts";
import {
  createLeafRuns,
  mergeResult,
  type PartialResult,
  packResult,
} from "../operators/partial-aggregate.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import type { MetricScan } from "../plan/physical.ts";
import { withoutRanking } from "../plan/ranking.ts";
import { createBudget } from "../runtime/budget.ts";
import type { ScanContext } from "../runtime/context.ts";
import { taskInputBytes } from "../spans/prefetch.ts";
import type { ScanTarget, SourceSpan } from "../spans/scan-order.ts";
import {
  areDisjoint,
  byLow,
  clipSpan,
  listParts,
  listSpans,
  type OrderedSpan,
  widenToWholeMs,
} from "../spans/scan-order.ts";
import type { SpansInOrder } from "../spans/scan-ranges.ts";
import { IndexScan, locateChunks } from "./index-scan.ts";
import { aggregateLargePartition } from "./large-partition.ts";
import { aggregateWithCache, type PartialResultCache } from "./partial-results.ts";
import { dropDuplicates, findLikelyReplicas } from "./replicas.ts";

export interface AggregateOptions {
  readonly workers: TaskWorkers;
  /** The memory that one task may hold; 0 is no limit. */
  readonly maxMemoryBytes: number;
  /** Bounds the running tasks of all queries. */
  readonly permits?: Semaphore | undefined;
  /** Bytes of lines in a task. */
  readonly taskBytes?: number | undefined;
  readonly cache?: PartialResultCache | undefined;
  /** The other queriers, which can read this tenant's chunks. */
  readonly spread?: { readonly peers: PeerQueriers; readonly tenant: string } | undefined;
}

/** A task that reserves fewer bytes than this runs without a permit. */
const SEMAPHORE_BYPASS_BYTES = 1 << 20;
/** The fractions of the memory for queries that the chunks of one task, and of one scan, may take. */
const TASK_MEMORY_FRACTION = 1 / 4;
const SCAN_MEMORY_FRACTION = 1 / 2;
/** The number of spans whose digests are read concurrently. */
const DIGEST_BATCH = 2048;
/**
 * If more spans of a stream overlap than this, their rows are read as text instead of being checked
 * for duplicates in the index.
 */
const MAX_OVERLAPS = 16;
/** The number of spans or streams to process between chances to yield to the event loop. */
const SPANS_PER_STEP = 2048;
const STREAMS_PER_STEP = 256;

/**
 * Groups the sources' spans by stream, looks up their chunks in the index, and adds their samples
 * to `leaves`, the states of the query's range aggregations.
 */
export async function aggregateSources(
  found: readonly StreamSpans[][],
  plan: MetricScan,
  leaves: readonly LeafRun[],
  context: ScanContext,
  options: AggregateOptions,
): Promise<void> {
  const index = createIndexScan(plan, leaves, context, options);
  const inputs = listSpans(found);
  let streams = index.bypassReason ? await groupByStream(inputs, plan, context) : undefined;
  // If the query must read every line anyway, look up the index only when there are replicas to
  // deduplicate.
  if (streams === undefined || streams.some(({ spans }) => findLikelyReplicas(spans).length > 0)) {
    await locateChunks(inputs, context);
    // Group after the lookup, because grouping uses the exact bounds that the lookup finds.
    streams = await groupByStream(inputs, plan, context);
  }
  context.stats.streams += streams.length;
  await aggregateSpans(streams, plan, leaves, context, options, index);
}

/**
 * Aggregates spans into `leaves`. After a failure, the caller must abort the signal to
 * stop the remaining tasks.
 */
export async function aggregateSpans(
  streams: readonly SpansInOrder[],
  plan: MetricScan,
  leaves: readonly LeafRun[],
  context: ScanContext,
  options: AggregateOptions,
  index = createIndexScan(plan, leaves, context, options),
): Promise<void> {
  const scan = (uncached: readonly SpansInOrder[]) =>
    scanSpans(uncached, plan, leaves, context, options, index);
  await aggregateWithCache(streams, { plan, leaves, cache: options.cache, scan }, context);
}

function createIndexScan(
  plan: MetricScan,
  leaves: readonly LeafRun[],
  context: ScanContext,
  { cache, workers, permits, maxMemoryBytes }: AggregateOptions,
): IndexScan {
  const region = context.bypassesCache ? undefined : cache?.region.columns;
  return new IndexScan(plan.consumers, leaves, context, {
    columnCache: region && { region, workers, permits },
    threads: { workers, metric: { plan, maxMemoryBytes } },
  });
}

async function scanSpans(
  streamSpans: readonly SpansInOrder[],
  plan: MetricScan,
  leaves: readonly LeafRun[],
  context: ScanContext,
  options: AggregateOptions,
  index: IndexScan,
): Promise<void> {
  const pacer = new Pacer(context.clock, context.signal);
  const pushdown = new Pushdown();
  const targets: ScanTarget[] = [];
  const unclaimed = await dropReplicas(streamSpans, context, pacer);
  for (let position = 0; position < unclaimed.length; position++) {
    const distinct = unclaimed[position]!;
    unclaimed[position] = pushdown.claimWindows(distinct);
    if (unclaimed[position] !== distinct) await pacer.step();
  }
  const remoteResults = pushdown.start(plan).map(deferRejection);
  const spread = options.spread && Spread.create(unclaimed, options.spread, index);
  const finishShares = spread?.start(plan, context);
  const localStreams = spread?.own ?? unclaimed;
  for (let position = 0; position < localStreams.length; position++) {
    addTargets(localStreams[position]!, targets);
    if ((position + 1) % STREAMS_PER_STEP === 0) await pacer.step();
  }
  const timeRange = { low: plan.scan.from, high: plan.scan.through - 1n };
  await index.run(targets, timeRange);
  const unreadStreams = listUnreadSpans(localStreams, targets);
  for await (const result of runTasks(unreadStreams, plan, context, options))
    await mergeResult(result, leaves, context);
  const scanHere = (share: readonly SpansInOrder[], signal: AbortSignal) =>
    scanShare(share, plan, { ...context, signal }, options);
  remoteResults.push(...(finishShares?.(scanHere) ?? []).map(deferRejection));
  for (const result of remoteResults) await mergeResult(await result, leaves, context);
  index.finish();
}

/** Scans another querier's share into leaves of its own, because that querier may yet be first. */
function scanShare(
  share: readonly SpansInOrder[],
  whole: MetricScan,
  parent: ScanContext,
  { spread: _spread, ...options }: AggregateOptions,
): Promise<PartialResult> {
  const own = { ...parent, stats: newScanStats() };
  return aggregatePart(whole, own, options.maxMemoryBytes, (plan, leaves, context) => {
    const index = createIndexScan(plan, leaves, context, options);
    return scanSpans(share, plan, leaves, context, options, index);
  });
}

/**
 * Has `scan` fill new leaves with a part of the data, and returns their state. It gets the plan
 * without a ranking, whose counts are no part of that state.
 */
export function aggregatePart(
  whole: MetricScan,
  parent: ScanContext,
  maxMemoryBytes: number,
  scan: (plan: MetricScan, leaves: readonly LeafRun[], context: ScanContext) => Promise<void>,
): Promise<PartialResult> {
  const plan = { ...whole, consumers: whole.consumers.map(withoutRanking) };
  return parent.memory.child().use(async (memory) => {
    const leaves = createLeafRuns(plan, createBudget(maxMemoryBytes, memory));
    await scan(plan, leaves, { ...parent, memory });
    return packResult(plan, leaves, parent.stats);
  });
}

/**
 * Groups spans by stream and clips them to the scan's range, which may be minutes of a chunk that
 * covers hours.
 */
async function groupByStream(
  inputs: readonly SourceSpan[],
  { scan: { from, through } }: MetricScan,
  { clock, signal }: ScanContext,
): Promise<SpansInOrder[]> {
  if (inputs.length === 0) return [];
  const pacer = new Pacer(clock, signal);
  const bounds = widenToWholeMs({ low: from, high: through - 1n });
  const streamNumbers = numbersByLabels([inputs.map(({ stream }) => stream)])[0]!;
  const streams: { stream: StreamId; spans: OrderedSpan[] }[] = [];
  const add = ({ stream, span, age, chunk }: SourceSpan, streamNumber: number) => {
    // Streams are numbered in order of first appearance, so this number means a new stream.
    if (streamNumber === streams.length) streams.push({ stream, spans: [] });
    // Prefer the exact bounds from the index segment. Loki's index rounds to milliseconds, which
    // makes consecutive chunks of a busy stream appear to overlap.
    const { minTime, maxTime } = chunk ?? span!;
    if (maxTime < from || minTime >= through) return;
    const low = maxBigInt(minTime, bounds.low);
    const high = minBigInt(maxTime, bounds.high);
    if (low <= high) streams[streamNumber]!.spans.push({ span: span!, age, low, high, chunk });
  };
  for (let position = 0; position < inputs.length; position++) {
    add(inputs[position]!, streamNumbers[position]!);
    if (position % SPANS_PER_STEP === 0) await pacer.step();
  }
  for (const { spans } of streams) if (!areDisjoint(spans)) spans.sort(byLow);
  return streams.filter(({ spans }) => spans.length > 0);
}

/**
 * Cuts out of each stream's spans the time intervals that another replica also holds, as shown by
 * equal digests (checksums of the entries).
 */
async function dropReplicas(
  streamSpans: readonly SpansInOrder[],
  context: ScanContext,
  pacer: Pacer,
): Promise<SpansInOrder[]> {
  const remoteDigests = ({ span }: OrderedSpan) =>
    span.kind === "remote" ? span.digests : undefined;
  const readDigests = async (orderedSpan: OrderedSpan) => {
    try {
      const digests = await (orderedSpan.chunk?.digests(context) ?? remoteDigests(orderedSpan)!());
      return [orderedSpan, digests] as const;
    } catch (error) {
      if (!isIndexFailure(error)) throw error;
      return [orderedSpan, undefined] as const;
    }
  };
  const streams = [...streamSpans];
  for (let next = 0; next < streams.length;) {
    const batch: number[] = [];
    const candidates: OrderedSpan[] = [];
    for (; next < streams.length && candidates.length < DIGEST_BATCH; next++) {
      const { spans } = streams[next]!;
      if (areDisjoint(spans)) continue;
      const replicas = findLikelyReplicas(
        // Only indexed chunks and some remote spans have digests.
        spans.filter((orderedSpan) => orderedSpan.chunk ?? remoteDigests(orderedSpan)),
      );
      if (replicas.length === 0 || !FAST_PATHS.replicaDigests.take()) continue;
      batch.push(next);
      for (const span of replicas) candidates.push(span);
    }
    const digests = new Map(await Promise.all(candidates.map(readDigests)));
    for (const position of batch) {
      const { stream, spans } = streams[position]!;
      streams[position] = { stream, spans: await dropDuplicates(spans, digests, pacer) };
    }
  }
  return streams;
}

/**
 * Appends one target per span to `targets`, and lists the spans that overlap it. Past
 * `MAX_OVERLAPS`, the list is replaced by "many".
 */
function addTargets({ stream, spans }: SpansInOrder, targets: ScanTarget[]): void {
  // The earlier targets that may still overlap the next span.
  let active: ScanTarget[] = [];
  // A span that starts at or before this time overlaps a target already marked "many".
  let manyOverlapsUntil: bigint | undefined;
  const link = (target: ScanTarget, other: ScanTarget) => {
    target.overlaps ??= [];
    if (target.overlaps !== "many") target.overlaps.push(other.extent!);
  };
  const mayOverlap = !areDisjoint(spans);
  for (const extent of spans) {
    const { span, chunk, low } = extent;
    const overlaps =
      manyOverlapsUntil !== undefined && low <= manyOverlapsUntil ? "many" : undefined;
    const target: ScanTarget = { stream, chunk, span, extent, overlaps };
    targets.push(target);
    if (!mayOverlap) continue;
    active = active.filter((other) => other.extent!.high >= low);
    for (const other of active) {
      link(other, target);
      link(target, other);
    }
    active.push(target);
    if (active.length <= MAX_OVERLAPS) continue;
    for (const other of active.splice(0)) {
      const { high } = other.extent!;
      other.overlaps = "many";
      if (manyOverlapsUntil === undefined || high > manyOverlapsUntil) manyOverlapsUntil = high;
    }
  }
}

/**
 * Returns the spans that still have to be read after the index scan. `targets` has one element per
 * span of `streams`, in the same order.
 */
function listUnreadSpans(streams: readonly SpansInOrder[], targets: readonly ScanTarget[]) {
  const unread: SpansInOrder[] = [];
  let position = 0;
  for (const { stream, spans: streamSpans } of streams) {
    const spans: OrderedSpan[] = [];
    for (const { age, low, high } of streamSpans) {
      const target = targets[position++]!;
      const { span, chunk } = target;
      if (span === undefined) continue;
      const parts = listParts(target);
      if (parts === undefined) spans.push({ span, age, low, high, chunk });
      for (const part of parts ?? []) {
        const { minTime, maxTime } = part.chunk;
        const whole = { span: part.span, age, low: minTime, high: maxTime, chunk: part.chunk };
        spans.push(...clipSpan(whole, { low, high }));
      }
    }
    if (!areDisjoint(spans)) spans.sort(byLow);
    if (spans.length > 0) unread.push({ stream, spans });
  }
  return unread;
}

/**
 * Runs worker tasks concurrently, and yields their results in the order in which they were started.
 */
async function* runTasks(
  streams: readonly SpansInOrder[],
  plan: MetricScan,
  context: ScanContext,
  { workers, maxMemoryBytes, permits, taskBytes = TASK_BYTES }: AggregateOptions,
): AsyncGenerator<PartialResult> {
  const { stats, signal, clock, memory } = context;
  const pacer = new Pacer(clock, signal);
  const fetchPartition = createTaskFetcher(stats);
  const run = async (partition: Partition, bytes: number) => {
    memory.reserve(bytes);
    const task: MetricTask = {
      kind: "metric",
      plan,
      streams: await fetchPartition(partition),
      lineBytes: partition.lineBytes,
      maxMemoryBytes,
      claim: memory.claim,
    };
    const result = (await workers.run(task, signal)) as PartialResult;
    memory.release(bytes);
    return result;
  };
  const running: { readonly result: Promise<PartialResult>; readonly bytes: number }[] = [];
  for (const partition of partitionSpans(streams, { taskBytes, threadCount: workers.maxThreads })) {
    const spans = partition.ranges.flatMap((range) => range.spans);
    const bytes = spans.reduce((sum, { span }) => sum + taskInputBytes(span), 0);
    const limitBytes = memory.limitBytes;
    if (bytes > TASK_MEMORY_FRACTION * limitBytes) {
      while (running.length > 0) yield await running.shift()!.result;
      yield await aggregateLargePartition(partition, plan, maxMemoryBytes, context);
      continue;
    }
    // Keep one extra task in flight, so that its chunks are fetched while all workers are busy.
    while (
      running.length > workers.maxThreads ||
      running.reduce((sum, task) => sum + task.bytes, bytes) > SCAN_MEMORY_FRACTION * limitBytes
    )
      yield await running.shift()!.result;
    await pacer.step();
    const start = () => run(partition, bytes);
    const needsNoPermit = permits === undefined || bytes < SEMAPHORE_BYPASS_BYTES;
    const result = deferRejection(needsNoPermit ? start() : permits.run(start, signal));
    running.push({ result, bytes });
  }
  while (running.length > 0) yield await running.shift()!.result;
}

/** Suppresses the unhandled-rejection report for a promise that is awaited later. */
function deferRejection<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}
