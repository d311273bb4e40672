/**
 * The read path as the HTTP API sees it: the local querier, or a query frontend. Times are Unix
 * nanoseconds. Each call takes one tenant, or several for multi-tenant queries. Calls reject with
 * BadRequest or LimitExceeded with Loki's messages, with Unavailable if a dependency is down, and
 * with the signal's reason on cancellation.
 */

import type { LabelPolicy } from "../model/label-policy.ts";
import type { Labels } from "../model/labels.ts";
import type { Matcher } from "../model/matcher.ts";
import type { QueryResult } from "../model/result.ts";
import type { ScanStats } from "../model/stats.ts";
import type { Tenant } from "../model/tenant.ts";
import type { Analysis, AnalysisRequest } from "./analysis.ts";
import type { CountRequest, Counts } from "./counts.ts";
import type { TailBatch, TailRequest } from "./tail.ts";

export interface QueryService {
  /** Returns a view of this service in which only the streams that the policy permits exist. */
  restrict(policy: LabelPolicy): QueryService;
  /**
   * Parses a query and checks the tenants' limits without reading data. Its errors correspond to
   * those of Loki's frontend. Errors from `run` correspond to a querier's, which Loki ends with a
   * newline.
   */
  prepare(tenants: readonly Tenant[], request: QueryRequest): PreparedQuery;
  /**
   * Streams the lines of a log query, without a limit on their number. It holds one block per
   * stream and reads only as the consumer pulls. It throws the errors of `prepare` at once, and the
   * batches throw those of `run`. The timeout counts only the time spent waiting for a batch.
   */
  lines(tenants: readonly Tenant[], request: LinesRequest, signal: AbortSignal): LinesOutput;
  /**
   * Runs a count request that cannot be written as metric queries, or that exceeds their limits. A
   * frontend forwards it to a single querier.
   */
  count(
    tenants: readonly Tenant[],
    request: CountRequest,
    options: { warn: Warn; signal: AbortSignal },
  ): Promise<Counts>;
  /** Runs an analysis. A frontend forwards it to a single querier. */
  analyze(
    tenants: readonly Tenant[],
    request: AnalysisRequest,
    options: { warn: Warn; signal: AbortSignal },
  ): Promise<Analysis>;
  /**
   * Returns the plan and its estimates; with `analyze`, also the measured work. Throws as `run`
   * does.
   */
  explain(
    tenants: readonly Tenant[],
    request: QueryRequest,
    options: { analyze: boolean; signal: AbortSignal },
  ): Promise<Explanation>;
  /**
   * Returns the lines at a timestamp with their neighbours in the stream, oldest first; 404 if
   * there is none.
   */
  context(
    tenants: readonly Tenant[],
    request: ContextRequest,
    signal: AbortSignal,
  ): Promise<QueryOutput>;
  /** Sorted names. `matchers` may be empty. */
  labelNames(
    tenants: readonly Tenant[],
    request: SelectorRequest,
    signal: AbortSignal,
  ): Promise<readonly string[]>;
  /** Sorted values. `matchers` may be empty. */
  labelValues(
    tenants: readonly Tenant[],
    name: string,
    request: SelectorRequest,
    signal: AbortSignal,
  ): Promise<readonly string[]>;
  /**
   * Returns the distinct label sets of the streams that match any matcher group, or of all streams
   * if there are no groups.
   */
  series(
    tenants: readonly Tenant[],
    request: SeriesRequest,
    signal: AbortSignal,
  ): Promise<readonly Labels[]>;
  indexStats(
    tenants: readonly Tenant[],
    request: StatsRequest,
    signal: AbortSignal,
  ): Promise<IndexStats>;
  /**
   * Returns the volumes, largest first, as a vector at `end`, or as a matrix if `stepMs` is set.
   */
  volume(
    tenants: readonly Tenant[],
    request: VolumeRequest,
    signal: AbortSignal,
  ): Promise<QueryOutput>;
  /**
   * Yields the newest `limit` past entries in ascending order, then live ones delayed by `delayMs`,
   * until the signal aborts. Throws for a metric query (`only log selector is supported`) or if its
   * sources are lost. The consumer never waits for a slow client, so an implementation needs to
   * buffer only one batch.
   */
  tail(tenant: Tenant, request: TailRequest, signal: AbortSignal): AsyncIterable<TailBatch>;
}

export type Direction = "forward" | "backward";

export type QueryRequest = (RangeRequest | InstantRequest) & QueryHints;

/** Options that accompany a query, mostly from request headers. */
export interface QueryHints {
  /**
   * If the series limit is exceeded, return the series up to the limit with a warning, instead of
   * an error.
   */
  readonly partialSeries?: boolean;
  /** The query that this one was split from. Limits on time and bytes apply to the whole. */
  readonly parentQuery?: { readonly query: string; readonly start: bigint; readonly end: bigint };
  /** Bypass the results cache: `Cache-Control: no-cache`. */
  readonly isFresh?: boolean;
  /** Restricts the query to these shards, such as `3_of_16`. None means all streams. */
  readonly shards?: readonly string[];
  /** `X-Query-Tags`, forwarded to downstream requests. */
  readonly tags?: string;
  /** `X-Loki-Actor-Path`: the sub-queue within the tenant's queue. */
  readonly actor?: string;
  /** Refuses the query, with status 412, if it lists more bytes of lines, or with very many streams a multiple. */
  readonly maxBytes?: number;
  /** How the result is going to be encoded. It allows `encoded` in the output. */
  readonly encoding?: { readonly categorize: boolean };
}

export interface RangeRequest {
  readonly kind: "range";
  readonly query: string;
  readonly start: bigint;
  readonly end: bigint;
  /** Whole milliseconds, at least 1. Log queries ignore it. */
  readonly stepMs: number;
  /**
   * The minimum time between returned entries in nanoseconds; 0 returns all. Metric queries ignore
   * it.
   */
  readonly interval: bigint;
  readonly limit: number;
  readonly direction: Direction;
  /**
   * Enables pagination of a log query. It is "" for the first page, and then the previous page's
   * `cursor`.
   */
  readonly cursor?: string;
  /** Context lines of the same stream before and after each match. */
  readonly around?: ContextSize;
}

/** A request to stream log lines. Its `limit` may be Infinity. */
export type LinesRequest = RangeRequest & Pick<QueryHints, "tags">;

/**
 * The number of context lines before and after a line in time, regardless of the query's direction.
 */
export interface ContextSize {
  readonly before: number;
  readonly after: number;
}

export interface ContextRequest extends ContextSize {
  readonly matchers: readonly Matcher[];
  /** When the line was written. */
  readonly time: bigint;
  /** The line's text, to distinguish it from others with the same timestamp. */
  readonly line?: string;
  /** The FNV-1 hash of the text, as a compact alternative to `line`. */
  readonly lineHash?: number;
}

export interface InstantRequest {
  readonly kind: "instant";
  readonly query: string;
  readonly time: bigint;
  readonly limit: number;
  readonly direction: Direction;
}

/** Loki's query types: a metric query, a log query with stages, or a bare selector. */
export type QueryKind = "metric" | "filter" | "limited";

export interface PreparedQuery {
  readonly kind: QueryKind;
  run(signal: AbortSignal): Promise<QueryOutput>;
}

export interface QueryOutput {
  readonly result: QueryResult;
  readonly stats: QueryStats;
  /** What was skipped and why, such as damaged objects. Empty for a complete result. */
  readonly warnings: readonly string[];
  /** The cursor of the next page, if one was requested and more lines exist. */
  readonly cursor?: string;
  /** The whole JSON response, and the number of its lines or samples. `result` is then empty. */
  readonly encoded?: { readonly body: Uint8Array; readonly entries: number };
}

export interface LinesOutput {
  readonly batches: AsyncIterable<readonly LineEntry[]>;
  /** Complete once the batches have been read. */
  readonly scan: ScanStats;
  /** The cursor of the next page, available after the last batch; undefined if no lines remain. */
  cursor(): string | undefined;
}

export interface LineEntry {
  readonly time: bigint;
  readonly line: string;
  /** Lines with equal labels usually share this object, so identity may serve as a cache key. */
  readonly labels: EntryLabels;
  /**
   * Set if context lines were requested. Lines of the same group are consecutive in their stream.
   */
  readonly group?: number;
  /** Set if context lines were requested: true for a match, and false for a context line. */
  readonly match?: boolean;
}

/** An entry's final labels, and the subsets that came from structured metadata and from parsers. */
export interface EntryLabels {
  readonly labels: Labels;
  readonly metadata: Labels;
  readonly parsed: Labels;
}

export interface Explanation {
  /** The human-readable form. */
  readonly text: string;
  /**
   * The machine-readable form, with `plan`, `estimates` for each scan, any `lokiDifferences`, and
   * `analysis` if that was requested.
   */
  readonly json: Readonly<Record<string, unknown>>;
}

export interface QueryStats {
  readonly scan: ScanStats;
  /** Milliseconds from the start of `run` to its end. */
  readonly execMs: number;
  /** Milliseconds spent in a queue. */
  readonly queueMs: number;
  readonly subqueries: number;
  /** The number of splits of the time range; 0 if it was not split. */
  readonly splits: number;
  readonly shards: number;
}

/** Called for each object that had to be skipped, such as a damaged index file. */
export type Warn = (text: string) => void;

export interface SelectorRequest {
  readonly matchers: readonly Matcher[];
  readonly start: bigint;
  /** Inclusive. */
  readonly end: bigint;
  readonly warn?: Warn;
}

export interface SeriesRequest {
  readonly warn?: Warn;
  readonly groups: readonly (readonly Matcher[])[];
  /** See `QueryHints.shards`. */
  readonly shards?: readonly string[];
  readonly start: bigint;
  /** Inclusive. */
  readonly end: bigint;
}

export interface StatsRequest extends SelectorRequest {
  /** Requests `digests` in place of the totals. */
  readonly windows?: DigestWindows | undefined;
  /** The totals only guide a plan, so they may lack late lines. */
  readonly isEstimate?: boolean;
}

/** Window `i` starts at `first + i * step`. Times are in nanoseconds. */
export interface DigestWindows {
  readonly first: bigint;
  readonly step: bigint;
  readonly length: bigint;
  readonly count: number;
}

export interface IndexStats {
  /** For each window, a text that changes whenever its lines do, or "" if there is none. */
  readonly digests?: readonly string[];
  readonly streams: number;
  readonly chunks: number;
  readonly bytes: number;
  readonly entries: number;
}

export interface VolumeRequest extends SelectorRequest {
  readonly limit: number;
  /** Names to group by; none means the names in the matchers. */
  readonly targetLabels: readonly string[];
  readonly aggregateBy: "series" | "labels";
  /** Asks for a matrix with a point at the start of each step. */
  readonly stepMs?: number;
  /** Puts each point at the last millisecond of its step instead, as Loki 3.x does. */
  readonly atStepEnd?: boolean;
}
