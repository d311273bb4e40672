/**
 * The query frontend role, which splits each query into smaller ones, queues them for the queriers
 * and caches their results.
 */

import type { Config } from "../../config/config.ts";
import type { LabelPolicy } from "../../model/label-policy.ts";
import type { Cache } from "../../ports/cache.ts";
import type { PatternSource } from "../../ports/patterns.ts";
import type { QueryService } from "../../ports/query-service.ts";
import type { GenerationLookup } from "../../query/frontend/cache-generation.ts";
import { QuerierApi } from "../../query/frontend/querier-api.ts";
import { createFrontend } from "../../query/frontend/service.ts";
import type { ListTenants } from "../http/tenant.ts";
import type { RoleContext } from "./context.ts";
import { createQueryMemory } from "./memory.ts";
import type { FrontendQueue } from "./query-queue.ts";

export interface FrontendPorts {
  readonly queue: FrontendQueue;
  /** The local querier, if any. */
  readonly querier: QueryService | undefined;
  /** Undefined when deletes are off. */
  readonly generation: GenerationLookup | undefined;
  /** Opens the cache of a configuration block such as `query_range.results_cache.cache`. */
  readonly openCache: (block: string) => Cache;
  readonly createTailProxy: (url: string, policy: LabelPolicy | undefined) => QueryService["tail"];
}

export interface FrontendRole extends FrontendQueue {
  /** Runs the queries of the HTTP API. */
  readonly service: QueryService;
  readonly patterns: PatternSource;
  readonly listTenants: ListTenants;
}

export function createFrontendRole(context: RoleContext, ports: FrontendPorts): FrontendRole {
  const { config, schema, limits, clock } = context;
  const { queue, generation } = ports;
  const memory = createQueryMemory(context, "frontend");
  const maxAttempts = Math.max(1, config.number("query_range.max_retries"));
  const tailUrl = config.text("frontend.tail_proxy_url");
  const api = new QuerierApi({ queriers: queue.queriers, maxAttempts, memory });
  const frontend = createFrontend({
    api,
    limits,
    memory,
    clock,
    schema,
    ...openResultCaches(config, ports),
    isSharding: config.bool("query_range.parallelise_shardable_queries"),
    ...(generation && { generation }),
  });

  /**
   * Adds tailing and line streaming, which bypass the queue, to the frontend. A policy restricts
   * the service to the streams that a user may see.
   */
  function createService(policy?: LabelPolicy): QueryService {
    const querier = policy ? ports.querier?.restrict(policy) : ports.querier;
    return {
      ...(policy ? frontend.restrict(policy) : frontend),
      ...(tailUrl !== "" && { tail: ports.createTailProxy(tailUrl, policy) }),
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
  };
}

/** A response type without its own cache shares the results cache, if that is enabled. */
function openResultCaches(config: Config, { openCache }: FrontendPorts) {
  const shared = config.bool("query_range.cache_results")
    ? openCache("query_range.results_cache.cache")
    : undefined;
  const cacheFor = (enabledKey: string, name: string) => {
    const block = `query_range.${name}.cache`;
    if (!config.bool(`query_range.${enabledKey}`)) return undefined;
    return config.isDefaultBelow(block) ? shared : openCache(block);
  };
  const indexCaches = {
    labels: cacheFor("cache_label_results", "label_results_cache"),
    series: cacheFor("cache_series_results", "series_results_cache"),
    stats: cacheFor("cache_index_stats_results", "index_stats_results_cache"),
    volume: cacheFor("cache_volume_results", "volume_results_cache"),
  };
  return { results: shared, indexCaches };
}
