/** Parses the JSON of Loki's query routes into a query result. */

import type { QueryResult } from "../../core/model/result.ts";
import {
  type JsonResult,
  parseResponseLabels,
  readResult,
} from "../../core/query/frontend/parse-response.ts";
import { unexpectedResponse } from "./response.ts";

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
  const json = { resultType: data.resultType, result } as JsonResult;
  switch (json.resultType) {
    case "streams":
      return {
        kind: "streams",
        streams: json.result.map(({ stream, values }) => ({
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
    case "vector":
      return readResult(json);
    case "scalar": {
      const [time] = json.result;
      // Loki sends a scalar's timestamp in milliseconds, unlike those of other samples. Accept
      // seconds too.
      const timeMs = time < MAX_SECONDS ? time * 1000 : time;
      return readResult({ ...json, result: [timeMs, json.result[1]] });
    }
    default:
      throw new Error(`the server returned the unsupported result type ${data.resultType}`);
  }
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
