/**
 * Declares the settings of the querier, which runs queries on the ingesters' and the store's lines.
 */
import { type KeyDefinition, setting, withFlagPrefix } from "../key-definition.ts";
import { UNUSED_BY_SCHEDULING } from "./shared-reasons.ts";

const flagged = withFlagPrefix("querier.");

const NO_QUERIER_FEATURE = "the querier has no such feature; query limits are in limits_config";

export const QUERIER: readonly KeyDefinition[] = [
  flagged("tail_max_duration", "duration", {
    default: "1h",
    description: "Time after which the server closes a live tail",
  }),
  flagged("extra_query_delay", "duration", {
    default: "0s",
    ignored: UNUSED_BY_SCHEDULING,
  }),
  flagged("query_ingesters_within", "duration", {
    default: "3h",
    description:
      "In a cluster, queries that end longer ago than this skip Loki's ingesters; 0 always includes them. Those of lokits are always asked, since they may hold late lines",
  }),
  setting("query_timeout", "duration", {
    default: "0s",
    removedInLoki3: true,
    undocumented: true,
    ignored: "use limits_config.query_timeout",
  }),
  flagged("engine.timeout", "duration", {
    default: "5m",
    description: "Older form of `limits_config.query_timeout`",
    removedInLoki3: true,
  }),
  setting("engine.max_look_back_period", "duration", {
    default: "30s",
    flag: "querier.engine.max-lookback-period",
    ignored: NO_QUERIER_FEATURE,
  }),
  flagged("max_concurrent", "int", {
    default: "10",
    description: "Queries that a querier takes from the queue at once",
    loki3Default: "4",
  }),
  flagged("query_store_only", "bool", {
    description: "Reads only the store, omitting unflushed lines",
  }),
  flagged("query_ingester_only", "bool", {
    description: "Reads only the ingesters, omitting stored lines",
  }),
  flagged("multi_tenant_queries_enabled", "bool", {
    description: "Allows a query to name several tenants, as `a|b`",
  }),
  flagged("per_request_limits_enabled", "bool", {
    ignored: NO_QUERIER_FEATURE,
  }),
  flagged("max_inflight_query_bytes", "size", {
    default: "0B",
    description:
      "Memory limit of all running queries together, at which further queries wait; 0 allows all free memory",
    lokitsOnly: true,
  }),
  flagged("memory_wait", "duration", {
    default: "20s",
    description: "How long the queue for memory may stand still before a query gets 429",
    lokitsOnly: true,
  }),
  flagged("engine.max_count_min_sketch_heap_size", "int", {
    default: "10000",
    ignored: NO_QUERIER_FEATURE,
    addedInLoki3: true,
  }),
  flagged("query_partition_ingesters", "bool", {
    ignored: NO_QUERIER_FEATURE,
    addedInLoki3: true,
  }),
];
