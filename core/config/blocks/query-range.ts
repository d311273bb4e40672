/** `query_range`: splitting and caching of queries. */
import { ignoreAll, type KeyDefinition, setting, under } from "../key-definition.ts";
import { cache } from "./cache.ts";

const UNUSED_BY_FRONTEND = "the query frontend does not use it";

export const QUERY_RANGE: readonly KeyDefinition[] = [
  setting("split_queries_by_interval", "duration", undefined, "", {
    description: "Must stay 0; the setting has moved to `limits_config.split_queries_by_interval`",
    removed: true,
  }),
  setting("align_queries_with_step", "bool", "false", "querier.align-querier-with-step", {
    description: "Rounds a metric query's start and end to multiples of its step",
  }),
  ...under(
    "results_cache.cache",
    cache("frontend.", UNUSED_BY_FRONTEND, { hasEmbeddedCache: true }),
  ),
  setting("results_cache.compression", "string", "", "frontend.compression", {
    ignored: UNUSED_BY_FRONTEND,
  }),
  setting("cache_results", "bool", "false", "querier.cache-results", {
    description: "A frontend caches metric results and empty log results",
  }),
  setting("max_retries", "int", "5", "querier.max-retries-per-request", {
    description: "Attempts that a frontend makes for each subquery",
  }),
  setting(
    "parallelise_shardable_queries",
    "bool",
    "true",
    "querier.parallelise-shardable-queries",
    { description: "A frontend divides large queries by stream among queriers" },
  ),
  setting("forward_headers_list", "strings", [], "frontend.forward-headers-list", {
    ignored: UNUSED_BY_FRONTEND,
    removed: true,
  }),
  setting(
    "required_query_response_format",
    "string",
    "json",
    "frontend.required-query-response-format",
    { ignored: UNUSED_BY_FRONTEND, removed: true },
  ),
  setting("cache_index_stats_results", "bool", "false", "querier.cache-index-stats-results", {
    description: "A frontend caches index statistics",
    newer: "true",
  }),
  ...under(
    "index_stats_results_cache.cache",
    cache("frontend.index-stats-results-cache.", UNUSED_BY_FRONTEND, { hasEmbeddedCache: true }),
  ),
  setting(
    "index_stats_results_cache.compression",
    "string",
    "",
    "frontend.index-stats-results-cache.compression",
    { ignored: UNUSED_BY_FRONTEND },
  ),
  setting("shard_aggregations", "string", "", "querier.shard-aggregations", {
    ignored: UNUSED_BY_FRONTEND,
    added: true,
  }),
  setting("cache_volume_results", "bool", "true", "querier.cache-volume-results", {
    description: "A frontend caches volumes",
    added: true,
  }),
  ...under(
    "volume_results_cache.cache",
    cache("frontend.volume-results-cache.", UNUSED_BY_FRONTEND, { hasEmbeddedCache: true }),
  ),
  setting(
    "volume_results_cache.compression",
    "string",
    "",
    "frontend.volume-results-cache.compression",
    { ignored: UNUSED_BY_FRONTEND, added: true },
  ),
  setting("cache_instant_metric_results", "bool", "false", "querier.cache-instant-metric-results", {
    ignored: UNUSED_BY_FRONTEND,
    added: true,
  }),
  ...under(
    "instant_metric_results_cache.cache",
    ignoreAll(
      UNUSED_BY_FRONTEND,
      cache("frontend.instant-metric-results-cache.", UNUSED_BY_FRONTEND),
    ),
  ),
  setting(
    "instant_metric_results_cache.compression",
    "string",
    "",
    "frontend.instant-metric-results-cache.compression",
    { ignored: UNUSED_BY_FRONTEND, added: true },
  ),
  setting(
    "instant_metric_query_split_align",
    "bool",
    "false",
    "querier.instant-metric-query-split-align",
    { ignored: UNUSED_BY_FRONTEND, added: true },
  ),
  setting("cache_series_results", "bool", "true", "querier.cache-series-results", {
    description: "A frontend caches series lists",
    added: true,
  }),
  ...under(
    "series_results_cache.cache",
    cache("frontend.series-results-cache.", UNUSED_BY_FRONTEND, { hasEmbeddedCache: true }),
  ),
  setting(
    "series_results_cache.compression",
    "string",
    "",
    "frontend.series-results-cache.compression",
    { ignored: UNUSED_BY_FRONTEND, added: true },
  ),
  setting("cache_label_results", "bool", "true", "querier.cache-label-results", {
    description: "A frontend caches label names and values",
    added: true,
  }),
  ...under(
    "label_results_cache.cache",
    cache("frontend.label-results-cache.", UNUSED_BY_FRONTEND, { hasEmbeddedCache: true }),
  ),
  setting(
    "label_results_cache.compression",
    "string",
    "",
    "frontend.label-results-cache.compression",
    { ignored: UNUSED_BY_FRONTEND, added: true },
  ),
];
