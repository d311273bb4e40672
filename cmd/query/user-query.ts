/**
 * The query and response types of the commands and the library. They are the same whether the source
 * is a server, a bucket or local files.
 */

import type { SearchInput } from "../../core/logql/search/input.ts";
import type { Expr } from "../../core/logql/syntax/ast.ts";
import { parseQuery } from "../../core/logql/syntax/parse.ts";
import type { QueryResult } from "../../core/model/result.ts";
import { throwIfIncomplete } from "../../core/model/warnings.ts";
import type { ContextSize, Explanation, QueryStats } from "../../core/ports/query-service.ts";
import { encodeQueryStats } from "../../core/server/http/stats-json.ts";
import type { QueryStatsJson } from "../client/query-result.ts";
import type { OutputEntry } from "../terminal/output.ts";
import type { Window } from "../terminal/time-flags.ts";

export interface UserQuery {
  readonly text: string;
  /** The search that `text` was translated from, so that messages can use its words. */
  readonly search?: SearchInput | undefined;
  /** Cancels the query. */
  readonly signal?: AbortSignal;
  /** Unix nanoseconds; undefined where the user set no bound. */
  readonly start: bigint | undefined;
  readonly end: bigint | undefined;
  /** The evaluation time of an instant query. */
  readonly instantTime: bigint | undefined;
  /**
   * True if --now was not given. An instant query on files is then evaluated at their last
   * timestamp.
   */
  readonly isInstantTimeImplicit?: boolean;
  /** The interval between the points of a metric query, in nanoseconds. */
  readonly step: bigint | undefined;
  /** The minimum distance between returned entries of a stream, in nanoseconds. */
  readonly interval: bigint;
  /** Maximum lines; Infinity for all. */
  readonly limit: number;
  /** Lines per request. */
  readonly batch: number;
  readonly direction: "forward" | "backward";
  /**
   * For files: if true, the limit selects the last matching lines instead of the first, like
   * `tail`. They are still printed in `direction` order.
   */
  readonly isLast?: boolean;
  /** Requests structured metadata separately from stream labels. */
  readonly categorize?: boolean;
  /** Requests pages where they are possible. A streamed response has no statistics and no batches. */
  readonly needsPages?: boolean;
  /** Context lines around each match. */
  readonly around: ContextSize | undefined;
  /**
   * Requests the query plan instead of the result. "analyze" also runs the query and adds
   * measurements.
   */
  readonly explain: "plan" | "analyze" | undefined;
}

export type QueryRunner = (userQuery: UserQuery) => Promise<QueryResponse>;

export interface QuerySource {
  /**
   * A query without bounds covers the last hour on a server, and everything elsewhere. Only files
   * need no selector.
   */
  readonly kind: "files" | "bucket" | "server";
  readonly runQuery: QueryRunner;
  /** True if queries may see only some of the lines. */
  readonly isSample?: boolean;
}

/** A server or a bucket. Both also answer the metadata requests of Loki's HTTP API. */
export interface RemoteSource extends QuerySource {
  /** Returns the parsed JSON body. An error response throws with its message. */
  get(path: string, params: URLSearchParams, signal?: AbortSignal): Promise<unknown>;
  /** Replaces missing bounds with this source's defaults. */
  resolveWindow(window: Window): Promise<{ start: bigint; end: bigint }>;
  /** Whether a bucket's server has other unflushed lines now than when the source was opened. */
  isOutdated?(): Promise<boolean>;
}

/** Builds a query for all lines of a window, oldest first. */
export function buildUnlimitedQuery(text: string, { start, end }: Partial<Window>): UserQuery {
  return {
    text,
    start,
    end,
    instantTime: undefined,
    step: undefined,
    interval: 0n,
    limit: Number.POSITIVE_INFINITY,
    batch: 1000,
    direction: "forward",
    categorize: true,
    around: undefined,
    explain: undefined,
  };
}

/** The log lines of one response from a server that is queried page by page. */
export interface Page {
  /** The entries that no earlier page had. */
  readonly newEntries: readonly OutputEntry[];
  /** The entries at the previous page's last timestamp, which the server sent again. */
  readonly repeatedEntries: readonly OutputEntry[];
}

/** A stream of log lines, a metric result or a query plan. */
export type QueryResponse =
  | {
      readonly kind: "lines";
      readonly lines: AsyncIterable<readonly OutputEntry[]>;
      /** The same result by page, if it is paginated. Read either this or `lines`, not both. */
      readonly pages?: AsyncIterable<Page>;
      readonly diagnostics: Diagnostics;
    }
  | {
      readonly kind: "metric";
      readonly result: Exclude<QueryResult, { kind: "streams" }>;
      readonly diagnostics: Diagnostics;
    }
  | {
      readonly kind: "explanation";
      readonly explanation: Explanation;
      readonly diagnostics: Diagnostics;
    };

/** Warnings and statistics, which go to stderr; complete once the lines have been read. */
export interface Diagnostics {
  readonly warnings: readonly string[];
  /**
   * Returns each request's statistics in Loki's format. They are complete once the lines have been
   * read.
   */
  stats(): readonly QueryStatsJson[];
}

/**
 * Returns Loki's default step in nanoseconds: 1/250 of the range, rounded down to whole seconds,
 * and at least one second.
 */
export function defaultStep(start: bigint, end: bigint): bigint {
  const seconds = (end - start) / 250n / 1_000_000_000n;
  return (seconds < 1n ? 1n : seconds) * 1_000_000_000n;
}

/**
 * The range of an unbounded query. It covers any realistic timestamp and leaves headroom for 64-bit
 * arithmetic.
 */
export const ALL_TIME = { start: -(2n ** 62n), end: 2n ** 62n };

/** Converts local statistics to the format of a server's response. */
export function createDiagnostics(
  warnings: readonly string[],
  stats: () => QueryStats,
): Diagnostics {
  // The 0 is the number of returned entries, which --stats does not print.
  return { warnings, stats: () => [JSON.parse(encodeQueryStats(stats(), 0)) as QueryStatsJson] };
}

/** Makes an incomplete result an error. For lines, it comes before the first batch after a gap. */
export function requireComplete(response: QueryResponse): QueryResponse {
  const { diagnostics } = response;
  if (response.kind !== "lines") {
    throwIfIncomplete(diagnostics.warnings);
    return response;
  }
  async function* checkBatches(batches: AsyncIterable<readonly OutputEntry[]>) {
    for await (const batch of batches) {
      throwIfIncomplete(diagnostics.warnings);
      yield batch;
    }
    throwIfIncomplete(diagnostics.warnings);
  }
  return { kind: "lines", lines: checkBatches(response.lines), diagnostics };
}

export function isMetric(text: string): boolean {
  const expr = tryParseQuery(text);
  return expr !== undefined && expr.kind !== "log";
}

/**
 * Returns undefined on a parse error. Such a query is sent to the server as a log query, and may
 * return metrics.
 */
export function tryParseQuery(text: string): Expr | undefined {
  try {
    return parseQuery(text);
  } catch {
    return undefined;
  }
}

export const NEVER_ABORTED = new AbortController().signal;
