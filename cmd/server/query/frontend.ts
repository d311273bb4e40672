/**
 * Builds the query frontend from the configuration. The frontend splits each query into smaller
 * ones, queues them for the queriers and caches their results.
 */

import type { Config } from "../../../core/config/config.ts";
import type { LabelPolicy } from "../../../core/model/label-policy.ts";
import type { LimitsProvider } from "../../../core/model/limits.ts";
import type { PatternSource } from "../../../core/ports/patterns.ts";
import type { QueryService } from "../../../core/ports/query-service.ts";
import type { QueryMemory } from "../../../core/query/engine/runtime/query-memory.ts";
import { QuerierApi } from "../../../core/query/frontend/querier-api.ts";
import { createFrontend } from "../../../core/query/frontend/service.ts";
import type { ListTenants } from "../../../core/server/http/tenant.ts";
import { runtime } from "../../platform/runtime.ts";
import { getClusterAuth } from "../auth/cluster-auth.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { openCacheGenerationLookup } from "../compactor/remote-deletes.ts";
import type { AppSettings } from "../config.ts";
import { type CacheDeps, openCache } from "../storage/caches.ts";
import { type FrontendQueue, openFrontendQueue } from "./query-queue.ts";
import { createTailProxy } from "./tail-proxy.ts";

export interface OpenedFrontend extends FrontendQueue {
  /** Runs the queries of the HTTP API. */
  readonly service: QueryService;
  readonly patterns: PatternSource;
  readonly listTenants: ListTenants;
  /** Call this after the last query has finished. */
  close(): void;
}

export async function openFrontend(
  settings: AppSettings,
  cluster: Cluster,
  baseDeps: Omit<CacheDeps, "signal"> & {
    readonly limits: LimitsProvider;
    readonly queryMemory: QueryMemory;
    readonly querier: QueryService | undefined;
  },
): Promise<OpenedFrontend> {
  const { clock } = runtime;
  const { config } = settings.loaded;
  const shutdown = new AbortController();
  const deps = { ...baseDeps, signal: shutdown.signal };
  const queue = await openFrontendQueue(config, cluster, deps);
  const maxAttempts = Math.max(1, config.number("query_range.max_retries"));
  const cacheGeneration = await openCacheGenerationLookup(settings, deps);
  const tailUrl = config.text("frontend.tail_proxy_url");
  const api = new QuerierApi({ queriers: queue.queriers, maxAttempts, memory: deps.queryMemory });
  const frontend = createFrontend({
    api,
    limits: deps.limits,
    memory: deps.queryMemory,
    clock,
    ...openResultCaches(config, deps),
    schema: settings.schema,
    isSharding: config.bool("query_range.parallelise_shardable_queries"),
    ...(cacheGeneration && { generation: cacheGeneration }),
  });
  const { headers: memberHeaders } = await getClusterAuth(config);

  /**
   * Adds tailing and line streaming, which bypass the queue, to the frontend. A policy restricts
   * the service to the streams that a user may see.
   */
  function createService(policy?: LabelPolicy): QueryService {
    const querier = policy ? deps.querier?.restrict(policy) : deps.querier;
    return {
      ...(policy ? frontend.restrict(policy) : frontend),
      ...(tailUrl !== "" && { tail: createTailProxy(tailUrl, memberHeaders, policy) }),
      // A querier in this process takes precedence over the tail proxy.
      ...(querier && { tail: querier.tail.bind(querier), lines: querier.lines.bind(querier) }),
      restrict: createService,
    };
  }

  return {
    ...queue,
    service: createService(),
    patterns: api,
    listTenants: (signal) => api.listTenants(signal),
    close: () => shutdown.abort(),
  };
}

/** A response type without its own cache shares the results cache, if that is enabled. */
function openResultCaches(config: Config, deps: CacheDeps) {
  const shared = config.bool("query_range.cache_results")
    ? openCache(config, "query_range.results_cache.cache", deps)
    : undefined;
  const cacheFor = (enabledKey: string, name: string) => {
    const block = `query_range.${name}.cache`;
    if (!config.bool(`query_range.${enabledKey}`)) return undefined;
    return config.isDefaultBelow(block) ? shared : openCache(config, block, deps);
  };
  const indexCaches = {
    labels: cacheFor("cache_label_results", "label_results_cache"),
    series: cacheFor("cache_series_results", "series_results_cache"),
    stats: cacheFor("cache_index_stats_results", "index_stats_results_cache"),
    volume: cacheFor("cache_volume_results", "volume_results_cache"),
  };
  return { results: shared, indexCaches };
}
