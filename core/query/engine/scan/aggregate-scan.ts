/**
 * The scan of a metric query. Each step takes the rows that it can, and leaves the rest to the next:
 * replicas' copies are dropped, ingesters aggregate their own rows, the index serves what its columns
 * describe, and workers read the remaining text.
 */
import { Pacer } from "../../../lib/concurrency/pacer.ts";
import type { Semaphore } from "../../../lib/concurrency/semaphore.ts";
import {
  createTaskFetcher,
  type Partition,
  partitionSpans,
  type SpansInOrder,
} from "../exchange/partition.ts";
import { Pushdown } from "../exchange/pushdown.ts";
import { type MetricTask, TASK_BYTES, type TaskWorkers } from "../exchange/tasks.ts";
import { type MetricResult, mergeResult } from "../operators/partial-aggregate.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import type { MetricScan } from "../plan/physical.ts";
import type { ScanContext } from "../runtime/context.ts";
import { IndexScan, isIndexFailure, locateChunks } from "./index-scan.ts";
import { dropDuplicates, likelyReplicas } from "./replicas.ts";
import type { ScanTarget, SourceSpan } from "./scan-order.ts";
import { areDisjoint, byLow, inWholeMs, type OrderedSpan, StreamTable } from "./scan-order.ts";

export interface AggregateOptions {
  readonly workers: TaskWorkers;
  /** The memory that one task may hold; 0 is no limit. */
  readonly memoryBytesMax: number;
  /** Bounds the running tasks of all queries. */
  readonly permits?: Semaphore | undefined;
  /** Bytes of lines in a task. */
  readonly taskBytes?: number | undefined;
}

/** Smaller tasks bypass the semaphore. */
const SEMAPHORE_BYPASS_BYTES = 256 << 10;
/** Spans whose digests are read together. */
const DIGEST_BATCH = 2048;
/** Where more spans of a stream overlap at once, they are not compared row by row. */
const OVERLAPS_MAX = 16;
const SPANS_PER_STEP = 2048;

export async function aggregateSources(
  inputs: readonly SourceSpan[],
  plan: MetricScan,
  leaves: readonly LeafRun[],
  context: ScanContext,
  options: AggregateOptions,
): Promise<void> {
  const index = new IndexScan(plan.consumers, leaves, context);
  let streams = index.bypassReason ? await groupByStream(inputs, plan, context) : undefined;
  // A query that reads all text needs the index only for the digests of replicas.
  if (streams === undefined || streams.some(({ spans }) => likelyReplicas(spans).length > 0)) {
    await locateChunks(inputs, context);
    streams = await groupByStream(inputs, plan, context);
  }
  context.stats.streams += streams.length;
  await aggregateSpans(streams, plan, leaves, context, options, index);
}

/** Tasks keep running after a failure, until the caller aborts the signal. */
export async function aggregateSpans(
  all: readonly SpansInOrder[],
  plan: MetricScan,
  leaves: readonly LeafRun[],
  context: ScanContext,
  options: AggregateOptions,
  index = new IndexScan(plan.consumers, leaves, context),
): Promise<void> {
  const pacer = new Pacer(context.clock, context.signal);
  const pushdown = new Pushdown();
  const targets: ScanTarget[] = [];
  const local = await dropReplicas(all, context, pacer);
  for (let at = 0; at < local.length; at++) {
    const distinct = local[at]!;
    addTargets((local[at] = pushdown.take(distinct)), targets);
    if (local[at] !== distinct || at % 256 === 255) await pacer.step();
  }
  const remote = pushdown.start(plan).map(deferRejection);
  await index.run(targets);
  const text = remainingText(local, targets);
  for await (const result of runTasks(text, plan, context, options))
    await mergeResult(result, leaves, context);
  for (const result of remote) await mergeResult(await result, leaves, context);
}

/** Spans are clipped to the scan: a frontend asks for minutes of chunks that cover hours. */
async function groupByStream(
  inputs: readonly SourceSpan[],
  { scan: { from, through } }: MetricScan,
  { clock, signal }: ScanContext,
): Promise<SpansInOrder[]> {
  const pacer = new Pacer(clock, signal);
  const bounds = inWholeMs({ low: from, high: through - 1n });
  const table = new StreamTable();
  const add = ({ stream, span, age, chunk }: SourceSpan) => {
    // Loki's index has bounds in milliseconds, by which the chunks of a busy stream all overlap.
    const { minTime, maxTime } = chunk ?? span!;
    if (maxTime < from || minTime >= through) return;
    const low = minTime > bounds.low ? minTime : bounds.low;
    const high = maxTime < bounds.high ? maxTime : bounds.high;
    if (low <= high) table.get(stream).spans.push({ span: span!, age, low, high, chunk });
  };
  for (let at = 0; at < inputs.length; at += SPANS_PER_STEP) {
    inputs.slice(at, at + SPANS_PER_STEP).forEach(add);
    await pacer.step();
  }
  for (const { spans } of table.streams) if (!areDisjoint(spans)) spans.sort(byLow);
  return table.streams;
}

async function dropReplicas(
  all: readonly SpansInOrder[],
  context: ScanContext,
  pacer: Pacer,
): Promise<SpansInOrder[]> {
  const remoteDigests = ({ span }: OrderedSpan) =>
    span.kind === "remote" ? span.digests : undefined;
  const readDigests = async (it: OrderedSpan) => {
    try {
      return [it, await (it.chunk?.digests(context) ?? remoteDigests(it)!())] as const;
    } catch (error) {
      if (!isIndexFailure(error)) throw error;
      return [it, undefined] as const;
    }
  };
  const streams = [...all];
  for (let next = 0; next < streams.length; ) {
    const batch: number[] = [];
    const candidates: OrderedSpan[] = [];
    for (; next < streams.length && candidates.length < DIGEST_BATCH; next++) {
      const { spans } = streams[next]!;
      if (areDisjoint(spans)) continue;
      const own = likelyReplicas(spans.filter((it) => it.chunk ?? remoteDigests(it)));
      if (own.length > 0) batch.push(next);
      for (const span of own) candidates.push(span);
    }
    const digests = new Map(await Promise.all(candidates.map(readDigests)));
    for (const at of batch) {
      const { stream, spans } = streams[at]!;
      streams[at] = { stream, spans: await dropDuplicates(spans, digests, pacer) };
    }
  }
  return streams;
}

/** One target per span, each with the others that overlap it. */
function addTargets({ stream, spans }: SpansInOrder, targets: ScanTarget[]): void {
  let open: ScanTarget[] = [];
  let crowdedUntil: bigint | undefined;
  const link = (target: ScanTarget, other: ScanTarget) => {
    target.overlaps ??= [];
    if (target.overlaps !== "many") target.overlaps.push(other.extent!);
  };
  const mayOverlap = !areDisjoint(spans);
  for (const extent of spans) {
    const { span, chunk, low } = extent;
    const overlaps = crowdedUntil !== undefined && low <= crowdedUntil ? "many" : undefined;
    const target: ScanTarget = { stream, chunk, span, extent, overlaps };
    targets.push(target);
    if (!mayOverlap) continue;
    open = open.filter((other) => other.extent!.high >= low);
    for (const other of open) {
      link(other, target);
      link(target, other);
    }
    if (open.push(target) <= OVERLAPS_MAX) continue;
    for (const other of open.splice(0)) {
      const { high } = other.extent!;
      other.overlaps = "many";
      if (crowdedUntil === undefined || high > crowdedUntil) crowdedUntil = high;
    }
  }
}

/** What the index has left of the streams, whose spans have one target each. */
function remainingText(streams: readonly SpansInOrder[], targets: readonly ScanTarget[]) {
  let end = 0;
  return streams.flatMap(({ stream, spans: all }): SpansInOrder[] => {
    const left = targets.slice(end, (end += all.length)).filter(({ span }) => span !== undefined);
    const spans = left.map(({ extent, span }) => ({ ...extent!, span: span! }));
    return spans.length === 0 ? [] : [{ stream, spans }];
  });
}

/** Results come in the order of the tasks, whichever finishes first. */
async function* runTasks(
  streams: readonly SpansInOrder[],
  plan: MetricScan,
  { stats, signal, clock, memory }: ScanContext,
  { workers, memoryBytesMax, permits, taskBytes = TASK_BYTES }: AggregateOptions,
): AsyncGenerator<MetricResult> {
  const pacer = new Pacer(clock, signal);
  const fetchPartition = createTaskFetcher(stats);
  const run = async (partition: Partition, bytes: number) => {
    memory?.hold(bytes);
    const task: MetricTask = {
      kind: "metric",
      plan,
      streams: await fetchPartition(partition),
      lineBytes: partition.lineBytes,
      memoryBytesMax,
      ...(memory && { claim: memory.claim }),
    };
    const result = (await workers.run(task, signal)) as MetricResult;
    memory?.release(bytes);
    return result;
  };
  const running: Promise<MetricResult>[] = [];
  for (const partition of partitionSpans(streams, { taskBytes, width: workers.width })) {
    // One more than there are workers: its chunks are fetched while they work.
    if (running.length > workers.width) yield await running.shift()!;
    await pacer.step();
    const spans = partition.ranges.flatMap((range) => range.spans);
    const bytes = spans.reduce((sum, { span }) => sum + span.bytes, 0);
    const start = () => run(partition, bytes);
    const bypasses = permits === undefined || bytes < SEMAPHORE_BYPASS_BYTES;
    running.push(deferRejection(bypasses ? start() : permits.run(start, signal)));
  }
  while (running.length > 0) yield await running.shift()!;
}

/** The rejection is seen when the promise is awaited; until then it must not count as unhandled. */
function deferRejection<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}
