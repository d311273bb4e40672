/** The entries of unused-blocks.ts for rings, gossip, frontends and the calls between roles. */

import {
  CLIENT_KEYS,
  MEMCACHED_KEYS,
  SHIPPERS,
  TLS_KEYS,
  type UnusedBlock,
} from "./unused-entry.ts";

const CACHE_KEYS = [...MEMCACHED_KEYS, "embedded_cache.max_size_mb", "embedded_cache.ttl"];
const KVSTORE_KEYS = [
  ...["store", "prefix"],
  ...["host", "acl_token", "http_client_timeout", "consistent_reads"].map((key) => `consul.${key}`),
  ...["endpoints", "dial_timeout", "username", "password", ...TLS_KEYS].map((key) => `etcd.${key}`),
];
/** What frontends cache beside results. */
const METADATA_CACHES = ["index_stats", "volume", "series", "label"];

const RINGS = [
  ...["common.ring", "ingester.lifecycler.ring", "distributor.ring", "compactor.compactor_ring"],
  ...["query_scheduler.scheduler_ring", "index_gateway.ring", "ruler.ring"],
];

export const UNUSED_IN_CLUSTER: readonly UnusedBlock[] = [
  {
    paths: [
      ...RINGS.map((ring) => `${ring}.instance_enable_ipv6`),
      "ingester.lifecycler.enable_inet6",
      "frontend.instance_enable_ipv6",
    ],
    why: "IPv6 is always on, and is advertised for an interface that has no IPv4 address",
  },
  {
    paths: RINGS.map((ring) => `${ring}.kvstore`),
    except: RINGS.flatMap((ring) => KVSTORE_KEYS.map((key) => `${ring}.kvstore.${key}`)),
    why: "a ring has one store, and Consul and etcd are read once a second",
  },
  {
    paths: [
      ...["message_history_buffer_bytes", "notify_interval", "abort_if_cluster_fast_join_fails"],
      ...["abort_if_cluster_fast_join_fails_min_nodes", "rejoin_seed_nodes"],
      ...["obsolete_entries_timeout", "watch_prefix_buffer_size", "max_concurrent_writes"],
      ...["acquire_writer_timeout", "zone_aware_routing"],
    ].map((name) => `memberlist.${name}`),
    why: "members need no such setting here",
  },
  {
    paths: [
      ...["rate_limit", "rate_limit_burst", "backoff_on_ratelimits", "backoff_config"],
      ...["initial_stream_window_size", "initial_connection_window_size", "use_gzip_compression"],
      ...["tls_cipher_suites", "tls_min_version", "connect_timeout", "cluster_validation"],
      ...["connect_backoff_base_delay", "connect_backoff_max_delay"],
    ].map((name) => `ingester_client.grpc_client_config.${name}`),
    why: "calls to ingesters use gRPC's default backoff",
  },
  {
    paths: [
      ...["final_sleep", "heartbeat_timeout"].map((name) => `ingester.lifecycler.${name}`),
      ...["ingester.sync_period", "ingester.sync_min_utilization"],
      "ingester.owned_streams_check_interval",
    ],
    why: "an ingester has no such setting here",
  },
  {
    paths: ["query_range"],
    except: [
      ...["split_queries_by_interval", "max_retries", "cache_results"],
      ...["align_queries_with_step", "parallelise_shardable_queries"],
      ...CACHE_KEYS.map((key) => `results_cache.cache.${key}`),
      ...METADATA_CACHES.map((kind) => `cache_${kind}_results`),
      ...METADATA_CACHES.flatMap((kind) =>
        CACHE_KEYS.map((key) => `${kind}_results_cache.cache.${key}`),
      ),
    ].map((name) => `query_range.${name}`),
    why: "a frontend needs no such setting here",
  },
  {
    paths: ["frontend"],
    except: [
      ...["max_body_size", "compress_responses", "log_queries_longer_than"],
      ...["address", "port", "instance_interface_names", "instance_enable_ipv6"],
      ...["scheduler_address", "scheduler_dns_lookup_period", "scheduler_worker_concurrency"],
      ...["max_outstanding_per_tenant", "downstream_url", "tail_proxy_url"],
      ...CLIENT_KEYS.map((key) => `grpc_client_config.${key}`),
    ].map((name) => `frontend.${name}`),
    why: "a frontend has no such setting here",
  },
  {
    paths: [
      ...["frontend_worker", "query_scheduler", "index_gateway"],
      ...["max_request_parallelism", "debug"].map((name) => `distributor.rate_store.${name}`),
      "querier.extra_query_delay",
    ],
    except: [
      ...RINGS,
      "index_gateway.mode",
      ...["frontend_address", "scheduler_address", "dns_lookup_duration", "id"].map(
        (name) => `frontend_worker.${name}`,
      ),
      ...["use_scheduler_ring", "max_outstanding_requests_per_tenant"].map(
        (name) => `query_scheduler.${name}`,
      ),
      ...["frontend_worker", "query_scheduler"].flatMap((block) =>
        CLIENT_KEYS.map((key) => `${block}.grpc_client_config.${key}`),
      ),
    ],
    why: "query scheduling needs no such setting",
  },
  {
    paths: [
      ...SHIPPERS.map((shipper) => `${shipper}.index_gateway_client`),
      ...["compactor_client", "compactor_grpc_client"],
      ...["horizontal_scaling_mode", "worker_config", "jobs_config"].map(
        (name) => `compactor.${name}`,
      ),
    ],
    except: [
      ...SHIPPERS.flatMap((shipper) => [
        `${shipper}.index_gateway_client.server_address`,
        ...CLIENT_KEYS.map((key) => `${shipper}.index_gateway_client.grpc_client_config.${key}`),
      ]),
      ...CLIENT_KEYS.map((key) => `compactor_grpc_client.${key}`),
    ],
    why: "calls to index gateways and the compactor do not use it",
  },
];
