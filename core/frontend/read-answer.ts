/** Answers of queriers, in Loki's JSON, as results again. */
import { byName } from "../labels/labels.ts";
import type { Labels } from "../model/labels.ts";
import type { QueryResult, ResultStream } from "../model/result.ts";
import { addWarning, newScanStats } from "../model/stats.ts";
import { msOf } from "../model/time.ts";
import type { QueryAnswer, QueryStats } from "../ports/query-service.ts";

type LabelObject = Readonly<Record<string, string>>;
type Point = readonly [seconds: number, value: string];

interface Categories {
  readonly structuredMetadata?: LabelObject;
  readonly parsed?: LabelObject;
}

interface JsonStream {
  readonly stream: LabelObject;
  readonly values: readonly (readonly [ns: string, line: string, own?: Categories])[];
}

interface JsonSeries {
  readonly metric: LabelObject;
  readonly values: readonly Point[];
}

interface JsonSample {
  readonly metric: LabelObject;
  readonly value: Point;
}

export interface JsonAnswer {
  readonly warnings?: readonly string[];
  readonly data: {
    readonly resultType: string;
    readonly result: unknown;
    readonly stats?: JsonStats;
    readonly cursor?: string;
  };
}

interface JsonStats {
  readonly summary?: Readonly<Record<string, number>>;
  readonly querier?: { readonly store?: JsonStore };
  readonly ingester?: { readonly totalChunksMatched?: number; readonly store?: JsonStore };
  readonly cache?: Readonly<Record<string, { entriesFound?: number; entriesRequested?: number }>>;
  readonly blocks?: { readonly read?: number; readonly skipped?: number };
}

interface JsonStore {
  readonly totalChunksRef?: number;
  readonly totalChunksDownloaded?: number;
  /** Nanoseconds. */
  readonly chunksDownloadTime?: number;
  readonly chunk?: Readonly<Record<string, number>>;
}

export function readAnswer({ data, warnings = [] }: JsonAnswer): QueryAnswer {
  const stats = readStats(data.stats ?? {});
  for (const text of warnings) addWarning(stats.scan, text);
  return {
    result: readResult(data.resultType, data.result),
    ...{ stats, warnings: stats.scan.warnings },
    ...(data.cursor !== undefined && { cursor: data.cursor }),
  };
}

/** A scalar is of the moment that was asked for: Loki's queriers give that in seconds, its frontends in milliseconds. */
export function timedAt<R extends QueryResult>(result: R, time: bigint | undefined): R {
  return result.kind === "scalar" && time !== undefined
    ? { ...result, timeMs: msOf(time) }
    : result;
}

function readResult(type: string, result: unknown): QueryResult {
  switch (type) {
    case "streams":
      return { kind: "streams", streams: (result as JsonStream[]).flatMap(readStream) };
    case "matrix":
      return {
        kind: "matrix",
        series: (result as JsonSeries[]).map(({ metric, values }) => ({
          labels: readLabels(metric),
          times: values.map(([seconds]) => Math.round(seconds * 1000)),
          values: values.map(([, value]) => readNumber(value)),
        })),
      };
    case "vector":
      return {
        kind: "vector",
        samples: (result as JsonSample[]).map(({ metric, value: [seconds, value] }) => ({
          ...{ labels: readLabels(metric), timeMs: Math.round(seconds * 1000) },
          value: readNumber(value),
        })),
      };
    default: {
      const [timeMs, value] = result as Point;
      return { kind: "scalar", timeMs, value: readNumber(value) };
    }
  }
}

/** As Go writes them: `+Inf`, `NaN`. */
function readNumber(text: string): number {
  if (text.endsWith("Inf")) return text.startsWith("-") ? -Infinity : Infinity;
  return Number(text);
}

/** Entries whose own labels differ are of different streams, unless the querier put them together to say so. */
function readStream({ stream, values }: JsonStream): ResultStream[] {
  const sets = new Map<string, ResultStream & { entries: unknown[] }>();
  for (const [ns, line, own = {}] of values) {
    const { structuredMetadata = {}, parsed = {} } = own;
    const key = JSON.stringify([structuredMetadata, parsed]);
    let group = sets.get(key);
    if (group === undefined) {
      const labels = readLabels({ ...stream, ...structuredMetadata, ...parsed });
      sets.set(key, (group = { labels, entries: [] }));
    }
    const [metadata, found] = [readLabels(structuredMetadata), readLabels(parsed)];
    group.entries.push({ time: BigInt(ns), line, metadata, parsed: found });
  }
  return [...sets.values()];
}

/** An empty value stays: a parser may have found one. */
export function readLabels(labels: LabelObject): Labels {
  return Object.entries(labels).sort(byName);
}

function readStats({
  summary = {},
  querier = {},
  ingester = {},
  blocks = {},
  cache = {},
}: JsonStats): QueryStats {
  const { store = {} } = querier;
  const chunk = store.chunk ?? {};
  const hits = (name: string) => cache[name]?.entriesFound ?? 0;
  const misses = (name: string) => (cache[name]?.entriesRequested ?? 0) - hits(name);
  const head = ingester.store?.chunk ?? {};
  return {
    scan: {
      ...newScanStats(),
      chunksRef: store.totalChunksRef ?? 0,
      chunksDownloaded: store.totalChunksDownloaded ?? 0,
      chunksDownloadMs: (store.chunksDownloadTime ?? 0) / 1e6,
      headLines: head["headChunkLines"] ?? 0,
      headBytes: head["headChunkBytes"] ?? 0,
      ingesterChunks: ingester.totalChunksMatched ?? 0,
      decompressedLines: chunk["decompressedLines"] ?? 0,
      decompressedBytes: chunk["decompressedBytes"] ?? 0,
      decompressedMetadataBytes: chunk["decompressedStructuredMetadataBytes"] ?? 0,
      compressedBytes: chunk["compressedBytes"] ?? 0,
      chunkCacheHits: hits("chunk"),
      chunkRequests: misses("chunk"),
      segmentCacheHits: hits("index"),
      segmentRequests: misses("index"),
      blocksRead: blocks.read ?? 0,
      blocksSkipped: blocks.skipped ?? 0,
      duplicates: chunk["totalDuplicates"] ?? 0,
      postFilterLines: summary["totalPostFilterLines"] ?? 0,
    },
    execMs: (summary["execTime"] ?? 0) * 1000,
    queueMs: (summary["queueTime"] ?? 0) * 1000,
    subqueries: summary["subqueries"] ?? 0,
    splits: summary["splits"] ?? 0,
    shards: summary["shards"] ?? 0,
  };
}
