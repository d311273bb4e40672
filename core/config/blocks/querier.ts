/**
 * Declares the settings of the querier, which runs queries on the ingesters' and the store's lines.
 */
import { type KeyDefinition, setting } from "../key-definition.ts";
import { UNUSED_BY_SCHEDULING } from "./shared-reasons.ts";

const NO_QUERIER_FEATURE = "the querier has no such feature; query limits are in limits_config";

export const QUERIER: readonly KeyDefinition[] = [
  setting("tail_max_duration", "duration", {
    default: "1h",
    flag: "querier.tail-max-duration",
    description: "Time after which the server closes a live tail",
  }),
  setting("extra_query_delay", "duration", {
    default: "0s",
    flag: "querier.extra-query-delay",
    ignored: UNUSED_BY_SCHEDULING,
  }),
  setting("query_ingesters_within", "duration", {
    default: "3h",
    flag: "querier.query-ingesters-within",
    description:
      "In a cluster, queries that end longer ago than this skip Loki's ingesters; 0 always includes them. Those of lokits are always asked, since they may hold late lines",
  }),
  setting("query_timeout", "duration", {
    default: "0s",
    removedInLoki3: true,
    undocumented: true,
    ignored: "use limits_config.query_timeout",
  }),
  setting("engine.timeout", "duration", {
    default: "5m",
    flag: "querier.engine.timeout",
    description: "Older form of `limits_config.query_timeout`",
    removedInLoki3: true,
  }),
  setting("engine.max_look_back_period", "duration", {
    default: "30s",
    flag: "querier.engine.max-lookback-period",
    ignored: NO_QUERIER_FEATURE,
  }),
  setting("max_concurrent", "int", {
    default: "10",
    flag: "querier.max-concurrent",
    description: "Queries that a querier takes from the queue at once",
    loki3Default: "4",
  }),
  setting("query_store_only", "bool", {
    default: "false",
    flag: "querier.query-store-only",
    description: "Reads only the store, omitting unflushed lines",
  }),
  setting("query_ingester_only", "bool", {
    default: "false",
    flag: "querier.query-ingester-only",
    description: "Reads only the ingesters, omitting stored lines",
  }),
  setting("multi_tenant_queries_enabled", "bool", {
    default: "false",
    flag: "querier.multi-tenant-queries-enabled",
    description: "Allows a query to name several tenants, as `a|b`",
  }),
  setting("per_request_limits_enabled", "bool", {
    default: "false",
    flag: "querier.per-request-limits-enabled",
    ignored: NO_QUERIER_FEATURE,
  }),
  setting("max_inflight_query_bytes", "size", {
    default: "0B",
    flag: "querier.max-inflight-query-bytes",
    description:
      "Memory limit of all running queries together, at which further queries wait; 0 allows all free memory",
    lokitsOnly: true,
  }),
  setting("memory_wait", "duration", {
    default: "20s",
    flag: "querier.memory-wait",
    description: "How long the queue for memory may stand still before a query gets 429",
    lokitsOnly: true,
  }),
  setting("engine.max_count_min_sketch_heap_size", "int", {
    default: "10000",
    flag: "querier.engine.max-count-min-sketch-heap-size",
    ignored: NO_QUERIER_FEATURE,
    addedInLoki3: true,
  }),
  setting("query_partition_ingesters", "bool", {
    default: "false",
    flag: "querier.query-partition-ingesters",
    ignored: NO_QUERIER_FEATURE,
    addedInLoki3: true,
  }),
];
