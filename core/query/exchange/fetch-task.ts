import type { ScanStats } from "../../model/stats.ts";
import type { HeldBlock, Span, SpanData } from "../../ports/log-source.ts";
import { readOrWarn } from "../../store/open-span.ts";
import type { OrderedSpan } from "../scan/scan-order.ts";
import type { Partition, ScanRange } from "./partition.ts";
import type { TaskSpan, TaskStream } from "./tasks.ts";

/** Fetches the partitions of one query, which must be passed in order. */
export function taskFetcher(stats: ScanStats): (partition: Partition) => Promise<TaskStream[]> {
  const fetchData = spanReader(stats);
  const fetchRange = async ({ stream: { labels, fingerprint }, spans, ...bounds }: ScanRange) => {
    const all = await Promise.all(
      oldestFirst(spans).map((span) => fetchSpan(span, bounds, fetchData)),
    );
    return { stream: { labels, fingerprint }, spans: all.flat() };
  };
  return ({ ranges }) => Promise.all(ranges.map(fetchRange));
}

function oldestFirst(spans: readonly OrderedSpan[]): OrderedSpan[] {
  return spans.toSorted((a, b) => a.age - b.age);
}

/** `isReused`: the stream's next range includes the span too. */
type FetchData = (span: Span, isReused: boolean) => Promise<SpanData | undefined>;

/** Fetches each span once, however many ranges include it. */
function spanReader(stats: ScanStats): FetchData {
  const cache = new Map<Span, ReturnType<FetchData>>();
  return (span, isReused) => {
    const data = cache.get(span) ?? span.data?.() ?? decodeLocally(span, stats);
    if (isReused) cache.set(span, data);
    else cache.delete(span);
    return data;
  };
}

async function fetchSpan(
  { span, low, high }: OrderedSpan,
  range: Pick<ScanRange, "minTime" | "maxTime">,
  fetchData: FetchData,
): Promise<TaskSpan[]> {
  const data = await fetchData(span, range.maxTime !== undefined && range.maxTime < high);
  let [minTime, maxTime] = [low, high];
  if (range.minTime !== undefined && range.minTime > minTime) minTime = range.minTime;
  if (range.maxTime !== undefined && range.maxTime < maxTime) maxTime = range.maxTime;
  if (data === undefined || minTime > maxTime) return [];
  const isCut = minTime !== span.minTime || maxTime !== span.maxTime;
  return [{ minTime, maxTime, isFilling: span.isFilling ?? false, isCut, data }];
}

/** Decodes a span that has no serializable form. */
async function decodeLocally(span: Span, stats: ScanStats): Promise<SpanData> {
  const blocks: HeldBlock[] = [];
  for (const handle of await span.open()) {
    const { minTime, maxTime, rows, bytes } = handle;
    const content = await readOrWarn(handle, stats);
    if (content !== undefined) blocks.push({ minTime, maxTime, rows, bytes, content });
  }
  return { kind: "held", blocks };
}
