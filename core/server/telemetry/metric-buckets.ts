/**
 * Histogram bucket bounds by metric name. They follow Loki's, because existing dashboards compute
 * quantiles from them.
 */

/**
 * The default buckets in seconds, used by `loki_request_duration_seconds` and all other durations.
 */
const DURATION_BUCKETS: readonly number[] = [
  0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100,
];

const MESSAGE_BYTES = [1, 2.5, 5, 10, 25, 50, 100, 250].map((mb) => mb * 1024 * 1024);

const BUCKETS: Readonly<Record<string, readonly number[]>> = {
  loki_bytes_per_line: exponential({ first: 1, factor: 8, count: 8 }),
  loki_request_message_bytes: MESSAGE_BYTES,
  loki_response_message_bytes: MESSAGE_BYTES,
  loki_chunk_store_chunks_per_query: exponential({ first: 10, factor: 8, count: 8 }),
  loki_chunk_store_index_lookups_per_query: exponential({ first: 1, factor: 2, count: 5 }),
  loki_chunk_store_index_entries_per_chunk: exponential({ first: 1, factor: 2, count: 5 }),
  loki_chunk_fetcher_fetched_size_bytes: exponential({ first: 1024, factor: 4, count: 8 }),
  loki_query_frontend_partitions: exponential({ first: 1, factor: 4, count: 6 }),
  cortex_query_frontend_retries: linear({ first: 0, step: 1, count: 6 }),
  loki_ingester_chunk_age_seconds: [60, 300, 600, 1800, 3600, 7200, 14400, 36000, 43200, 57600],
  loki_ingester_chunk_size_bytes: exponential({ first: 20_000, factor: 2, count: 10 }),
  loki_ingester_chunk_utilization: linear({ first: 0, step: 0.2, count: 6 }),
  loki_ingester_chunk_entries: exponential({ first: 200, factor: 2, count: 9 }),
  loki_ingester_chunk_compression_ratio: linear({ first: 0.75, step: 2, count: 10 }),
  loki_ingester_chunk_bounds_hours: linear({ first: 1, step: 1, count: 8 }),
  loki_ingester_blocks_per_chunk: exponential({ first: 5, factor: 2, count: 6 }),
  loki_ingester_samples_per_chunk: linear({ first: 4096, step: 2048, count: 6 }),
  loki_logql_querystats_bytes_processed_per_seconds: exponential({
    first: 1 << 20,
    factor: 2,
    count: 16,
  }),
};

export function getBuckets(name: string): readonly number[] {
  return BUCKETS[name] ?? DURATION_BUCKETS;
}

function linear({ first, step, count }: { first: number; step: number; count: number }) {
  // Rounded: 0.2 + 0.2 + 0.2 must print as 0.6.
  return Array.from({ length: count }, (_, index) => Number((first + step * index).toFixed(9)));
}

function exponential({ first, factor, count }: { first: number; factor: number; count: number }) {
  return Array.from({ length: count }, (_, index) => first * factor ** index);
}
