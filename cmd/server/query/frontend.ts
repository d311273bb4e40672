/** The query frontend as the configuration wants it: its queue, its caches, its way to tails. */

import type { Config } from "../../../core/config/config.ts";
import type { LimitsProvider } from "../../../core/model/limits.ts";
import type { PatternSource } from "../../../core/ports/patterns.ts";
import type { QueryService } from "../../../core/ports/query-service.ts";
import { QuerierApi } from "../../../core/query/frontend/querier-api.ts";
import { createFrontend } from "../../../core/query/frontend/service.ts";
import { runtime } from "../../platform/runtime.ts";
import { clusterAuth } from "../auth/cluster-auth.ts";
import type { Cluster } from "../cluster/cluster.ts";
import { cacheGeneration } from "../compactor/deletes-elsewhere.ts";
import type { AppSettings } from "../config.ts";
import { type CacheTold, openCache } from "../storage/caches.ts";
import { type FrontendQueue, openFrontendQueue } from "./query-queue.ts";
import { tailThrough } from "./tail-through.ts";

export interface OpenedFrontend extends FrontendQueue {
  readonly service: QueryService;
  readonly patterns: PatternSource;
  /** For when its last query is answered. */
  close(): void;
}

export async function openFrontend(
  settings: AppSettings,
  cluster: Cluster,
  parts: Omit<CacheTold, "signal"> & {
    readonly limits: LimitsProvider;
    readonly querier: QueryService | undefined;
  },
): Promise<OpenedFrontend> {
  const { clock } = runtime;
  const { config } = settings.loaded;
  const ending = new AbortController();
  const told = { ...parts, signal: ending.signal };
  const queue = await openFrontendQueue(config, cluster, told);
  const triesMax = Math.max(1, config.number("query_range.max_retries"));
  const { querier } = told;
  const generation = await cacheGeneration(settings, told);
  const tailUrl = config.text("frontend.tail_proxy_url");
  const api = new QuerierApi({ queriers: queue.queriers, triesMax });
  const frontend = createFrontend({
    api,
    limits: told.limits,
    clock,
    ...cachesOf(config, told),
    schema: settings.schema,
    isSharding: config.bool("query_range.parallelise_shardable_queries"),
    ...(generation && { generation }),
  });
  const service = {
    ...frontend,
    ...(tailUrl !== "" && { tail: tailThrough(tailUrl, (await clusterAuth(config)).headers) }),
    ...(querier && { tail: querier.tail.bind(querier), lines: querier.lines.bind(querier) }),
  };
  return { ...queue, service, patterns: api, close: () => ending.abort() };
}

/** A kind of answers without a cache of its own is kept with results, where those are. */
function cachesOf(config: Config, told: CacheTold) {
  const shared = config.bool("query_range.cache_results")
    ? openCache(config, "query_range.results_cache.cache", told)
    : undefined;
  const of = (wanted: string, name: string) => {
    const block = `query_range.${name}.cache`;
    if (!config.bool(`query_range.${wanted}`)) return undefined;
    return config.isDefaultBelow(block) ? shared : openCache(config, block, told);
  };
  const indexCaches = {
    labels: of("cache_label_results", "label_results_cache"),
    series: of("cache_series_results", "series_results_cache"),
    stats: of("cache_index_stats_results", "index_stats_results_cache"),
    volume: of("cache_volume_results", "volume_results_cache"),
  };
  return { results: shared, indexCaches };
}
