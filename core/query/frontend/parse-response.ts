/**
 * Converts a querier's JSON response back to the engine's result and statistics types, so that a
 * frontend can merge it.
 */
import { fromUtf8, utf8 } from "../../lib/bytes/text.ts";
import { byName } from "../../lib/labels/labels.ts";
import { Unavailable } from "../../model/errors.ts";
import type { Labels } from "../../model/labels.ts";
import type { QueryResult, ResultStream } from "../../model/result.ts";
import { addWarning, newScanStats } from "../../model/stats.ts";
import { nsToMs } from "../../model/time.ts";
import type { QueryOutput, QueryStats } from "../../ports/query-service.ts";

type LabelObject = Readonly<Record<string, string>>;
type Point = readonly [seconds: number, value: string];

interface EntryLabels {
  readonly structuredMetadata?: LabelObject;
  readonly parsed?: LabelObject;
}

interface JsonStream {
  readonly stream: LabelObject;
  readonly values: readonly (readonly [ns: string, line: string, labels?: EntryLabels])[];
}

export type JsonResult =
  | { resultType: "streams"; result: JsonStream[] }
  | { resultType: "matrix"; result: { metric: LabelObject; values?: Point[] }[] }
  | { resultType: "vector"; result: { metric: LabelObject; value: Point }[] }
  | { resultType: "scalar"; result: Point };

export interface QuerierJsonResponse {
  readonly warnings?: readonly string[];
  readonly data: JsonResult & { readonly stats?: JsonStats; readonly cursor?: string };
}

interface JsonStats {
  readonly summary?: Readonly<Record<string, number>>;
  readonly querier?: { readonly store?: JsonStoreStats };
  readonly ingester?: { readonly totalChunksMatched?: number; readonly store?: JsonStoreStats };
  readonly cache?: Readonly<Record<string, { entriesFound?: number; entriesRequested?: number }>>;
  readonly blocks?: { readonly read?: number; readonly skipped?: number };
}

interface JsonStoreStats {
  readonly totalChunksRef?: number;
  readonly totalChunksDownloaded?: number;
  /** Nanoseconds. */
  readonly chunksDownloadTime?: number;
  readonly chunk?: Readonly<Record<string, number>>;
}

/**
 * Converts a response body to a result with statistics and warnings. For an instant query, pass the
 * evaluation time as `time`.
 */
export function parseQuerierResponse(
  { data, warnings = [] }: QuerierJsonResponse,
  time?: bigint,
): QueryOutput {
  const stats = readStats(data.stats ?? {});
  for (const text of warnings) addWarning(stats.scan, text);
  const response = { result: readResult(data, time), stats, warnings: stats.scan.warnings };
  return data.cursor === undefined ? response : { ...response, cursor: data.cursor };
}

const RESULT_START = utf8(',"result":');
const STATS_START = utf8(',"stats":{"summary":');

/**
 * Parses a lokits querier's response apart from its result, which stays encoded. The markers cannot
 * occur before the result or after it, because quotes within strings are escaped.
 */
export function parseEnvelope(body: Uint8Array): QueryOutput {
  const start = findMarker(body, RESULT_START, 1) + RESULT_START.length;
  const end = findMarker(body, STATS_START, -1);
  const text = `${fromUtf8(body.subarray(0, start))}[]${fromUtf8(body.subarray(end))}`;
  const json: QuerierJsonResponse = JSON.parse(text);
  const entries = json.data.stats?.summary?.["totalEntriesReturned"] ?? 0;
  return { ...parseQuerierResponse(json), encoded: { body, entries } };
}

function findMarker(body: Uint8Array, marker: Uint8Array, step: 1 | -1): number {
  const last = body.length - marker.length;
  for (let offset = step > 0 ? 0 : last; offset >= 0 && offset <= last; offset += step) {
    let length = 0;
    while (length < marker.length && body[offset + length] === marker[length]) length++;
    if (length === marker.length) return offset;
  }
  throw new Unavailable("a querier's response is cut short");
}

export function readResult({ resultType: kind, result }: JsonResult, time?: bigint): QueryResult {
  if (kind === "streams") return { kind, streams: result.flatMap(readStream) };
  if (kind === "matrix") {
    const series = result.map(({ metric, values = [] }) => ({
      labels: parseResponseLabels(metric),
      times: values.map(([seconds]) => Math.round(seconds * 1000)),
      values: values.map(([, value]) => readNumber(value)),
    }));
    return { kind, series };
  }
  if (kind === "vector") {
    const samples = result.map(({ metric, value: [seconds, value] }) => ({
      labels: parseResponseLabels(metric),
      timeMs: Math.round(seconds * 1000),
      value: readNumber(value),
    }));
    return { kind, samples };
  }
  // Prefer the request's time, because Loki reports a scalar's time in seconds from a querier but
  // in milliseconds from a frontend.
  const timeMs = time === undefined ? result[0] : nsToMs(time);
  return { kind: "scalar", timeMs, value: readNumber(result[1]) };
}

/** Parses a number, accepting Go's spellings `+Inf`, `-Inf` and `NaN`. */
function readNumber(text: string): number {
  if (text.endsWith("Inf")) return text.startsWith("-") ? -Infinity : Infinity;
  return Number(text);
}

/**
 * With `categorize-labels`, each entry carries its own metadata and parsed labels. This regroups
 * the entries into one stream per full label set.
 */
function readStream({ stream, values }: JsonStream): ResultStream[] {
  const groups = Map.groupBy(values, ([, , categories = {}]) => JSON.stringify(categories));
  return Array.from(groups.values(), (group) => {
    const categories = group[0]![2] ?? {};
    const metadata = parseResponseLabels(categories.structuredMetadata ?? {});
    const parsed = parseResponseLabels(categories.parsed ?? {});
    return {
      labels: parseResponseLabels({
        ...stream,
        ...categories.structuredMetadata,
        ...categories.parsed,
      }),
      entries: group.map(([ns, line]) => ({ time: BigInt(ns), line, metadata, parsed })),
    };
  });
}

/**
 * Converts a JSON object to sorted labels. Empty values are kept, because parsers can produce them.
 */
export function parseResponseLabels(labels: LabelObject): Labels {
  return Object.entries(labels).sort(byName);
}

function readStats(json: JsonStats): QueryStats {
  const { summary = {}, querier = {}, ingester = {}, blocks = {}, cache = {} } = json;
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
