import type { ScanStats } from "../../model/stats.ts";
import type { HeldBlock, Span, SpanData } from "../../ports/log-source.ts";
import { readOrWarn } from "../../store/open-span.ts";
import type { OrderedSpan } from "../scan/scan-order.ts";
import type { Part, Piece } from "./partition.ts";
import type { TaskSpan, TaskStream } from "./tasks.ts";

/** For the parts of one query, in their order. */
export function taskFetcher(stats: ScanStats): (part: Part) => Promise<TaskStream[]> {
  const dataOf = spanReader(stats);
  const streamOf = async ({ stream: { labels, fingerprint }, spans, ...bounds }: Piece) => {
    const all = await Promise.all(inAge(spans).map((span) => fetched(span, bounds, dataOf)));
    return { stream: { labels, fingerprint }, spans: all.flat() };
  };
  return ({ pieces }) => Promise.all(pieces.map(streamOf));
}

function inAge(spans: readonly OrderedSpan[]): OrderedSpan[] {
  return spans.toSorted((a, b) => a.age - b.age);
}

/** `goesOn`: the next piece of its stream has the span too. */
type DataOf = (span: Span, goesOn: boolean) => Promise<SpanData | undefined>;

/** Fetches each span once, however many pieces it reaches into. */
function spanReader(stats: ScanStats): DataOf {
  const kept = new Map<Span, ReturnType<DataOf>>();
  return (span, goesOn) => {
    const data = kept.get(span) ?? span.data?.() ?? readHere(span, stats);
    if (goesOn) kept.set(span, data);
    else kept.delete(span);
    return data;
  };
}

async function fetched(
  { span, low, high }: OrderedSpan,
  piece: Pick<Piece, "minTime" | "maxTime">,
  dataOf: DataOf,
): Promise<TaskSpan[]> {
  const data = await dataOf(span, piece.maxTime !== undefined && piece.maxTime < high);
  let [minTime, maxTime] = [low, high];
  if (piece.minTime !== undefined && piece.minTime > minTime) minTime = piece.minTime;
  if (piece.maxTime !== undefined && piece.maxTime < maxTime) maxTime = piece.maxTime;
  if (data === undefined || minTime > maxTime) return [];
  const isCut = minTime !== span.minTime || maxTime !== span.maxTime;
  return [{ minTime, maxTime, isFilling: span.isFilling ?? false, isCut, data }];
}

/** The rows of a source that has no other form of them. */
async function readHere(span: Span, stats: ScanStats): Promise<SpanData> {
  const blocks: HeldBlock[] = [];
  for (const handle of await span.open()) {
    const { minTime, maxTime, rows, bytes } = handle;
    const content = await readOrWarn(handle, stats);
    if (content !== undefined) blocks.push({ minTime, maxTime, rows, bytes, content });
  }
  return { kind: "held", blocks };
}
