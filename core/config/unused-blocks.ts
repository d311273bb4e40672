/**
 * The blocks and keys that have no effect in lokits. Remove a key when implementing it: a test
 * compares this list with the keys that are read, so that none is silently ignored.
 */

import { CLIENT_KEYS, MEMCACHED_KEYS, SHIPPERS, type UnusedBlock } from "./unused-entry.ts";
import { UNUSED_IN_CLUSTER } from "./unused-in-cluster.ts";

export const UNUSED: readonly UnusedBlock[] = [
  {
    paths: ["http_prefix"],
    why: "Loki does not use it either; routes have the prefix server.http_path_prefix",
  },
  {
    paths: ["use_buffered_logger", "use_sync_logger"],
    why: "the log is not buffered",
  },
  { paths: ["metrics_namespace"], why: "metrics are called loki_… and lokits_…" },
  {
    paths: ["server.grpc_*", "server.cluster_validation.grpc"],
    except: [
      ...["listen_port", "listen_address", "tls_config", "server_max_recv_msg_size"],
      ...["server_max_send_msg_size", "server_max_concurrent_streams"],
    ].map((name) => `server.grpc_${name}`),
    why: "gRPC connections use the library's defaults",
  },
  {
    paths: ["server.report_grpc_codes_in_instrumentation_label_enabled"],
    why: "the status labels of gRPC metrics are not configurable",
  },
  {
    paths: ["server.register_instrumentation"],
    why: "/metrics is always served; auth.open_paths controls access to it",
  },
  {
    paths: [
      ...["log_source_ips_*", "log_request_exclude_headers_list", "trace_request_*"],
      ...["create_new_traces", "http_log_closed_connections_without_response_enabled"],
    ].map((name) => `server.${name}`),
    why: "log and traces have neither headers nor addresses of requests",
  },
  {
    paths: ["server.http_server_read_header_timeout"],
    why: "headers have to arrive within server.http_server_read_timeout, as the body has",
  },
  {
    paths: [
      "server.cluster_validation.label",
      "server.cluster_validation.additional_labels",
      "server.cluster_validation.http",
    ],
    why: "requests carry no cluster label; use auth and cluster_auth",
  },
  {
    paths: ["internal_server"],
    except: [
      "enable",
      "http_listen_address",
      "http_listen_port",
      "http_tls_config",
      "tls_cipher_suites",
      "tls_min_version",
    ].map((name) => `internal_server.${name}`),
    why: "the internal listener serves only /ready, with the timeouts and logging of server",
  },
  ...UNUSED_IN_CLUSTER,
  {
    paths: ["distributor.write_failures_logging"],
    why: "refused lines are counted in loki_discarded_samples_total, not logged",
  },
  {
    paths: [
      ...["push_worker_count", "kafka_writes_enabled"],
      ...["ingester_writes_enabled", "ingest_limits_enabled", "ingest_limits_dry_run_enabled"],
      "dataobj_tee",
    ].map((name) => `distributor.${name}`),
    why: "distributors write directly to ingesters",
  },
  {
    paths: [
      ...["per_request_limits_enabled", "query_partition_ingesters"],
      ...["engine.max_look_back_period", "engine.max_count_min_sketch_heap_size"],
    ].map((name) => `querier.${name}`),
    why: "the querier has no such feature; query limits are in limits_config",
  },
  {
    paths: ["ingester.flush_op_timeout", "ingester.flush_op_backoff"],
    why: "a chunk that cannot be stored stays in memory and in the WAL, and is tried again with the next check",
  },
  {
    paths: ["ingester.query_store_max_look_back_period", "ingester.delegate_stream_limits_enabled"],
    why: "the querier asks the store itself (ingesters read it only for Loki's queriers), and limits are the distributor's and ingester's of one process",
  },
  {
    paths: ["ingester.index_shards", "ingester.max_transfer_retries"],
    why: "streams in memory are in one index, and handed to no other ingester",
  },
  {
    paths: ["chunk_store_config"],
    except: [
      "chunk_store_config.max_look_back_period",
      ...["chunk", "write_dedupe"].flatMap((cache) =>
        MEMCACHED_KEYS.map((key) => `chunk_store_config.${cache}_cache_config.${key}`),
      ),
    ],
    why: "chunks are cached in one tier of memcached, and in memory by storage_config.chunk_cache_bytes",
  },
  {
    paths: ["storage_config.index_queries_cache_config"],
    except: MEMCACHED_KEYS.map((key) => `storage_config.index_queries_cache_config.${key}`),
    why: "index files are cached in memcached, and in memory by storage_config.tsdb_shipper.open_files_bytes",
  },
  {
    paths: ["storage_config", "common.storage"].flatMap((block) => [
      `${block}.hedging`,
      `${block}.congestion_control`,
    ]),
    why: "requests to the store are retried, not hedged",
  },
  {
    paths: ["storage_config.disable_broad_index_queries", "storage_config.max_chunk_batch_size"],
    why: "blocks are fetched as a query gets to them, see storage_config.max_bytes_in_flight",
  },
  {
    paths: SHIPPERS.flatMap((shipper) =>
      [
        ...["use_boltdb_shipper_as_backup", "ingestername", "mode", "ingesterdbretainperiod"],
        ...["enable_postings_cache", "build_per_tenant_index"],
      ].map((name) => `${shipper}.${name}`),
    ),
    why: "tables have one writer and its process reads them",
  },
  {
    paths: [
      ...["aws", "named_stores.aws"].map((name) => `storage_config.${name}.disable_dualstack`),
      "common.storage.s3.disable_dualstack",
    ],
    why: "the addresses of a bucket are those that its endpoint has",
  },
  {
    paths: ["compactor.shared_store", "compactor.shared_store_key_prefix"],
    why: "tables are compacted where they are: see storage_config.tsdb_shipper.shared_store, or the store of their period",
  },
  {
    paths: ["compactor.deletion_mode"],
    why: "use limits_config.deletion_mode",
  },
  {
    paths: ["compactor.backup_delete_request_store_db_type"],
    why: "delete requests are objects of their own in compactor.delete_request_store",
  },
  { paths: ["table_manager"], why: "tables of tsdb need no manager; see compactor and retention" },
  {
    paths: [
      ...["rule_path", "search_pending_for", "flush_period", "wal", "wal_cleaner"],
      ...["ruler_client", "evaluation.query_frontend", "remote_write.config_refresh_period"],
      ...["alertmanager_client.tls_cipher_suites", "alertmanager_client.tls_min_version"],
      "storage.s3.disable_dualstack",
    ].map((name) => `ruler.${name}`),
    except: [
      ...["wal.dir", "wal.max_age", "evaluation.query_frontend.address"],
      ...CLIENT_KEYS.flatMap((key) => [`ruler_client.${key}`, `evaluation.query_frontend.${key}`]),
    ].map((name) => `ruler.${name}`),
    why: "the ruler needs no such setting here",
  },
  { paths: ["analytics"], why: "lokits sends no usage reports" },
  { paths: ["common.scratch_path"], why: "no part of lokits needs one" },
];
