/**
 * Declares the settings of `query_range`: how the query frontend splits queries and caches their
 * results.
 */
import {
  ignoreAll,
  type KeyDefinition,
  type KeyMetadata,
  setting,
  under,
  withFlagPrefix,
} from "../key-definition.ts";
import { cache } from "./cache.ts";

const flagged = withFlagPrefix("querier.");

const UNUSED_BY_FRONTEND = "the query frontend does not use it";

const LOKI_3: KeyMetadata = { addedInLoki3: true };

export const QUERY_RANGE: readonly KeyDefinition[] = [
  setting("split_queries_by_interval", "duration", {
    description: "Must stay 0; the setting has moved to `limits_config.split_queries_by_interval`",
    removedInLoki3: true,
  }),
  setting("align_queries_with_step", "bool", {
    flag: "querier.align-querier-with-step",
    description: "Rounds a metric query's start and end to multiples of its step",
  }),
  ...under("results_cache", resultsCache("frontend.")),
  flagged("cache_results", "bool", {
    description: "Makes the query frontend cache metric results and empty log results",
  }),
  setting("max_retries", "int", {
    default: "5",
    flag: "querier.max-retries-per-request",
    description: "Attempts that a frontend makes for each subquery",
  }),
  flagged("parallelise_shardable_queries", "bool", {
    default: "true",
    description: "A frontend divides large queries by stream among queriers",
  }),
  setting("forward_headers_list", "strings", {
    flag: "frontend.forward-headers-list",
    ignored: UNUSED_BY_FRONTEND,
    removedInLoki3: true,
  }),
  setting("required_query_response_format", "string", {
    default: "json",
    flag: "frontend.required-query-response-format",
    ignored: UNUSED_BY_FRONTEND,
    removedInLoki3: true,
  }),
  flagged("cache_index_stats_results", "bool", {
    description: "Makes the query frontend cache index statistics",
    loki3Default: "true",
  }),
  ...under("index_stats_results_cache", resultsCache("frontend.index-stats-results-cache.")),
  flagged("shard_aggregations", "string", {
    ignored: UNUSED_BY_FRONTEND,
    addedInLoki3: true,
  }),
  flagged("cache_volume_results", "bool", {
    default: "true",
    description: "Makes the query frontend cache volumes",
    addedInLoki3: true,
  }),
  ...under("volume_results_cache", resultsCache("frontend.volume-results-cache.", LOKI_3)),
  flagged("cache_instant_metric_results", "bool", {
    ignored: UNUSED_BY_FRONTEND,
    addedInLoki3: true,
  }),
  ...under(
    "instant_metric_results_cache.cache",
    ignoreAll(
      UNUSED_BY_FRONTEND,
      cache("frontend.instant-metric-results-cache.", UNUSED_BY_FRONTEND),
    ),
  ),
  setting("instant_metric_results_cache.compression", "string", {
    flag: "frontend.instant-metric-results-cache.compression",
    ignored: UNUSED_BY_FRONTEND,
    addedInLoki3: true,
  }),
  flagged("instant_metric_query_split_align", "bool", {
    ignored: UNUSED_BY_FRONTEND,
    addedInLoki3: true,
  }),
  flagged("cache_series_results", "bool", {
    default: "true",
    description: "Makes the query frontend cache series lists",
    addedInLoki3: true,
  }),
  ...under("series_results_cache", resultsCache("frontend.series-results-cache.", LOKI_3)),
  flagged("cache_label_results", "bool", {
    default: "true",
    description: "Makes the query frontend cache label names and values",
    addedInLoki3: true,
  }),
  ...under("label_results_cache", resultsCache("frontend.label-results-cache.", LOKI_3)),
];

function resultsCache(flagPrefix: string, compression?: KeyMetadata): readonly KeyDefinition[] {
  return [
    ...under("cache", cache(flagPrefix, UNUSED_BY_FRONTEND, { hasEmbeddedCache: true })),
    setting("compression", "string", {
      flag: `${flagPrefix}compression`,
      ignored: UNUSED_BY_FRONTEND,
      ...compression,
    }),
  ];
}
