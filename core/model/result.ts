/** The result types of a query. The HTTP layer encodes them as Loki's JSON. */
import type { Labels } from "./labels.ts";

export type QueryResult = StreamsResult | MatrixResult | VectorResult | ScalarResult;

export interface StreamsResult {
  readonly kind: "streams";
  readonly streams: readonly ResultStream[];
}

export interface ResultStream {
  /** The final labels: stream labels, structured metadata and parsed labels, merged and sorted. */
  readonly labels: Labels;
  readonly entries: readonly ResultEntry[];
}

export interface ResultEntry {
  /** Unix nanoseconds. */
  readonly time: bigint;
  readonly line: string;
  /** The subsets of `labels` from structured metadata and from parsers, for `categorize-labels`. */
  readonly metadata?: Labels;
  readonly parsed?: Labels;
}

export interface MatrixResult {
  readonly kind: "matrix";
  readonly series: readonly MatrixSeries[];
}

export interface MatrixSeries {
  readonly labels: Labels;
  /** Unix milliseconds, one per value. */
  readonly times: readonly number[];
  readonly values: readonly number[];
}

export interface VectorResult {
  readonly kind: "vector";
  readonly samples: readonly { labels: Labels; timeMs: number; value: number }[];
}

export interface ScalarResult {
  readonly kind: "scalar";
  readonly timeMs: number;
  readonly value: number;
}

/** Returns an entry's labels without its metadata and parsed labels. */
export function streamLabels(labels: Labels, { metadata = [], parsed = [] }: ResultEntry): Labels {
  if (metadata.length + parsed.length === 0) return labels;
  // Both are subsets, and one pass finds them if they are in the same order.
  let nextMetadata = 0;
  let nextParsed = 0;
  const rest = labels.filter((label) => {
    const isMetadata = nextMetadata < metadata.length && metadata[nextMetadata]![0] === label[0];
    const isParsed = nextParsed < parsed.length && parsed[nextParsed]![0] === label[0];
    if (isMetadata) nextMetadata++;
    if (isParsed) nextParsed++;
    return !isMetadata && !isParsed;
  });
  if (nextMetadata === metadata.length && nextParsed === parsed.length) return rest;
  const others = new Set([...metadata, ...parsed].map(([name]) => name));
  return rest.filter(([name]) => !others.has(name));
}

/** Converts a matrix, vector or scalar result to a list of series. */
export function resultSeries(result: QueryResult): readonly MatrixSeries[] {
  if (result.kind === "streams") return [];
  if (result.kind === "matrix") return result.series;
  const samples = result.kind === "vector" ? result.samples : [{ ...result, labels: [] }];
  return samples.map(({ labels, timeMs, value }) => ({ labels, times: [timeMs], values: [value] }));
}

/** Estimated heap sizes, apart from text. A point is a timestamp and a value in growable arrays. */
const ENTRY_BYTES = 120;
const LABEL_SET_BYTES = 200;
const LABEL_BYTES = 100;
const POINT_BYTES = 24;

/** Estimates the memory that a result takes. */
export function resultBytes(result: QueryResult): number {
  let bytes = 0;
  if (result.kind === "streams") {
    for (const { labels, entries } of result.streams) {
      bytes += labelsBytes(labels);
      for (const { line } of entries) bytes += ENTRY_BYTES + 2 * line.length;
    }
  } else if (result.kind === "matrix") {
    for (const { labels, times } of result.series)
      bytes += labelsBytes(labels) + POINT_BYTES * times.length;
  } else if (result.kind === "vector") {
    for (const { labels } of result.samples) bytes += labelsBytes(labels);
  }
  return bytes;
}

function labelsBytes(labels: Labels): number {
  return labels.reduce((sum, label) => sum + LABEL_BYTES + label[1].length, LABEL_SET_BYTES);
}
