/** Fetches what the spans of a part hold, as plain data for whoever reads it. */
import { Corrupt } from "../../model/errors.ts";
import { addWarning, type ScanStats } from "../../model/stats.ts";
import type { HeldBlock, Span, SpanData } from "../../ports/log-source.ts";
import type { OrderedSpan } from "../scan/scan-order.ts";
import type { Part, Piece } from "./partition.ts";
import type { PartSpan, PartStream } from "./tasks.ts";

/** For the parts of one query, in their order. */
export function partFetcher(stats: ScanStats): (part: Part) => Promise<PartStream[]> {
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
): Promise<PartSpan[]> {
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
  for (const { minTime, maxTime, rows, bytes, read } of await span.open()) {
    try {
      blocks.push({ minTime, maxTime, rows, bytes, content: await read() });
    } catch (error) {
      if (!(error instanceof Corrupt)) throw error;
      addWarning(stats, error.message);
    }
  }
  return { kind: "held", blocks };
}
