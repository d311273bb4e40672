/**
 * Divides the input of a metric query into partitions, each of which becomes one worker task. The
 * input consists of spans: time ranges of one stream, such as chunks, with the inclusive bounds
 * `low` and `high`.
 *
 * Overlapping spans may hold duplicate entries, so `groupIntoScanRanges` first groups them into
 * ranges that one task must read together. `partitionSpans` then packs the ranges into partitions
 * of similar size, and `createTaskFetcher` loads each partition's data.
 */

import type { ScanStats } from "../../../model/stats.ts";
import type { InMemoryBlock, Span, SpanData } from "../../../ports/log-source.ts";
import { isFilling } from "../../../ports/log-source.ts";
import { readBlockOrWarn } from "../../../storage/store/open-span.ts";
import { estimateLineBytes, type OrderedSpan } from "../spans/scan-order.ts";
import {
  clipToRange,
  getSliceNumber,
  groupIntoScanRanges,
  type ScanRange,
  type SpansInOrder,
} from "../spans/scan-ranges.ts";
import type { TaskSpan, TaskStream } from "./tasks.ts";

/** A partition is closed once it needs this many object fetches. */
const MAX_PARTITION_FETCHES = 32;
/**
 * Limits in-memory data to this fraction of the task size, because copying it to a worker blocks
 * the event loop.
 */
const IN_MEMORY_FRACTION = 1 / 4;
/** The fixed cost of copying an in-memory span to a thread, expressed in bytes. */
const IN_MEMORY_SPAN_BYTES = 8 << 10;
/** The last partitions shrink within these bounds, so that all threads finish at about the same time. */
const REMAINING_TASKS_PER_THREAD = 4;
const MIN_TASK_FRACTION = 1 / 4;

export interface Partition {
  readonly ranges: readonly ScanRange[];
  readonly lineBytes: number;
}

/** Packs the spans into partitions of about `taskBytes`. */
export function* partitionSpans(
  streams: readonly SpansInOrder[],
  { taskBytes, threadCount }: { taskBytes: number; threadCount: number },
): Generator<Partition> {
  let allRanges: Iterable<ScanRange> = groupIntoScanRanges(streams, taskBytes);
  // A fetched slice stays in memory until all its ranges are read, so schedule those ranges
  // together.
  if (streams.some((stream) => getSliceNumber(stream) >= 0))
    allRanges = [...allRanges].sort((a, b) => getSliceNumber(a) - getSliceNumber(b));
  let remainingBytes = 0;
  for (const { spans } of streams)
    for (const { span } of spans) remainingBytes += estimateLineBytes(span);
  let ranges: ScanRange[] = [];
  let lineBytes = 0;
  let inMemoryBytes = 0;
  let fetches = 0;
  for (const range of allRanges) {
    ranges.push(range);
    for (const { span } of range.spans) {
      const bytes = estimateLineBytes(span);
      lineBytes += bytes;
      const sharesFetch = span.kind === "remote" && span.slice !== undefined;
      if (span.bytes > 0 && span.kind !== "memory" && !sharesFetch) fetches++;
      else inMemoryBytes += bytes + IN_MEMORY_SPAN_BYTES;
    }
    const fairShareBytes =
      threadCount === 1 ? Infinity : remainingBytes / (REMAINING_TASKS_PER_THREAD * threadCount);
    const maxBytes = Math.min(taskBytes, Math.max(fairShareBytes, MIN_TASK_FRACTION * taskBytes));
    const isSmall = lineBytes < maxBytes && inMemoryBytes < IN_MEMORY_FRACTION * taskBytes;
    if (isSmall && fetches < MAX_PARTITION_FETCHES) continue;
    yield { ranges, lineBytes };
    remainingBytes -= lineBytes;
    ranges = [];
    lineBytes = 0;
    inMemoryBytes = 0;
    fetches = 0;
  }
  if (ranges.length > 0) yield { ranges, lineBytes };
}

/**
 * Returns a function that fetches the data of a partition. Call it with one query's partitions in
 * order.
 */
export function createTaskFetcher(
  stats: ScanStats,
): (partition: Partition) => Promise<TaskStream[]> {
  // A span that crosses into the stream's next range is fetched once.
  const crossing = new Map<OrderedSpan, Promise<SpanData | undefined>>();
  const fetchSpan = async (ordered: OrderedSpan, range: ScanRange): Promise<TaskSpan[]> => {
    const { span } = ordered;
    const fetched = crossing.get(ordered) ?? fetchData(ordered, stats);
    if (range.maxTime !== undefined && range.maxTime < ordered.high) crossing.set(ordered, fetched);
    else crossing.delete(ordered);
    const data = await fetched;
    if (data === undefined) return [];
    return clipToRange(ordered, range).map(({ low: minTime, high: maxTime }) => {
      const isCut = minTime !== span.minTime || maxTime !== span.maxTime;
      return { minTime, maxTime, isFilling: isFilling(span), isCut, data };
    });
  };
  const fetchRange = async (range: ScanRange) => {
    const { labels, fingerprint } = range.stream;
    const oldestFirst = range.spans.toSorted((a, b) => a.age - b.age);
    const spans = await Promise.all(oldestFirst.map((span) => fetchSpan(span, range)));
    return { stream: { labels, fingerprint }, spans: spans.flat() };
  };
  return ({ ranges }) => Promise.all(ranges.map(fetchRange));
}

function fetchData(
  { span, low, high }: OrderedSpan,
  stats: ScanStats,
): Promise<SpanData | undefined> {
  if (span.kind === "stored") return span.data();
  const data = span.kind === "memory" ? span.data?.({ minTime: low, maxTime: high }) : undefined;
  return data ?? decodeLocally(span, stats);
}

/** Decodes a span that has no serializable form. */
async function decodeLocally(span: Span, stats: ScanStats): Promise<SpanData> {
  const blocks: InMemoryBlock[] = [];
  for (const handle of await span.open()) {
    const { minTime, maxTime, rows, bytes } = handle;
    const content = await readBlockOrWarn(handle, stats);
    if (content !== undefined) blocks.push({ minTime, maxTime, rows, bytes, content });
  }
  return { kind: "held", blocks };
}
