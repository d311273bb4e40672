/**
 * Serves label, series, statistics and volume requests in the query frontend, with caching. Label
 * and series requests are split by time (by day by default), so that a moving time range mostly
 * hits the cache. Statistics and volumes cannot be summed across splits, so they are cached for the
 * whole range.
 */

import { utf8 } from "../../lib/bytes/text.ts";
import { unlimitedMemory } from "../../lib/concurrency/memory-budget.ts";
import { createLabels, printLabels } from "../../lib/labels/labels.ts";
import { printMatchers } from "../../lib/labels/matcher.ts";
import { parseSelector } from "../../logql/syntax/parse.ts";
import type { LimitsProvider } from "../../model/limits.ts";
import type { Tenant } from "../../model/tenant.ts";
import { msToNs } from "../../model/time.ts";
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
import { buildMergedResponse } from "./merge.ts";
import { parseQuerierResponse, type QuerierJsonResponse } from "./parse-response.ts";
import {
  API,
  type Params,
  parseJsonBody,
  printDurationSeconds,
  type QuerierApi,
  queryString,
  type RequestContext,
  runWithinMemory,
} from "./querier-api.ts";
import { type CacheOptions, policyKeyPrefix, type TimeRange } from "./results-cache.ts";
import { splitRange } from "./time-splits.ts";

type CacheKind = "labels" | "series" | "stats" | "volume";

export interface MetadataOptions extends CacheOptions {
  readonly api: QuerierApi;
  readonly limits: LimitsProvider;
  /** Bounds the responses that all queries hold while they are merged. */
  readonly memory?: QueryMemory | undefined;
  readonly indexCaches?: Readonly<Partial<Record<CacheKind, Cache | undefined>>>;
}

interface Endpoint {
  readonly kind: CacheKind;
  readonly path: string;
  readonly params: Params;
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
      const endpoint = { kind: "series", path: "series", params } as const;
      const found = await runWithinMemory(memory, { tenants, signal }, (context) =>
        fetchList<Record<string, string>>(endpoint, request, context),
      );
      return [...new Map(found.map(createLabels).map((set) => [printLabels(set), set])).values()];
    },

    // The response is a few numbers. Running queries request it, so it must not wait for memory.
    indexStats(tenants, request, signal) {
      const params = { query: printMatchers(request.matchers) };
      return fetchCached({ kind: "stats", path: "index/stats", params }, request, {
        tenants,
        signal,
        memory: unlimitedMemory(),
      });
    },

    volume: (tenants, request, signal) =>
      runWithinMemory(memory, { tenants, signal }, (context) => fetchVolume(request, context)),
  };

  async function fetchVolume(request: VolumeRequest, context: RequestContext) {
    const { matchers, limit, aggregateBy, stepMs } = request;
    const targetLabels = request.targetLabels.join(",") || undefined;
    const params = { query: printMatchers(matchers), limit, aggregateBy, targetLabels };
    const totalsEndpoint: Endpoint = { kind: "volume", path: "index/volume", params };
    const requestedEndpoint: Endpoint =
      stepMs === undefined
        ? totalsEndpoint
        : {
            kind: "volume",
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
      { kind: "labels", path, params: { query } },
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
    const firstUncacheable = splits.findIndex((split) => !cacheFor(endpoint, split, context));
    if (firstUncacheable >= 0)
      splits.splice(firstUncacheable, Infinity, { start: splits[firstUncacheable]!.start, end });
    const responses = splits.map((split) =>
      fetchCached<{ data?: T[] }>(endpoint, { ...range, ...split }, context),
    );
    return (await Promise.all(responses)).flatMap(({ data }) => data ?? []);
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
  ): Promise<T> {
    const path = `${API}/${endpoint.path}`;
    const params = { ...endpoint.params, start: range.start, end: range.end };
    const cache = cacheFor(endpoint, range, context);
    const generation =
      cache && new CacheGeneration((await options.generation?.(context.tenants)) ?? "");
    const key = `${keyPrefix}${context.tenants.join("|")} ${generation?.number} ${path}?${queryString(params)}`;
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
