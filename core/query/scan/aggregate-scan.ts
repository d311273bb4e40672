/**
 * The scan of a metric query. Each step takes the rows that it can, and leaves the rest to the next:
 * replicas' copies are dropped, ingesters aggregate their own rows, the index serves what its columns
 * describe, and workers read the remaining text.
 */
import { Pacer } from "../../concurrency/pacer.ts";
import type { Semaphore } from "../../concurrency/semaphore.ts";
import type { IndexedChunk } from "../../ports/chunk-index.ts";
import type { Span } from "../../ports/log-source.ts";
import {
  inReadingOrder,
  type Partition,
  partitionRanges,
  type SpansInOrder,
  taskFetcher,
  totalLineBytes,
} from "../exchange/partition.ts";
import { Pushdown } from "../exchange/pushdown.ts";
import { type MetricTask, TASK_BYTES, type TaskWorkers } from "../exchange/tasks.ts";
import { type MetricResult, mergeResult } from "../operators/partial-aggregate.ts";
import type { LeafRun } from "../operators/range/leaf.ts";
import type { MetricScan } from "../plan/physical.ts";
import type { ScanContext } from "../runtime/context.ts";
import type { Extent } from "./index-scan.ts";
import { IndexScan, isIndexFailure, locateChunks, type ScanTarget } from "./index-scan.ts";
import { dropDuplicates, likelyReplicas } from "./replicas.ts";
import { areDisjoint, byLow, type OrderedSpan } from "./scan-order.ts";

export interface AggregateOptions {
  readonly workers: TaskWorkers;
  /** The memory that one task may hold; 0 is no limit. */
  readonly memoryBytesMax: number;
  /** Bounds the running tasks of all queries. */
  readonly permits?: Semaphore | undefined;
  /** Bytes of lines in a task. */
  readonly taskBytes?: number | undefined;
}

/** Rows in memory are copied for a thread without yielding, so a task has fewer of them. */
const IN_MEMORY_SHARE = 1 / 4;
/** Smaller tasks bypass the semaphore. */
const SEMAPHORE_BYPASS_BYTES = 256 << 10;
/** Spans whose digests are read together. */
const DIGEST_BATCH = 2048;
/** Where more spans of a stream overlap at once, they are not compared row by row. */
const OVERLAPS_MAX = 16;

/** Tasks keep running after a failure, until the caller aborts the signal. */
export async function aggregateSpans(
  all: readonly SpansInOrder[],
  plan: MetricScan,
  leaves: readonly LeafRun[],
  context: ScanContext,
  options: AggregateOptions,
): Promise<void> {
  const pacer = new Pacer(context.clock, context.signal);
  const index = new IndexScan(plan.consumers, leaves, context);
  const needsIndex =
    index.bypassReason === undefined || all.some(({ spans }) => likelyReplicas(spans).length > 0);
  const located = needsIndex ? await locate(all, context) : all;
  const pushdown = new Pushdown();
  const local: (SpansInOrder & { targets: ScanTarget[] })[] = [];
  for (const distinct of await dropReplicas(located, context, pacer)) {
    const own = pushdown.take(distinct);
    local.push({ stream: own.stream, spans: own.spans, targets: scanTargets(own) });
    if (own !== distinct || local.length % 256 === 0) await pacer.step();
  }
  const remote = pushdown.start(plan).map(deferRejection);
  await index.run(local.flatMap(({ targets }) => targets));
  const text: SpansInOrder[] = [];
  for (const { stream, spans, targets } of local) {
    if (targets.every(({ span }) => span === undefined)) continue;
    const left = targets.flatMap(({ span }, at) => (span ? [{ ...spans[at]!, span }] : []));
    text.push({ stream, spans: left });
  }
  for await (const result of runTasks(text, plan, context, options))
    await mergeResult(result, leaves, context);
  for (const result of remote) await mergeResult(await result, leaves, context);
}

async function locate(all: readonly SpansInOrder[], context: ScanContext): Promise<SpansInOrder[]> {
  const flat: Span[] = [];
  for (const { spans } of all) for (const { span } of spans) flat.push(span);
  const chunks = await locateChunks(flat, context);
  let at = 0;
  return all.map(({ stream, spans: loose }) => {
    const spans = loose
      .map((span) => withChunk(span, chunks[at++]))
      .filter(({ low, high }) => low <= high);
    return { stream, spans: areDisjoint(spans) ? spans : spans.sort(byLow) };
  });
}

/** Loki's index has bounds in milliseconds, by which the chunks of a busy stream all overlap. */
function withChunk(ordered: OrderedSpan, chunk: IndexedChunk | undefined): OrderedSpan {
  if (chunk === undefined) return ordered;
  const { minTime, maxTime } = chunk;
  const low = ordered.low > minTime ? ordered.low : minTime;
  const high = ordered.high < maxTime ? ordered.high : maxTime;
  return { span: ordered.span, age: ordered.age, low, high, chunk };
}

async function dropReplicas(
  all: readonly SpansInOrder[],
  context: ScanContext,
  pacer: Pacer,
): Promise<SpansInOrder[]> {
  const readDigests = async (it: OrderedSpan) => {
    try {
      return [it, await (it.chunk?.digests(context) ?? it.span.digests!())] as const;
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
      const own = likelyReplicas(spans.filter((it) => it.chunk ?? it.span.digests));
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
function scanTargets({ stream, spans }: SpansInOrder): ScanTarget[] {
  let open: Extent[] = [];
  let crowdedUntil: bigint | undefined;
  return spans.map(({ span, chunk, low: minTime, high: maxTime }) => {
    if (open.length === 1 && open[0]!.maxTime < minTime) open.pop();
    else open = open.filter((other) => other.maxTime >= minTime);
    const overlaps = crowdedUntil !== undefined && minTime <= crowdedUntil ? "many" : [...open];
    const extent: Extent = { chunk, minTime, maxTime, overlaps };
    const target = { stream, chunk, span, extent };
    for (const other of open) if (other.overlaps !== "many") other.overlaps.push(extent);
    if (open.push(extent) <= OVERLAPS_MAX) return target;
    for (const other of open.splice(0)) {
      other.overlaps = "many";
      if (crowdedUntil === undefined || other.maxTime > crowdedUntil) crowdedUntil = other.maxTime;
    }
    return target;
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
  const fetchPartition = taskFetcher(stats);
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
  const partitions = partitionRanges(inReadingOrder(streams, taskBytes), {
    bytes: totalLineBytes(streams),
    width: workers.width,
    bytesMax: taskBytes,
    inMemoryMax: IN_MEMORY_SHARE * taskBytes,
  });
  const running: Promise<MetricResult>[] = [];
  for (const partition of partitions) {
    // One more than there are workers: its chunks are fetched while they work.
    if (running.length > workers.width) yield await running.shift()!;
    await pacer.step();
    const spans = partition.ranges.flatMap((range) => range.spans);
    const bytes = spans.reduce((sum, { span }) => sum + span.bytes, 0);
    const start = () => run(partition, bytes);
    const bypasses = permits === undefined || bytes < SEMAPHORE_BYPASS_BYTES;
    running.push(deferRejection(bypasses ? start() : permits.through(start, signal)));
  }
  while (running.length > 0) yield await running.shift()!;
}

/** The rejection is seen when the promise is awaited; until then it must not count as unhandled. */
function deferRejection<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}
