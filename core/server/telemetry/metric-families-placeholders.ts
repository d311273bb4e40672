/**
 * Loki metrics that a single process has no use for, mostly about its peers. They start at zero, so
 * that dashboards and alerts that query them have data.
 */
import type { FamilyInfo } from "./metric-family.ts";

type Row = readonly [name: string, kind: FamilyInfo["kind"], help: string];

const ROWS: readonly Row[] = [
  [
    "loki_compactor_locked_table_successive_compaction_skips",
    "gauge",
    "Compactions that left out a table since another had it locked; none has.",
  ],
  [
    "loki_ingester_autoforget_unhealthy_ingesters_total",
    "counter",
    "Ingesters that the ring forgot; a ring of one forgets none.",
  ],
  [
    "cortex_query_frontend_connected_schedulers",
    "gauge",
    "Query schedulers that are connected; queries run where they come in.",
  ],
  [
    "cortex_query_scheduler_connected_querier_clients",
    "gauge",
    "Connections of queriers to the scheduler.",
  ],
  ["cortex_query_scheduler_connected_frontend_clients", "gauge", "Frontends at the scheduler."],
  ["cortex_query_scheduler_running", "gauge", "Whether a scheduler runs."],
  [
    "cortex_query_scheduler_queue_duration_seconds",
    "histogram",
    "Time that queries waited for a querier.",
  ],
  [
    "loki_query_frontend_log_result_cache_hit_total",
    "counter",
    "Empty answers that a cache gave; counted in loki_cache_hits.",
  ],
  [
    "loki_query_frontend_log_result_cache_miss_total",
    "counter",
    "Empty answers that a cache did not have; counted in loki_cache_fetched_keys.",
  ],
  [
    "loki_chunk_store_deduped_bytes_total",
    "counter",
    "Bytes of chunks that a replica had stored already.",
  ],
];

export const PLACEHOLDER_METRICS: readonly (readonly [string, FamilyInfo])[] = ROWS.map(
  ([name, kind, help]) => [name, { kind, help, initial: [{}] }],
);
