/**
 * A fast path for metric queries over very many small streams in an ingester. Grouping,
 * clipping and deduplicating the span of a tiny chunk costs more than counting its rows. The
 * ingester can list spans that need none of that, whose runs go directly to the index scan.
 */
import { numbersByLabels } from "../../../lib/labels/stream-numbers.ts";
import type { StreamId } from "../../../model/block.ts";
import { FAST_PATHS } from "../../../model/fast-paths.ts";
import { getOrInsert } from "../../../model/maps.ts";
import type {
  MemoryIndex,
  MemorySpan,
  ReadHints,
  Span,
  StreamSpans,
} from "../../../ports/log-source.ts";
import type { MetricScan } from "../plan/physical.ts";
import type { SourceSpan } from "../spans/scan-order.ts";
import { listSpans } from "../spans/scan-order.ts";

export function getDirectRunLimits(usesCache: boolean): ReadHints["directRuns"] {
  if (!FAST_PATHS.directRuns.isEnabled) return undefined;
  const { maxRows, cachedMaxRows, cachedMinStreams } = FAST_PATHS.directRuns.thresholds;
  return usesCache
    ? { minStreams: cachedMinStreams, maxChunkRows: cachedMaxRows }
    : { minStreams: 0, maxChunkRows: maxRows };
}

/** Direct runs cannot be scanned if the index is bypassed. */
export function allowsDirectRuns({ consumers }: MetricScan): boolean {
  return consumers.every(({ textReason }) => textReason === undefined);
}

/**
 * Separates the spans of one direct listing that overlap no other span, and so have no duplicates.
 * Each element of `direct` has one span. It is usually the source's own object, to save allocating.
 */
export function splitOffDirectRuns(
  sources: readonly (readonly StreamSpans[])[],
  { areDisjoint = false } = {},
) {
  const candidates: StreamSpans[] = [];
  let listing: object | undefined;
  const isDirect = (span: Span) => {
    const { directListing } = span as MemorySpan;
    listing ??= directListing;
    return listing !== undefined && directListing === listing;
  };
  const takeCandidates = (found: readonly StreamSpans[]) => {
    const rest: StreamSpans[] = [];
    for (let position = 0; position < found.length; position++) {
      const entry = found[position]!;
      const { stream, spans } = entry;
      if (spans.length === 1) {
        (isDirect(spans[0]!) ? candidates : rest).push(entry);
        continue;
      }
      const index = spans.findIndex(isDirect);
      if (index >= 0) candidates.push({ stream, spans: [spans[index]!] });
      rest.push(index < 0 ? entry : { stream, spans: spans.toSpliced(index, 1) });
    }
    return rest;
  };
  const others = listSpans(sources.map(takeCandidates));
  if (candidates.length > 0) FAST_PATHS.directRuns.uses++;
  if (areDisjoint) return { direct: candidates, others, directOnlyStreams: 0 };
  return resolveOverlaps(candidates, others);
}

/** Moves the candidates that overlap another span of their stream to `others`. */
function resolveOverlaps(candidates: StreamSpans[], others: SourceSpan[]) {
  let directOnlyStreams = candidates.length;
  if (candidates.length === 0 || others.length === 0)
    return { direct: candidates, others, directOnlyStreams };
  // Streams with equal labels get the same number in both lists.
  const [otherNumbers, candidateNumbers] = numbersByLabels(
    [others, candidates].map((inputs) => inputs.map(({ stream }) => stream)),
  );
  const spansByStream = new Map<number, Span[]>();
  others.forEach(({ span }, position) => {
    getOrInsert(spansByStream, otherNumbers![position]!, () => []).push(span!);
  });
  const direct = candidates.filter(({ stream, spans }, position) => {
    const streamSpans = spansByStream.get(candidateNumbers![position]!);
    if (streamSpans === undefined) return true;
    directOnlyStreams--;
    if (!overlapsAny(spans[0]!, streamSpans)) return true;
    others.push(toNewestSpan(stream, spans[0]!));
    return false;
  });
  return { direct, others, directOnlyStreams };
}

export function getDirectIndex({ spans }: StreamSpans): MemoryIndex {
  return (spans[0] as MemorySpan).indexed!;
}

/** Direct runs are from the newest chunk of their stream. */
export function toNewestSpan(stream: StreamId, span: Span): SourceSpan {
  return { stream, span, age: Number.MAX_SAFE_INTEGER, chunk: undefined };
}

function overlapsAny({ minTime, maxTime }: Span, spans: readonly Span[]): boolean {
  return spans.some((span) => span.maxTime >= minTime && span.minTime <= maxTime);
}
