/**
 * Guards against settings that are accepted but silently ignored. Every configuration key must
 * either produce a warning when it is set, or be listed in `KEYS_READ_BY_FILE` under the source
 * file that reads it. The tests at the end check that table against the text of the source files.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ignoredAndDeprecatedWarnings } from "../../core/config/ignored.ts";
import { KEYS, type Key, keysBelow } from "../../core/config/keys.ts";
import type { Value } from "../../core/config/value.ts";

const RESULT_CACHES = ["", "index_stats_", "volume_", "series_", "label_"].map(
  (kind) => `query_range.${kind}results_cache.cache`,
);
const CACHES = [
  "chunk_store_config.chunk_cache_config",
  "chunk_store_config.write_dedupe_cache_config",
  "storage_config.index_queries_cache_config",
  ...RESULT_CACHES,
];
const KVSTORES = [
  "ingester.lifecycler.ring",
  "distributor.ring",
  "ruler.ring",
  "index_gateway.ring",
  "compactor.compactor_ring",
  "query_scheduler.scheduler_ring",
].map((ring) => `${ring}.kvstore`);

const GRPC_CLIENTS = [
  "ingester_client.grpc_client_config",
  "frontend.grpc_client_config",
  "frontend_worker.grpc_client_config",
  "query_scheduler.grpc_client_config",
  "storage_config.tsdb_shipper.index_gateway_client.grpc_client_config",
  "storage_config.boltdb_shipper.index_gateway_client.grpc_client_config",
  "compactor_grpc_client",
];

/** Builds `KEYS_READ_BY_FILE` entries that list the same keys for several blocks. */
function sameKeysInBlocks(
  blocks: readonly string[],
  suffix: string,
  keyNames: string,
): Record<string, string> {
  return Object.fromEntries(blocks.map((block) => [block + suffix, keyNames]));
}

/**
 * Lists the keys that each source file reads, as `{ file: { parentBlock: "key1 key2" } }`. The
 * parent block "" is the top level. A listed name may also be a whole block.
 */
const KEYS_READ_BY_FILE: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "core/config/collect-sources.ts": { collect: "sources" },
  "cmd/server/modules/collector.ts": { collect: "tenant" },
  "cmd/cli/serve/serve.ts": {
    "": "legacy_read_target",
  },
  "core/server/settings/querier-sources.ts": {
    querier: "query_ingester_only query_store_only",
  },
  "core/server/settings/compactor-settings.ts": {
    compactor:
      "merge_overlaps join_after pack_after delete_batch_size delete_request_cancel_period recover_orphans retention_confirm retention_delete_delay retention_delete_worker_count retention_enabled retention_size retention_table_timeout skip_latest_n_tables tables_to_compact max_compaction_parallelism",
  },
  "core/server/settings/http-settings.ts": {
    "": "auth_enabled no_auth_tenant",
    distributor:
      "max_decompressed_size max_inflight_push_bytes max_inflight_pushes max_recv_msg_size",
    frontend: "compress_responses log_queries_longer_than max_body_size strict_queries",
    query_range: "align_queries_with_step",
    querier: "multi_tenant_queries_enabled tail_max_duration",
    server:
      "http_listen_address http_listen_port http_path_prefix http_server_read_timeout log_request_at_info_level_enabled",
  },
  "cmd/server/auth/cluster-auth.ts": { cluster_auth: "mode secret secret_file" },
  "cmd/server/cluster/seeds.ts": { memberlist: "bind_addr" },
  "core/config/validate-auth.ts": { lbac: "enabled" },
  "cmd/server/auth/http-listener.ts": {
    auth: "open_paths",
    internal_server: "enable http_listen_address http_listen_port",
    server: "admin_routes allowed_hosts files_reload_period trusted_proxies",
  },
  "core/server/roles/compactor.ts": {
    compactor: "apply_retention_interval compaction_interval",
  },
  "core/server/settings/ingester-settings.ts": {
    ingester:
      "accept_late_lines chunk_block_size chunk_encoding chunk_idle_period chunk_retain_period chunk_target_size concurrent_flushes flush_check_period max_chunk_age max_returned_stream_errors sync_min_utilization sync_period",
    "ingester.wal":
      "checkpoint_duration disk_full_threshold enabled flush_on_shutdown replay_memory_ceiling sync",
  },
  "core/server/roles/rings.ts": {
    "ingester_client.pool_config": "client_cleanup_period health_check_ingesters remote_timeout",
  },
  "cmd/server/config.ts": {
    "": "shutdown_delay",
    common: "path_prefix",
    "ingester.lifecycler": "id",
    "ingester.wal": "dir",
    limits_config: "per_tenant_override_period",
    runtime_config: "file period",
    server: "graceful_shutdown_timeout log_format log_level",
  },
  "cmd/server/compactor/loki-deletes.ts": {
    compactor: "delete_request_store_db_type delete_request_store_key_prefix",
  },
  "cmd/server/compactor/loki-markers.ts": { compactor: "deletion_marker_object_store_prefix" },
  "cmd/server/compactor/takeover.ts": { compactor: "take_over_bucket" },
  "cmd/server/modules/context.ts": { storage_config: "local_segments_size" },
  "cmd/server/modules/read-only.ts": { storage_config: "local_segments_days" },
  "cmd/server/compactor/deletes.ts": {
    compactor: "delete_max_interval delete_request_store retention_enabled working_directory",
  },
  "cmd/server/auth/listener-tls.ts": {
    internal_server: "http_tls_config tls_cipher_suites tls_min_version",
    server: "http_tls_config tls_cipher_suites tls_min_version",
  },
  "cmd/stores/named-store.ts": {
    "storage_config.filesystem": "directory",
    "storage_config.named_stores": "aws filesystem",
    storage_config: "object_prefix",
  },
  "core/server/roles/store.ts": {
    storage_config:
      "index_segments index_segment_cache_bytes chunk_cache_bytes tsdb_shipper.open_files_bytes",
  },
  "core/server/settings/otlp-config.ts": {
    "distributor.otlp_config": "default_resource_attributes_as_index_labels",
  },
  "cmd/server/query/patterns.ts": {
    pattern_ingester: "enabled max_allowed_line_length max_clusters max_memory retain_for",
  },
  "core/server/settings/stream-policies.ts": {
    distributor: "default_policy_stream_mappings",
  },
  "cmd/server/cluster/cluster.ts": {
    index_gateway: "mode",
    query_scheduler: "use_scheduler_ring",
  },
  "core/server/roles/distributor.ts": {
    "distributor.rate_store": "ingester_request_timeout stream_rate_update_interval",
    ingester_client: "remote_timeout",
  },
  "cmd/server/cluster/gossip.ts": {
    memberlist:
      "abort_if_cluster_join_fails advertise_addr advertise_port bind_port broadcast_timeout_for_local_updates_on_shutdown cluster_label cluster_label_verification_disabled compression_enabled dead_node_reclaim_time gossip_interval gossip_nodes gossip_to_dead_nodes_time join_members leave_timeout left_ingesters_timeout max_join_backoff max_join_retries min_join_backoff node_name packet_dial_timeout packet_write_timeout pull_push_interval randomize_node_name rejoin_interval retransmit_factor stream_timeout",
  },
  "cmd/server/cluster/ring-stores.ts": {
    ...sameKeysInBlocks(KVSTORES, ".consul", "host acl_token http_client_timeout consistent_reads"),
    ...sameKeysInBlocks(KVSTORES, ".etcd", "endpoints dial_timeout username password"),
  },
  "cmd/server/cluster/grpc.ts": {
    ...sameKeysInBlocks(
      KVSTORES,
      ".etcd",
      "tls_ca_path tls_cert_path tls_enabled tls_insecure_skip_verify tls_key_path tls_server_name",
    ),
    ...sameKeysInBlocks(
      GRPC_CLIENTS,
      "",
      "grpc_compression max_recv_msg_size max_send_msg_size tls_ca_path tls_cert_path tls_enabled tls_insecure_skip_verify tls_key_path tls_server_name",
    ),
    server:
      "grpc_listen_address grpc_listen_port grpc_server_max_concurrent_streams grpc_server_max_recv_msg_size grpc_server_max_send_msg_size grpc_tls_config",
  },
  "cmd/server/storage/caches.ts": {
    storage_config: "memory_cache_bytes",
    ...sameKeysInBlocks(RESULT_CACHES, ".embedded_cache", "max_size_mb ttl"),
    ...sameKeysInBlocks(CACHES, "", "default_validity memcached.batch_size memcached.expiration"),
    ...sameKeysInBlocks(
      CACHES,
      ".memcached_client",
      "addresses circuit_breaker_consecutive_failures circuit_breaker_timeout host max_item_size service timeout update_interval tls_enabled tls_ca_path tls_cert_path tls_key_path tls_server_name tls_insecure_skip_verify",
    ),
  },
  "core/server/roles/querier.ts": {
    querier: "query_ingesters_within",
    storage_config: "max_bytes_in_flight max_parallel_get_chunk",
  },
  "cmd/server/cluster/index-gateways.ts": {
    "storage_config.tsdb_shipper.index_gateway_client": "server_address",
    "storage_config.boltdb_shipper.index_gateway_client": "server_address",
  },
  "cmd/server/compactor/remote-deletes.ts": {
    common: "compactor_address compactor_grpc_address",
  },
  "core/server/roles/frontend.ts": {
    frontend: "tail_proxy_url",
    query_range:
      "cache_index_stats_results cache_label_results cache_series_results cache_volume_results cache_results max_retries parallelise_shardable_queries",
  },
  "core/server/http/gateway.ts": {
    gateway: "compactor_url distributor_url querier_url query_frontend_url ruler_url",
  },
  "core/server/roles/memory.ts": { querier: "max_inflight_query_bytes memory_wait" },
  "cmd/server/modules/query-frontend.ts": { frontend: "address instance_interface_names port" },
  "core/server/roles/query-queue.ts": {
    frontend: "max_outstanding_per_tenant scheduler_dns_lookup_period scheduler_worker_concurrency",
    frontend_worker: "dns_lookup_duration id",
    querier: "max_concurrent",
    query_scheduler: "max_outstanding_requests_per_tenant",
  },
  "core/server/settings/queue-config.ts": {
    frontend: "downstream_url scheduler_address",
    frontend_worker: "frontend_address scheduler_address",
  },
  "cmd/server/modules/ingester.ts": { ingester: "shutdown_marker_path" },
  "core/server/roles/ingester.ts": {
    "ingester.lifecycler": "min_ready_duration readiness_check_ring_health",
    ingester: "shutdown_flush_timeout",
  },
  "cmd/server/cluster/gossip-tls.ts": {
    memberlist:
      "tls_ca_path tls_cert_path tls_cipher_suites tls_enabled tls_insecure_skip_verify tls_key_path tls_min_version tls_server_name",
  },
  "core/server/settings/ring-settings.ts": {
    ingester: "autoforget_unhealthy",
    "ingester.lifecycler":
      "address availability_zone heartbeat_period interface_names join_after membership num_tokens observe_period port ring.excluded_zones ring.heartbeat_timeout ring.kvstore.prefix ring.kvstore.store ring.replication_factor ring.zone_awareness_enabled tokens_file_path unregister_on_shutdown",
    ...sameKeysInBlocks(
      ["distributor.ring", "ruler.ring"],
      "",
      "heartbeat_timeout kvstore.prefix kvstore.store",
    ),
    ...sameKeysInBlocks(
      ["index_gateway.ring", "compactor.compactor_ring", "query_scheduler.scheduler_ring"],
      "",
      "heartbeat_timeout kvstore.prefix kvstore.store replication_factor tokens_file_path zone_awareness_enabled",
    ),
  },
  "cmd/server/storage/server-storage.ts": {
    "storage_config.tsdb_shipper": "active_index_directory query_ready_num_days",
    "storage_config.boltdb_shipper": "active_index_directory query_ready_num_days",
  },
  "core/server/roles/disk-caches.ts": {
    storage_config: "disk_cache_bytes",
    "storage_config.tsdb_shipper": "cache_location cache_ttl resync_interval",
    "storage_config.boltdb_shipper": "cache_location cache_ttl resync_interval",
  },
  "cmd/stores/providers.ts": {
    "storage_config.named_stores": "azure bos gcs alibabacloud cos",
  },
  "cmd/server/ruler/ruler-features.ts": { ruler: "evaluation.mode" },
  "core/server/roles/ruler.ts": { ruler: "enable_api enable_sharding" },
  "cmd/server/ruler/rule-storage.ts": {
    "": "ruler_storage",
    "ruler.storage": "type local.directory local.writable",
  },
  "core/server/roles/ruler-evaluator.ts": {
    ruler: "sharding_algo query_stats_enabled wal.dir evaluation.query_frontend.address",
  },
  "core/ruler/settings.ts": {
    ruler:
      "enabled_tenants disabled_tenants external_labels external_url evaluation_interval poll_interval resend_delay for_outage_tolerance for_grace_period evaluation.max_jitter evaluation.max_concurrent datasource_uid page_url sample_lines max_text max_text_per_tenant disable_rule_group_label allowed_targets sharding_strategy",
  },
  "core/ruler/send/alert-targets.ts": {
    ruler:
      "alertmanager_url webhook_url webhook_format webhook_template webhook_headers webhook_repeat_interval enable_alertmanager_discovery alertmanager_refresh_interval enable_alertmanager_v2 alert_relabel_configs notification_queue_capacity notification_timeout",
  },
  "core/ruler/send/remote-write-targets.ts": {
    "ruler.remote_write": "enabled client clients add_org_id_header",
    "ruler.wal": "max_age",
  },
  "cmd/server/ui-files.ts": { page: "queries links grafana_url ask_above" },
  "cmd/server/http-server.ts": {
    page: "enabled",
    server: "http_server_idle_timeout http_server_write_timeout",
  },
  "cmd/server/auth/oidc.ts": { auth: "oidc" },
  "cmd/server/auth/credentials.ts": {
    auth: "certificates client_certificate failures_max failures_window groups jwt realm tokens users",
  },
  "cmd/cli/compact/migrate-index.ts": { "storage_config.boltdb": "directory" },
  "cmd/stores/store-config.ts": {
    schema_config: "configs",
    "storage_config.tsdb_shipper": "shared_store shared_store_key_prefix",
    "storage_config.boltdb_shipper": "shared_store shared_store_key_prefix",
  },
  "core/server/settings/limits-page.ts": {
    "": "tenant_limits_allow_publish",
  },
  "cmd/server/telemetry/tracing.ts": {
    tracing: "enabled otlp_endpoint sample_ratio",
  },
  "core/config/compatibility.ts": {
    "": "compatibility",
  },
  "core/config/derived-values.ts": {
    storage_config: "index_cache_validity",
  },
  "core/config/legacy-aliases.ts": {
    chunk_store_config: "max_look_back_period",
    "querier.engine": "timeout",
  },
  "core/config/load.ts": {
    limits_config: "per_tenant_override_config",
    "": "target",
  },
  "core/config/thanos-objstore.ts": Object.fromEntries([
    ["storage_config", "use_thanos_objstore"],
    ["storage_config.object_store.named_stores", "s3 filesystem gcs azure"],
    ...["storage_config", "common.storage"].flatMap((block) => [
      [`${block}.object_store`, "storage_prefix"],
      [`${block}.object_store.filesystem`, "dir"],
      [`${block}.object_store.gcs`, "bucket_name service_account"],
      [
        `${block}.object_store.azure`,
        "account_name account_key connection_string container_name endpoint_suffix max_retries user_assigned_id chunk_delimiter",
      ],
      [`${block}.object_store.alibaba`, "bucket endpoint access_key_id access_key_secret"],
      [`${block}.object_store.bos`, "bucket endpoint access_key secret_key"],
      [
        `${block}.object_store.s3`,
        "endpoint region bucket_name secret_access_key access_key_id session_token insecure bucket_lookup_type storage_class max_retries sse.type sse.kms_key_id sse.kms_encryption_context http.idle_conn_timeout http.response_header_timeout http.insecure_skip_verify http.tls_ca_path http.tls_cert_path http.tls_key_path http.tls_server_name sts_endpoint",
      ],
    ]),
  ]),
  "core/config/validate.ts": {
    query_range: "split_queries_by_interval",
  },
};

/**
 * Blocks that are not listed in `KEYS_READ_BY_FILE`. A key in one of them counts as read if any of the
 * server's wiring source files mentions it.
 */
const SEARCHED_BLOCKS = [
  ...["alertmanager_client", "ruler_client", "evaluation.query_frontend", "storage"].map(
    (name) => `ruler.${name}`,
  ),
  "limits_config",
  ...["aws", "gcs", "azure", "bos", "cos", "alibabacloud"].map((name) => `storage_config.${name}`),
];

/** Keys of `common` that are copied to other blocks and read there. */
const COPIED_KEYS = [
  ...["s3", "gcs", "azure", "bos", "filesystem"].map((name) => `common.storage.${name}`),
  "common.instance_addr",
  "common.ring",
  "common.replication_factor",
  "common.persist_tokens",
];

/** Keys that describe a ring member. The test exempts them in every ring block. */
const RING_MEMBER_KEYS =
  /^(common\.ring|common|ingester\.lifecycler|\w+\.(ring|compactor_ring|scheduler_ring))\.(instance_\w+|heartbeat_period|num_tokens|id|address|port|availability_zone|interface_names)$/;

const ROOT = join(import.meta.dirname, "../..");
const sources = new Map<string, string>();

function readSource(file: string): string {
  const text = sources.get(file) ?? readFileSync(join(ROOT, file), "utf8");
  sources.set(file, text);
  return text;
}

const WIRING_FILES = [
  "cmd/server",
  "cmd/stores",
  "cmd/platform",
  "core/server/settings",
  "core/server/roles",
  "core/ruler",
  "core/ruler/send",
].flatMap((folder) =>
  readdirSync(join(ROOT, folder), { recursive: folder === "cmd/server", encoding: "utf8" })
    .filter((name) => name.endsWith(".ts") && !name.endsWith(".test.ts"))
    .map((name) => `${folder}/${name}`),
);
// Every key of this table becomes a field of `Limits`.
WIRING_FILES.push("core/model/limit-table.ts");

/**
 * Whether the source file contains a quoted suffix of the key path, such as "wal.dir" or "dir" for
 * `ingester.wal.dir`.
 */
function mentionsKey(file: string, path: string): boolean {
  const parts = path.split(".");
  return parts.some((_, index) =>
    new RegExp(`["'\`.]${parts.slice(index).join("\\.")}["'\`]`).test(readSource(file)),
  );
}

/** Maps each key path in `KEYS_READ_BY_FILE` to its file. */
function buildReaderIndex(): Map<string, string> {
  const fileByKey = new Map<string, string>();
  for (const [file, blocks] of Object.entries(KEYS_READ_BY_FILE)) {
    for (const [block, keyNames] of Object.entries(blocks)) {
      for (const name of keyNames.split(" "))
        fileByKey.set(block === "" ? name : `${block}.${name}`, file);
    }
  }
  return fileByKey;
}

/** Returns an arbitrary value that differs from the key's default. */
function nonDefaultValue({ type, defaultValue }: Key): Value {
  // A type that is an object describes a list or a map of blocks.
  if (typeof type === "object") return "list" in type ? [{}] : { a: {} };
  if (type === "bool") return defaultValue !== true;
  if (type === "duration" || type === "span") return ((defaultValue ?? 0n) as bigint) + 1n;
  if (type === "strings") return ["another"];
  return typeof defaultValue === "number" ? defaultValue + 1 : "another";
}

/** Some keys are ignored only in combination with these settings. */
const COMPANION_SETTINGS = new Map<string, Value>([
  ["schema_config.configs", [{ object_store: "filesystem" }]],
  ["internal_server.enable", true],
]);

function warnsWhenSet(key: Key): boolean {
  const layers = [new Map([[key.path, nonDefaultValue(key)]])];
  // Some keys warn when they are explicitly set to their default.
  const explicitDefault = [new Map([[key.path, key.defaultValue ?? ""]])];
  return [layers, explicitDefault].some(
    (set) => ignoredAndDeprecatedWarnings([...set, COMPANION_SETTINGS]).length > 0,
  );
}

test("every key has a reader or a warning", () => {
  const readerByPath = buildReaderIndex();
  const unhandledKeys = [...KEYS.values()].filter((key) => {
    const { path } = key;
    if (warnsWhenSet(key) || RING_MEMBER_KEYS.test(path)) return false;
    // For `a.b.c`, these are `a`, `a.b` and `a.b.c`.
    const ancestors = path.split(".").map((_, index, parts) => parts.slice(0, index + 1).join("."));
    if (ancestors.some((name) => readerByPath.has(name) || COPIED_KEYS.includes(name)))
      return false;
    return (
      !SEARCHED_BLOCKS.some((block) => ancestors.includes(block)) ||
      !WIRING_FILES.some((file) => mentionsKey(file, path))
    );
  });
  assert.deepEqual(
    unhandledKeys.map(({ path }) => path),
    [],
  );
});

test("every file in KEYS_READ_BY_FILE mentions the keys listed for it", () => {
  const staleEntries = [...buildReaderIndex()].flatMap(([path, file]) =>
    // An entry is also stale if no such key or block exists.
    keysBelow(path).length === 0 || !mentionsKey(file, path) ? [`${file}: ${path}`] : [],
  );
  assert.deepEqual(staleEntries, []);
});

test("no key that is read warns that it has no effect", () => {
  const paths = [...buildReaderIndex().keys()]
    .flatMap(keysBelow)
    .filter(({ metadata }) => !metadata.deprecated);
  assert.deepEqual(
    paths.filter(warnsWhenSet).map(({ path }) => path),
    [],
  );
});
