/**
 * Answers of pieces of metric queries, kept as extents: times that are known, and the series in them. What a query asks
 * beyond them is asked of queriers, and kept too. Of log queries it is kept where there was nothing.
 */
import { fromUtf8, utf8 } from "../bytes/text.ts";
import type { MatrixSeries, QueryResult } from "../model/result.ts";
import { msOf } from "../model/time.ts";
import type { Cache } from "../ports/cache.ts";
import type { QueryAnswer } from "../ports/query-service.ts";
import type { Generation } from "./generation.ts";
import { joinSteps } from "./join-answers.ts";
import type { Piece } from "./pieces.ts";

/** Both ends belong to it. */
interface Extent extends Piece {
  readonly series: readonly MatrixSeries[];
}

export interface CachedQuery {
  /** Earliest first. Each has a cache entry, however they are grouped into requests. */
  readonly splits: readonly Piece[];
  /** Includes everything else that the result of a split depends on. */
  readonly key: (split: Piece) => string;
  /** Nanoseconds between the steps of a metric query; undefined for a log query. */
  readonly step: bigint | undefined;
  readonly limit: number;
  /** Later moments may still get lines: what is known of them is not kept. */
  readonly settled: bigint;
  readonly generation: Generation;
}

export interface CacheLookup {
  readonly known: readonly Extent[];
  /** Earliest first, each within one split. */
  readonly gaps: readonly Piece[];
  /** Caches the answer for one gap, or for adjacent gaps together. */
  store(range: Piece, answer: QueryAnswer): void;
}

export class ResultsCache {
  readonly #cache: Cache;

  constructor(cache: Cache) {
    this.#cache = cache;
  }

  async lookUp(query: CachedQuery): Promise<CacheLookup> {
    const { splits, step, generation } = query;
    const keys = splits.map((split) => PREFIX + query.key(split));
    const entries = (await this.#cache.get(keys)).map(decodeExtents);
    const parts = splits.map((split, i) => {
      if (step !== undefined) return divide(split, step, entries[i]!);
      const isEmpty = divide(inclusive(split), 1n, entries[i]!).gaps.length === 0;
      return { known: [], gaps: isEmpty ? [] : [split] };
    });
    return {
      known: parts.flatMap(({ known }, i) => known.flatMap((extent) => clip(extent, splits[i]!))),
      gaps: parts.flatMap(({ gaps }) => gaps),
      store: (range, { result, warnings }) => {
        if (warnings.length > 0 || !generation.isAgreed) return;
        const cacheable = cacheableParts(query, range, result);
        splits.forEach((split, i) => {
          const fresh = cacheable(split);
          if (fresh.length === 0) return;
          entries[i] = joined([...entries[i]!, ...fresh], step ?? 1n);
          void this.#cache.put(keys[i]!, utf8(JSON.stringify(entries[i], replace)));
        });
      },
    };
  }
}

/** What the result for a range adds to the entry of a split. */
function cacheableParts(
  { step, limit, settled }: CachedQuery,
  { start, end }: Piece,
  result: QueryResult,
): (split: Piece) => Extent[] {
  if (step !== undefined) {
    const lasting = until({ start, end, series: seriesOf(result) }, settled, step);
    return (split) => lasting.flatMap((extent) => clip(extent, split));
  }
  if (result.kind !== "streams") return () => [];
  const lines = result.streams.flatMap(({ entries }) => entries);
  return (split) => {
    // A result that reached its limit has not looked at all of the range.
    if (lines.length >= limit || split.start < start || split.end > end || split.end > settled)
      return [];
    const hasLines = lines.some(({ time }) => time >= split.start && time < split.end);
    return hasLines ? [] : [{ ...inclusive(split), series: [] }];
  };
}

function inclusive({ start, end }: Piece): Piece {
  return { start, end: end - 1n };
}

function clip(extent: Extent, split: Piece): Extent[] {
  const start = extent.start > split.start ? extent.start : split.start;
  const end = extent.end < split.end ? extent.end : split.end;
  return start > end ? [] : [{ start, end, series: within(extent.series, { start, end }) }];
}

/** An unreadable entry is a miss. */
function decodeExtents(bytes: Uint8Array | undefined): Extent[] {
  if (bytes === undefined) return [];
  try {
    return (JSON.parse(fromUtf8(bytes)) as Extent[]).map(({ start, end, series }) => ({
      start: BigInt(start),
      end: BigInt(end),
      series: series.map((one) => ({ ...one, values: one.values.map(Number) })),
    }));
  } catch {
    return [];
  }
}

/** Loki's frontends keep theirs in another form: both may use one memcached. */
const PREFIX = "lokits-results:1:";

/** JSON has neither moments in nanoseconds nor numbers that are none. */
function replace(name: string, value: unknown): unknown {
  if (name === "values")
    return (value as number[]).map((each) => (Number.isFinite(each) ? each : `${each}`));
  return typeof value === "bigint" ? `${value}` : value;
}

function seriesOf(result: QueryResult): readonly MatrixSeries[] {
  return result.kind === "matrix" ? result.series : [];
}

/** What of a piece is known, and what is still to be asked. */
export function divide(
  { start, end }: Piece,
  step: bigint,
  extents: readonly Extent[],
): { readonly known: readonly Extent[]; readonly gaps: readonly Piece[] } {
  const known: Extent[] = [];
  const gaps: Piece[] = [];
  let at = start;
  for (const extent of extents) {
    if (extent.end < at || extent.start > end) continue;
    if (extent.start > at) gaps.push({ start: at, end: extent.start - step });
    known.push(extent);
    at = extent.end + step;
  }
  if (at <= end) gaps.push({ start: at, end });
  return { known, gaps };
}

/** Those that touch as one, earliest first. */
function joined(extents: readonly Extent[], step: bigint): Extent[] {
  const all: Extent[] = [];
  for (const extent of extents.toSorted((a, b) => (a.start < b.start ? -1 : 1))) {
    const last = all.at(-1);
    if (last === undefined || extent.start > last.end + step) all.push(extent);
    else if (extent.end > last.end) {
      const rest = within(extent.series, { start: last.end + step, end: extent.end });
      const { series } = joinSteps(
        [last.series, rest].map((one) => ({ kind: "matrix", series: one })),
      );
      all[all.length - 1] = { start: last.start, end: extent.end, series };
    }
  }
  return all;
}

/** The steps up to a moment; nothing when all are later. */
function until({ start, end, series }: Extent, settled: bigint, step: bigint): Extent[] {
  if (end <= settled) return [{ start, end, series }];
  if (start > settled) return [];
  const last = start + ((settled - start) / step) * step;
  return [{ start, end: last, series: within(series, { start, end: last }) }];
}

function within(series: readonly MatrixSeries[], { start, end }: Piece): MatrixSeries[] {
  const [from, through] = [msOf(start), msOf(end)];
  return series.flatMap(({ labels, times, values }) => {
    const first = times.findIndex((time) => time >= from);
    const after = times.findIndex((time) => time > through);
    const last = after < 0 ? times.length : after;
    if (first < 0 || first >= last) return [];
    return [{ labels, times: times.slice(first, last), values: values.slice(first, last) }];
  });
}
