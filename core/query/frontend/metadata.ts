/**
 * Serves label, series, statistics and volume requests in the query frontend, with caching. Label
 * and series requests are split by time (by day by default), so that a moving time range mostly
 * hits the cache. Statistics and volumes cannot be summed across splits, so they are cached for the
 * whole range. Each key has the digest of the inputs (see input-digests.ts).
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { parseSelector } from "../../logql/syntax/parse.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Matcher } from "../../model/matcher.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs, NS_PER_MS } from "../../model/time.ts";
import type { Cache } from "../../ports/cache.ts";
import type {
  QueryService,
  SelectorRequest,
  VolumeRequest,
  Warn,
} from "../../ports/query-service.ts";
import { sortByBytes } from "../../storage/tsdb/strings.ts";
import { applyRangeLimits } from "../engine/limits/admission.ts";
import { computeVolume } from "../engine/metadata/volume.ts";
import type { QueryMemory } from "../engine/runtime/query-memory.ts";
import { createQueryScope } from "../engine/scope.ts";
import { CacheGeneration } from "./cache-generation.ts";
import { fetchInputDigests, requestDigests, UNVALIDATED } from "./input-digests.ts";
import { buildMergedResponse } from "./merge.ts";
import { parseQuerierResponse, type QuerierJsonResponse } from "./parse-response.ts";
import {
  API,
  type Params,
  parseJsonBody,
  printDurationSeconds,
  queryString,
  type RequestContext,
  runWithinMemory,
} from "./querier-api.ts";
import { type CacheOptions, policyKeyPrefix, type TimeRange } from "./results-cache.ts";
import { splitRange } from "./time-splits.ts";

type CacheKind = "labels" | "series" | "stats" | "volume";

export interface MetadataOptions extends CacheOptions {
  readonly limits: LimitsProvider;
  /** Bounds the responses that all queries hold while they are merged. */
  readonly memory?: QueryMemory | undefined;
  readonly indexCaches?: Readonly<Partial<Record<CacheKind, Cache | undefined>>>;
}

interface Endpoint {
  readonly kind: CacheKind;
  readonly path: string;
  readonly params: Params;
  /** The selectors of the streams that the response describes. */
  readonly groups: readonly (readonly Matcher[])[];
}

type Range = TimeRange & { readonly warn?: Warn | undefined };

/** The volume response of Loki's queriers. */
interface NamedVolumes {
  readonly volumes: readonly { readonly name: string; readonly volume: number }[] | null;
}

/**
 * A range with more splits than this is sent as one request, to avoid filling the tenant's queue.
 */
const MAX_METADATA_SPLITS = 32n;
/** Keeps these cache keys apart from those of Loki's frontends, which may share the memcached. */
const CACHE_KEY_PREFIX = "lokits-answer:2:";

/** Implements the metadata methods of `QueryService` by calling queriers. */
export function metadataService(
  options: MetadataOptions,
): Pick<QueryService, "labelNames" | "labelValues" | "series" | "indexStats" | "volume"> {
  const { api, clock, memory } = options;
  const keyPrefix = policyKeyPrefix(options) + CACHE_KEY_PREFIX;
  const tenantScope = (tenants: readonly Tenant[]) =>
    createQueryScope(tenants, { limits: options.limits, sources: [] });
  return {
    labelNames: (tenants, request, signal) =>
      runWithinMemory(memory, { tenants, signal }, (context) =>
        fetchLabels("labels", request, context),
      ),

    labelValues: (tenants, name, request, signal) =>
      runWithinMemory(memory, { tenants, signal }, (context) =>
        fetchLabels(`label/${encodeURIComponent(name)}/values`, request, context),
      ),

    async series(tenants, request, signal) {
      const params = { "match[]": request.groups.map(printMatchers), shards: request.shards };
      const endpoint = { kind: "series", path: "series", params, groups: request.groups } as const;
      const found = await runWithinMemory(memory, { tenants, signal }, (context) =>
        fetchList<Record<string, string>>(endpoint, request, context),
      );
      return [...new Map(found.map(createLabels).map((set) => [printLabels(set), set])).values()];
    },

    // The response is a few numbers. Running queries request it, so it must not wait for memory.
    indexStats(tenants, request, signal) {
      const { matchers, windows, isEstimate } = request;
      const context = { tenants, signal, memory: unlimitedMemory() };
      if (windows !== undefined) return requestDigests(request, windows, api, context);
      const params = { query: printMatchers(matchers) };
      const endpoint: Endpoint = { kind: "stats", path: "index/stats", params, groups: [matchers] };
      return fetchCached(endpoint, request, context, isEstimate ? UNVALIDATED : undefined);
    },

    volume: (tenants, request, signal) =>
      runWithinMemory(memory, { tenants, signal }, (context) => fetchVolume(request, context)),
  };

  async function fetchVolume(request: VolumeRequest, context: RequestContext) {
    const { matchers, limit, aggregateBy, stepMs } = request;
    const targetLabels = request.targetLabels.join(",") || undefined;
    const params = { query: printMatchers(matchers), limit, aggregateBy, targetLabels };
    const totalsEndpoint: Endpoint = {
      kind: "volume",
      path: "index/volume",
      params,
      groups: [matchers],
    };
    const requestedEndpoint: Endpoint =
      stepMs === undefined
        ? totalsEndpoint
        : {
            ...totalsEndpoint,
            path: "index/volume_range",
            params: { ...params, step: printDurationSeconds(stepMs) },
          };
    const found = await fetchCached<QuerierJsonResponse | NamedVolumes>(
      requestedEndpoint,
      request,
      context,
    );
    // Only a lokits querier responds with `data`, which holds the finished result.
    if ("data" in found) return parseQuerierResponse(found);
    // Loki's queriers return only totals, so request each step separately and rank the results
    // here, treating each returned name as a stream.
    const limits = { ...tenantScope(context.tenants).limits, volumeMaxSeries: 0 };
    const result = await computeVolume(request, limits, async (range) => {
      const { volumes } = await fetchCached<NamedVolumes>(totalsEndpoint, range, context);
      return (volumes ?? []).map(({ name, volume: bytes }) => {
        const pairs = aggregateBy === "labels" ? [{ name, value: name }] : parseSelector(name);
        const labels = pairs.map(({ name, value }) => [name, value] as const);
        return { stream: { labels, fingerprint: 0n }, chunks: 0, entries: 0, bytes };
      });
    });
    return buildMergedResponse(result);
  }

  async function fetchLabels(path: string, request: SelectorRequest, context: RequestContext) {
    const query = request.matchers.length === 0 ? undefined : printMatchers(request.matchers);
    const found = await fetchList<string>(
      { kind: "labels", path, params: { query }, groups: [request.matchers] },
      request,
      context,
    );
    return sortByBytes([...new Set(found)]);
  }

  /**
   * Sends one request per cacheable split, and a single request for the recent remainder of the
   * range.
   */
  async function fetchList<T>(
    endpoint: Endpoint,
    range: Range,
    context: RequestContext,
  ): Promise<T[]> {
    const scope = tenantScope(context.tenants);
    const window = applyRangeLimits(range, scope.limits, clock.now());
    if (window === undefined) return [];
    const { start, end } = window;
    const size = msToNs(scope.limits.splitMetadataQueriesByIntervalMs);
    // The step is one nanosecond. A size of 0 leaves the range whole.
    const splits = splitRange(
      { start, end },
      1n,
      end - start < MAX_METADATA_SPLITS * size ? size : 0n,
    );
    const digests = await fetchDigests(endpoint, splits, size, context);
    const firstUncacheable = splits.findIndex((_, index) => !digests[index]);
    if (firstUncacheable >= 0)
      splits.splice(firstUncacheable, Infinity, { start: splits[firstUncacheable]!.start, end });
    const responses = splits.map((split, index) =>
      fetchCached<{ data?: T[] }>(endpoint, { ...range, ...split }, context, digests[index] ?? ""),
    );
    return (await Promise.all(responses)).flatMap(({ data }) => data ?? []);
  }

  /** Returns the digests of the first splits, as far as those are old enough to be cached. */
  async function fetchDigests(
    endpoint: Endpoint,
    splits: readonly TimeRange[],
    size: bigint,
    context: RequestContext,
  ): Promise<string[]> {
    const { groups } = endpoint;
    // Listing all chunks of a tenant would cost far more than the request itself.
    if (groups.length === 0 || groups.some(({ length }) => length === 0)) return [];
    // The index rounds to milliseconds.
    const selectors = groups.map((matchers) => ({
      matchers,
      startOffset: -NS_PER_MS,
      endOffset: NS_PER_MS,
    }));
    const cacheable = splits.filter((split) => cacheFor(endpoint, split, context));
    return await fetchInputDigests(cacheable, { size, selectors }, api, context);
  }

  /**
   * Returns the cache to use, or undefined if the range is so recent that it may still receive
   * lines.
   */
  function cacheFor({ kind }: Endpoint, { end }: TimeRange, { tenants }: RequestContext) {
    const { limits } = tenantScope(tenants);
    const isList = kind === "labels" || kind === "series";
    const freshnessMs = isList
      ? limits.maxMetadataCacheFreshnessMs
      : limits.maxStatsCacheFreshnessMs;
    const cacheableUntil = clock.now() - msToNs(Math.max(freshnessMs, limits.maxCacheFreshnessMs));
    return end <= cacheableUntil ? options.indexCaches?.[kind] : undefined;
  }

  /**
   * Fetches a response through the cache. A response with warnings may be incomplete and is not
   * cached.
   */
  async function fetchCached<T>(
    endpoint: Endpoint,
    range: Range,
    context: RequestContext,
    knownDigest?: string,
  ): Promise<T> {
    const path = `${API}/${endpoint.path}`;
    const params = { ...endpoint.params, start: range.start, end: range.end };
    const digest = knownDigest ?? (await fetchDigests(endpoint, [range], 0n, context))[0];
    const cache = digest ? cacheFor(endpoint, range, context) : undefined;
    const generation =
      cache && new CacheGeneration((await options.generation?.(context.tenants)) ?? "");
    const key = `${keyPrefix}${context.tenants.join("|")} ${generation?.number} ${digest} ${path}?${queryString(params)}`;
    const [cached] = (await cache?.get([key])) ?? [];
    try {
      if (cached !== undefined) return parseJsonBody(cached, context);
    } catch (error) {
      // An unreadable entry is a miss.
      if (!(error instanceof SyntaxError)) throw error;
    }
    const body = await api.get<T & Partial<QuerierJsonResponse>>(path, params, {
      ...context,
      generation,
    });
    for (const text of body.warnings ?? []) range.warn?.(text);
    if (generation?.matchesAllResponses && !body.warnings?.length)
      void cache?.put(key, utf8(JSON.stringify(body)));
    return body;
  }
}
