/** Parses the JSON of Loki's query routes into a query result. */
import { byName } from "../../core/lib/labels/labels.ts";
import type { Labels } from "../../core/model/labels.ts";
import type { QueryResult } from "../../core/model/result.ts";
import { unexpectedResponse } from "./response.ts";

interface StreamJson {
  readonly stream: Record<string, string>;
  readonly values: readonly (readonly [timeNs: string, line: string, labels?: EntryLabelsJson])[];
}

interface EntryLabelsJson {
  readonly structuredMetadata?: Record<string, string>;
  readonly parsed?: Record<string, string>;
}

interface SeriesJson {
  readonly metric: Record<string, string>;
  /** The points of a matrix series, each as Unix seconds and a value. */
  readonly values?: readonly (readonly [number, string])[];
  /** The single point of a vector sample. */
  readonly value?: readonly [number, string];
}

/**
 * Timestamps below this value are read as seconds, and others as milliseconds. It is the year 5138
 * in seconds and 1973 in milliseconds.
 */
const MAX_SECONDS = 1e11;

/** Throws if the body is not a Loki query response. */
export function parseQueryResult(body: unknown): QueryResult {
  const data = ((body ?? {}) as { data?: { resultType?: unknown; result?: unknown } }).data;
  const result = data?.result ?? [];
  if (typeof data?.resultType !== "string" || !Array.isArray(result))
    throw unexpectedResponse('"data" with "resultType" and "result"', body);
  switch (data.resultType) {
    case "streams":
      return {
        kind: "streams",
        streams: (result as StreamJson[]).map(({ stream, values }) => ({
          labels: parseResponseLabels(stream),
          entries: values.map(([time, line, categories]) => ({
            time: BigInt(time),
            line,
            ...(categories && {
              metadata: parseResponseLabels(categories.structuredMetadata ?? {}),
              parsed: parseResponseLabels(categories.parsed ?? {}),
            }),
          })),
        })),
      };
    case "matrix":
      return {
        kind: "matrix",
        series: (result as SeriesJson[]).map(({ metric, values = [] }) => ({
          labels: parseResponseLabels(metric),
          times: values.map(([time]) => time * 1000),
          values: values.map(([, value]) => parseSampleValue(value)),
        })),
      };
    case "vector":
      return {
        kind: "vector",
        samples: (result as SeriesJson[]).map(({ metric, value }) => ({
          labels: parseResponseLabels(metric),
          timeMs: value![0] * 1000,
          value: parseSampleValue(value![1]),
        })),
      };
    case "scalar": {
      const [time, value] = result as [number, string];
      // Loki sends a scalar's timestamp in milliseconds, unlike those of other samples. Accept
      // seconds too.
      const timeMs = time < MAX_SECONDS ? time * 1000 : time;
      return { kind: "scalar", timeMs, value: parseSampleValue(value) };
    }
    default:
      throw new Error(`the server returned the unsupported result type ${data.resultType}`);
  }
}

/**
 * Converts a JSON label object to sorted labels. Empty values are kept, because servers do return
 * them, for example from `logfmt x="y"` on a line without `y`.
 */
export function parseResponseLabels(object: Record<string, string>): Labels {
  return Object.entries(object).sort(byName);
}

function parseSampleValue(text: string): number {
  if (text === "+Inf") return Number.POSITIVE_INFINITY;
  if (text === "-Inf") return Number.NEGATIVE_INFINITY;
  return Number(text);
}

/** The `stats` object in Loki's JSON query response. */
export interface QueryStatsJson {
  readonly summary: StatsByName;
  readonly querier: { readonly store: StoreStatsJson };
  readonly ingester: StatsByName & { readonly store: StoreStatsJson };
  readonly cache: Readonly<Record<string, StatsByName | undefined>>;
}

export type StatsByName = Readonly<Record<string, number>>;

export interface StoreStatsJson {
  readonly totalChunksRef: number;
  readonly totalChunksDownloaded: number;
  readonly chunksDownloadTime: number;
  readonly chunk: StatsByName;
}
