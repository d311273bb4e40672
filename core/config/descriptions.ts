/**
 * Descriptions of Loki's settings. Settings that only lokits has are described in their key
 * definitions (`ours`). An entry covers every path that ends with its name, so a block that occurs
 * in many places is described once.
 */

/** The entry with the longest matching name wins. `[]` and `<name>` in the path are skipped. */
export function descriptionKey(path: string): string | undefined {
  const names = path.replaceAll(/\[\]|\.<name>/g, "").split(".");
  return names
    .map((_, start) => names.slice(start).join("."))
    .find((suffix) => Object.hasOwn(DESCRIPTIONS, suffix));
}

export const DESCRIPTIONS: Readonly<Record<string, string>> = {
  // Process
  target: "Roles that this process runs, separated by commas; `all` is a complete server",
  auth_enabled:
    "Turns on multi-tenancy: requests name their tenant in `X-Scope-OrgID`. For authentication, see `auth`",
  legacy_read_target: "The target `read` also runs the roles of `backend`",
  shutdown_delay:
    "How long the process keeps serving after SIGTERM while `/ready` fails, so that load balancers can drain it",
  tenant_limits_allow_publish:
    "Names of the limits that the tenant limits API shows; empty for a built-in list",
  ruler_storage:
    "Rule storage when `use_thanos_objstore` is on: `backend` and the block of that backend",
  "runtime_config.file":
    "File with per-tenant limits under `overrides`, reloaded while the server runs",
  "runtime_config.period": "How often that file is reloaded",
  "tracing.enabled": "Exports traces, if an OTLP endpoint is also configured",
  "common.path_prefix":
    "Data directory. The WAL, index cache and working directories default to paths below it",
  "common.persist_tokens":
    "Saves ring tokens in the data directory, so that a restarted member keeps its position",
  "common.replication_factor": "Number of ingesters that receive each line",
  "common.compactor_address":
    "HTTP URL of the compactor, from which other roles fetch delete requests",
  "common.compactor_grpc_address":
    "gRPC address of the compactor; preferred to `compactor_address`",

  // Listeners
  "internal_server.enable":
    "Serves `/ready` on a second port with its own TLS settings, for probes that have no client certificate",
  "internal_server.http_listen_address":
    "Address of the internal listener; empty for all interfaces",
  "internal_server.http_listen_port": "Port of the internal listener",
  "server.http_listen_address": "Address of the HTTP listener; empty for all interfaces",
  "server.http_listen_port": "HTTP port; 0 picks a free one",
  "server.grpc_listen_address":
    "Address of the gRPC listener between cluster members; empty for all interfaces",
  "server.grpc_listen_port": "gRPC port",
  "server.graceful_shutdown_timeout": "Time allowed for an orderly shutdown",
  "server.http_server_read_timeout": "Time allowed for receiving a request",
  "server.http_server_write_timeout": "Timeout for writing a response to a client",
  "server.http_server_idle_timeout": "Idle time after which an HTTP connection is closed",
  "server.grpc_server_max_recv_msg_size":
    "Largest gRPC request accepted, in bytes, also after decompression",
  "server.grpc_server_max_send_msg_size": "Largest gRPC response sent, in bytes",
  "server.grpc_server_max_concurrent_streams": "Concurrent calls allowed on one gRPC connection",
  "server.log_format": "Format of the server's own log: `logfmt` or `json`",
  "server.log_level": "Lowest level logged: `debug`, `info`, `warn` or `error`",
  "server.log_request_at_info_level_enabled":
    "Logs successful requests at `info` instead of `debug`",
  "server.http_path_prefix": "URL prefix of all routes, such as `/logs`",

  // TLS servers and clients
  cert_file: "PEM file with the server certificate; turns TLS on",
  key_file: "PEM file with the certificate's private key",
  client_ca_file: "PEM file with the authorities that sign client certificates",
  cert: "The server certificate as PEM text, instead of `cert_file`",
  key: "The private key as PEM text, instead of `key_file`",
  client_ca: "The client authorities as PEM text, instead of `client_ca_file`",
  client_auth_type:
    "Client certificate policy, such as `NoClientCert`, `VerifyClientCertIfGiven` or `RequireAndVerifyClientCert`",
  tls_cipher_suites: "Allowed cipher suites by their Go names, separated by commas",
  tls_min_version: "Oldest TLS version allowed: `VersionTLS12` or `VersionTLS13`",
  tls_enabled: "Connects with TLS",
  tls_cert_path: "PEM file with the certificate presented to the peer",
  tls_key_path: "PEM file with that certificate's private key",
  tls_ca_path: "PEM file with the authorities that verify the peer",
  tls_server_name: "Name expected in the peer's certificate, if not its host name",
  tls_insecure_skip_verify: "Accepts any certificate from the peer. Unsafe outside tests",
  insecure_skip_verify: "Accepts any certificate from the peer. Unsafe outside tests",

  // gRPC clients
  max_recv_msg_size: "Largest gRPC response accepted, in bytes",
  max_send_msg_size: "Largest gRPC request sent, in bytes",
  grpc_compression: "Compression of gRPC requests, such as `gzip`; empty for none",
  "ingester_client.remote_timeout": "Timeout of a push to one ingester",
  "pool_config.health_check_ingesters":
    "Checks connections to ingesters periodically and drops those that fail",
  "pool_config.client_cleanup_period": "Interval of those health checks",
  "pool_config.remote_timeout": "Timeout of one health check",

  // Rings
  "kvstore.store": "Where the ring is kept: `inmemory`, `memberlist`, `consul` or `etcd`",
  "kvstore.prefix": "Prefix of the ring's key in that store",
  "consul.host": "Consul's `host:port`",
  "consul.acl_token": "Consul ACL token; empty to take it from Consul's environment variables",
  "consul.http_client_timeout": "Timeout of a request to Consul",
  "consul.consistent_reads": "Uses Consul's consistent read mode",
  "etcd.endpoints": "Addresses of the etcd servers",
  "etcd.dial_timeout": "Timeout of a request to etcd",
  "etcd.username": "User name for etcd",
  "etcd.password": "Password for etcd",
  heartbeat_period: "How often this member refreshes its ring entry",
  heartbeat_timeout: "Age of its last heartbeat at which a member counts as unhealthy",
  instance_interface_names: "Network interfaces searched for the address to advertise",
  "lifecycler.interface_names": "Network interfaces searched for the address to advertise",
  instance_id: "This member's name in the ring; the host name unless set",
  "lifecycler.id": "This member's name in the ring; the host name unless set",
  instance_port: "Port advertised to other members; 0 for the gRPC port",
  "lifecycler.port": "Port advertised to other members; 0 for the gRPC port",
  instance_addr:
    "Address advertised to other members; taken from the network interfaces unless set",
  "lifecycler.address":
    "Address advertised to other members; taken from the network interfaces unless set",
  instance_availability_zone: "This member's zone",
  "lifecycler.availability_zone": "This member's zone",
  tokens_file_path: "File that keeps this member's ring tokens across restarts",
  zone_awareness_enabled: "Places replicas in different zones",
  num_tokens:
    "Ring positions per member. Applies to ingesters and rulers; other rings use a fixed number",
  replication_factor:
    "Number of ring members responsible for each key; for ingesters, the copies of each line",
  "ring.excluded_zones": "Zones whose ingesters are not used, separated by commas",
  "lifecycler.observe_period":
    "How long a joining ingester checks its tokens for conflicts before it becomes active",
  "lifecycler.join_after": "Delay before a new ingester joins the ring",
  "lifecycler.min_ready_duration":
    "How long a cluster's ingester must be healthy before `/ready` succeeds",
  "lifecycler.unregister_on_shutdown": "Removes the ingester from the ring when it stops",
  "lifecycler.readiness_check_ring_health":
    "Readiness at start requires all ring members to be healthy, not only this one",

  // Gossip
  "memberlist.node_name": "This member's gossip name; the host name unless set",
  "memberlist.randomize_node_name": "Appends a random suffix to the name",
  "memberlist.stream_timeout": "Timeout of a full state exchange",
  "memberlist.retransmit_factor": "Scales how many times an update is repeated",
  "memberlist.pull_push_interval": "Interval of full state exchanges with a random member",
  "memberlist.gossip_interval": "Interval of gossip rounds",
  "memberlist.gossip_nodes": "Members contacted in each round",
  "memberlist.gossip_to_dead_nodes_time":
    "How long a dead member still receives gossip, so that it can recover",
  "memberlist.dead_node_reclaim_time":
    "Time after which another address may take a dead member's name; 0 for never",
  "memberlist.compression_enabled": "Compresses gossip messages",
  "memberlist.advertise_addr": "Gossip address advertised to other members",
  "memberlist.advertise_port": "Gossip port advertised; the bound port unless set",
  "memberlist.cluster_label":
    "Label on all gossip. Messages with another label are rejected, which keeps clusters apart",
  "memberlist.cluster_label_verification_disabled":
    "Accepts any label, for changing it in a running cluster",
  "memberlist.join_members":
    "Members to contact at start: `host[:port]`, optionally with a `dns+` or `dnssrv+` prefix",
  "memberlist.min_join_backoff": "First delay between attempts to join",
  "memberlist.max_join_backoff": "Longest delay between attempts to join",
  "memberlist.max_join_retries": "Number of attempts to join",
  "memberlist.abort_if_cluster_join_fails": "Exits if no member could be joined",
  "memberlist.rejoin_interval": "How often `join_members` are contacted again",
  "memberlist.left_ingesters_timeout": "How long the ring remembers that a member left",
  "memberlist.leave_timeout": "Time allowed for announcing that this member leaves",
  "memberlist.bind_addr": "Addresses of the gossip listener; empty for all interfaces",
  "memberlist.bind_port": "Gossip port (TCP)",
  "memberlist.packet_dial_timeout": "Timeout for connecting to a member",
  "memberlist.packet_write_timeout": "Timeout for sending a packet",
  "memberlist.broadcast_timeout_for_local_updates_on_shutdown":
    "How long a shutdown waits for pending ring updates to be sent",

  // Write path
  "distributor.rate_store.stream_rate_update_interval":
    "How often stream rates are fetched from ingesters, for stream sharding",
  "distributor.rate_store.ingester_request_timeout": "Timeout of that request",
  "distributor.max_recv_msg_size":
    "Largest push body in bytes, as sent. Unless set, at most 1/8 of the memory limit",
  "distributor.max_decompressed_size":
    "Largest push body in bytes after decompression. Unless set, at most 1/8 of the memory limit",
  "distributor.default_policy_stream_mappings":
    "Stream policies for all tenants, in the form of `limits_config.policy_stream_mapping`",
  "distributor.otlp_config.default_resource_attributes_as_index_labels":
    "OpenTelemetry resource attributes that become stream labels",
  "ingester.concurrent_flushes": "Number of flushes that run at once",
  "ingester.flush_check_period": "How often streams are checked for chunks to flush",
  "ingester.chunk_retain_period": "Minimum time that a flushed chunk stays in memory",
  "ingester.chunk_idle_period":
    "A chunk is flushed when its stream has had no new line for this long",
  "ingester.chunk_block_size": "Uncompressed bytes per block, the unit that a query decompresses",
  "ingester.chunk_target_size": "Compressed bytes at which a chunk is full",
  "ingester.chunk_encoding": "Compression of new chunks, such as `zstd`, `snappy`, `gzip` or `lz4`",
  "ingester.max_chunk_age":
    "A chunk is flushed when it spans this much time. A line may be half of this behind the newest line of its stream",
  "ingester.autoforget_unhealthy": "Removes ingesters from the ring after `heartbeat_timeout`",
  "ingester.max_returned_stream_errors": "Rejected lines listed per stream in a push's error",
  "ingester.max_dropped_streams": "Dropped streams reported to a live tail that falls behind",
  "ingester.shutdown_marker_path":
    "Directory of the marker that `/ingester/prepare_shutdown` writes",
  "ingester.wal.enabled":
    "Writes pushes to the write-ahead log. Without it a crash loses unflushed lines",
  "ingester.wal.dir": "Directory of the write-ahead log; keep it on a persistent disk",
  "ingester.wal.checkpoint_duration":
    "Interval of checkpoints, which let older WAL segments be deleted",
  "ingester.wal.flush_on_shutdown": "Flushes all chunks to the store at shutdown",
  "ingester.wal.replay_memory_ceiling":
    "Memory at which WAL replay pauses to flush. Unless set, it is lowered to fit the memory limit",
  "ingester.wal.disk_full_threshold":
    "Used fraction of the WAL's disk at which pushes are rejected; 0 disables the check",
  "pattern_ingester.enabled":
    "Detects line patterns during ingestion, for Logs Drilldown and the patterns API",
  "pattern_ingester.max_clusters": "Patterns kept per stream",
  "pattern_ingester.max_allowed_line_length":
    "Lines with more bytes are left out of pattern detection",
  "pattern_ingester.retain_for": "How long pattern counts stay in memory",

  // Read path
  "querier.tail_max_duration": "Time after which the server closes a live tail",
  "querier.query_ingesters_within":
    "In a cluster, queries that end longer ago than this skip the ingesters; 0 always includes them",
  "querier.max_concurrent": "Queries that a querier takes from the queue at once",
  "querier.query_store_only": "Reads only the store, omitting unflushed lines",
  "querier.query_ingester_only": "Reads only the ingesters, omitting stored lines",
  "querier.multi_tenant_queries_enabled": "Allows a query to name several tenants, as `a|b`",
  "querier.engine.timeout": "Older form of `limits_config.query_timeout`",
  "query_scheduler.max_outstanding_requests_per_tenant":
    "Queue length per tenant; further requests get 429",
  "query_scheduler.use_scheduler_ring": "Frontends and queriers find schedulers through a ring",
  "frontend.log_queries_longer_than": "Logs queries slower than this; 0 logs none",
  "frontend.max_body_size": "Largest query request body, in bytes",
  "frontend.max_outstanding_per_tenant":
    "Queue length per tenant without a scheduler; further requests get 429",
  "frontend.scheduler_address": "gRPC address of the query schedulers",
  "frontend.scheduler_dns_lookup_period": "How often that address is resolved",
  "frontend.scheduler_worker_concurrency": "Parallel streams to each scheduler",
  "frontend.compress_responses": "Compresses HTTP responses for clients that accept it",
  "frontend.downstream_url": "Sends queries to this HTTP URL instead of a queue",
  "frontend.tail_proxy_url": "URL of the querier that serves live tails",
  "frontend.address":
    "Address to which queriers send results; taken from the network interfaces unless set",
  "frontend.port": "Port to which queriers send results; 0 for the gRPC port",
  "frontend_worker.frontend_address":
    "gRPC address of the frontends from which a querier takes work",
  "frontend_worker.scheduler_address":
    "gRPC address of the schedulers from which a querier takes work",
  "frontend_worker.dns_lookup_duration": "How often that address is resolved",
  "frontend_worker.id": "This querier's name in the queue; the host name unless set",
  "query_range.split_queries_by_interval":
    "Must stay 0; the setting has moved to `limits_config.split_queries_by_interval`",
  "query_range.align_queries_with_step":
    "Rounds a metric query's start and end to multiples of its step",
  "query_range.cache_results": "A frontend caches metric results and empty log results",
  "query_range.max_retries": "Attempts that a frontend makes for each subquery",
  "query_range.parallelise_shardable_queries":
    "A frontend divides large queries by stream among queriers",
  "query_range.cache_index_stats_results": "A frontend caches index statistics",
  "query_range.cache_volume_results": "A frontend caches volumes",
  "query_range.cache_series_results": "A frontend caches series lists",
  "query_range.cache_label_results": "A frontend caches label names and values",
  "index_gateway.mode":
    "`simple`: every gateway serves every tenant. `ring`: tenants are divided among gateways",
  "index_gateway_client.server_address": "gRPC address of the index gateways in `simple` mode",
  "chunk_store_config.max_look_back_period": "Older form of `limits_config.max_query_lookback`",

  // Caches
  default_validity: "Lifetime of cache entries where no other is set",
  "memcached.expiration": "Lifetime of entries in memcached; 0 for `default_validity`",
  "memcached.batch_size": "Keys per memcached request",
  "embedded_cache.max_size_mb": "Size of the in-process results cache, in MiB",
  "embedded_cache.ttl": "Lifetime of its entries",
  "memcached_client.host":
    "Host name for SRV discovery of memcached servers, if `addresses` is empty",
  "memcached_client.service": "Service name of that SRV record",
  "memcached_client.addresses":
    "memcached servers, separated by commas; `dns+` and `dnssrv+` prefixes are resolved",
  "memcached_client.timeout": "Timeout of a memcached request",
  "memcached_client.max_item_size": "Entries with more bytes are not cached",
  "memcached_client.update_interval": "How often the server names are resolved",
  "memcached_client.circuit_breaker_consecutive_failures":
    "Failures in a row after which a server is skipped",
  "memcached_client.circuit_breaker_timeout": "How long it is skipped",

  // Ruler
  "ruler.external_url": "Grafana's URL, for the links in alerts",
  "ruler.datasource_uid": "UID of the Grafana data source in those links",
  "ruler.external_labels": "Labels added to every alert",
  "ruler.evaluation_interval": "Interval of rule groups that set none",
  "ruler.poll_interval": "How often rules are reloaded from their storage",
  "ruler.alertmanager_url": "Alertmanager URLs, separated by commas; each receives every alert",
  "ruler.enable_alertmanager_discovery": "Resolves the hosts of those URLs as SRV records",
  "ruler.alertmanager_refresh_interval": "How often Alertmanager names are resolved",
  "ruler.enable_alertmanager_v2":
    "Uses Alertmanager's API v2 at once, instead of after v1 answers 410",
  "ruler.alert_relabel_configs":
    "Prometheus relabeling rules applied to alerts before they are sent",
  "ruler.notification_queue_capacity": "Alerts queued per receiver before some are dropped",
  "ruler.notification_timeout": "Timeout of a request to a receiver",
  "ruler.for_outage_tolerance": "Longest ruler outage after which alert state is restored",
  "ruler.for_grace_period":
    "Without saved state, alerts whose `for` is at least this long are restored by querying the past",
  "ruler.resend_delay": "Minimum time before a firing alert is sent to Alertmanager again",
  "ruler.enable_sharding":
    "Divides rules among rulers through a ring; otherwise each ruler evaluates all",
  "ruler.sharding_strategy": "`default`, or `shuffle-sharding` to apply `ruler_tenant_shard_size`",
  "ruler.sharding_algo": "Unit of sharding: `by-group` or `by-rule`",
  "ruler.enable_api": "Serves the rules API",
  "ruler.enabled_tenants": "If set, only these tenants' rules are evaluated",
  "ruler.disabled_tenants": "Tenants whose rules are not evaluated",
  "ruler.query_stats_enabled": "Reports the time that rule queries take",
  "ruler.disable_rule_group_label": "Omits the `rule_group` label from metrics",
  "ruler.storage.type": "Where rules are stored: `local`, `s3`, `gcs` or `azure`",
  "ruler.storage.local.directory": "Directory of rule files, with one subdirectory per tenant",
  "ruler.alertmanager_client.basic_auth_username": "User name for Alertmanager",
  "ruler.alertmanager_client.basic_auth_password": "Password for Alertmanager",
  "ruler.alertmanager_client.type": "Scheme of the `Authorization` header",
  "ruler.alertmanager_client.credentials": "Token in that header",
  "ruler.alertmanager_client.credentials_file": "File with that token",
  "ruler.wal.dir": "Directory where recorded samples wait for remote write",
  "ruler.wal.max_age": "Age at which unsent samples are dropped",
  "ruler.remote_write.enabled": "Sends the samples of recording rules by Prometheus remote write",
  "ruler.remote_write.client": "A single receiver; older form of `clients`",
  "ruler.remote_write.clients": "Receivers by name, each a Prometheus `remote_write` block",
  "ruler.remote_write.add_org_id_header": "Sends the tenant in `X-Scope-OrgID`",
  "ruler.evaluation.mode":
    "`local` runs rule queries in the ruler; `remote` sends them to a query frontend",
  "ruler.evaluation.max_jitter": "Longest delay added before a rule's query, to spread load",
  "ruler.evaluation.query_frontend.address": "gRPC address of the frontend for remote evaluation",

  // Object stores
  bucket: "Name of the bucket",
  bucket_name: "Name of the bucket",
  bucketnames: "Name of the bucket, or several separated by commas, over which objects are spread",
  endpoint: "Address of the storage service, if not the provider's default",
  region: "Region of the bucket",
  access_key_id: "Access key ID",
  "bos.access_key": "Access key ID",
  secret_access_key: "Secret of the access key",
  access_key_secret: "Secret of the access key",
  "bos.secret_key": "Secret of the access key",
  session_token: "Session token of temporary credentials",
  "s3.s3": "Credentials, location and bucket as one URL: `s3://key:secret@region-or-host/bucket`",
  "aws.s3": "Credentials, location and bucket as one URL: `s3://key:secret@region-or-host/bucket`",
  s3forcepathstyle:
    "Puts the bucket in the URL's path instead of its host name, as MinIO usually needs",
  forcepathstyle:
    "Puts the bucket in the URL's path instead of its host name, as MinIO usually needs",
  bucket_lookup_type: "How URLs name the bucket: `auto`, `path` or `virtual-hosted`",
  insecure: "Uses HTTP instead of HTTPS",
  sse_encryption: "Older form of `sse.type: SSE-S3`",
  signature_version: "Request signature version; leave it at `v4`",
  storage_class: "S3 storage class of new objects",
  sts_endpoint: "STS service that exchanges a web identity for keys, if not that of AWS",
  chunk_delimiter: "Replaces the colons in the names of chunk objects",
  "http_config.timeout": "Timeout of one request to the store",
  request_timeout: "Timeout of one request to the store",
  idle_conn_timeout: "How long an idle connection is kept, where the client supports it",
  response_header_timeout: "How long to wait for a response to begin",
  "http_config.ca_file": "PEM file with the authorities that verify the store",
  "sse.type": "Server-side encryption: `SSE-S3` or `SSE-KMS`",
  "sse.kms_key_id": "KMS key for `SSE-KMS`",
  "sse.kms_encryption_context": "KMS encryption context, as JSON",
  "backoff_config.min_period": "First delay before a failed request is retried",
  "azure.min_retry_delay": "First delay before a failed request is retried",
  "backoff_config.max_period": "Longest delay between retries",
  "azure.max_retry_delay": "Longest delay between retries",
  "backoff_config.max_retries": "Limit on attempts for a failing request",
  "azure.max_retries": "Limit on attempts for a failing request",
  "s3.max_retries": "Limit on attempts for a failing request",
  "gcs.service_account":
    "Content of a service account's JSON key; empty for application default credentials",
  "filesystem.directory": "Directory that serves as the object store",
  "filesystem.dir": "Directory that serves as the object store",
  "filesystem.chunks_directory": "Directory that serves as the object store",
  "filesystem.rules_directory": "Directory of rule files, with one subdirectory per tenant",
  "object_store.storage_prefix": "Prefix of all object names",
  "storage_config.object_prefix": "Prefix of all object names",
  "named_stores.aws":
    "Further stores of this type, by the name that a schema period's `object_store` uses",
  "named_stores.s3":
    "Further stores of this type, by the name that a schema period's `object_store` uses",
  "named_stores.filesystem":
    "Further stores of this type, by the name that a schema period's `object_store` uses",
  "named_stores.azure":
    "Further stores of this type, by the name that a schema period's `object_store` uses",
  "named_stores.bos":
    "Further stores of this type, by the name that a schema period's `object_store` uses",
  "named_stores.gcs":
    "Further stores of this type, by the name that a schema period's `object_store` uses",
  "named_stores.alibabacloud":
    "Further stores of this type, by the name that a schema period's `object_store` uses",
  "named_stores.cos":
    "Further stores of this type, by the name that a schema period's `object_store` uses",
  "azure.environment":
    "Azure cloud, such as `AzureGlobal`, `AzureChinaCloud` or `AzureUSGovernment`",
  "azure.account_name": "Storage account",
  "azure.account_key": "Shared key of the account",
  "azure.connection_string": "Connection string, instead of account name and key",
  "azure.container_name": "Blob container",
  "azure.active_directory_endpoint": "Token service, if not that of `environment`",
  "azure.endpoint_suffix": "Host name after the account name, if not that of `environment`",
  "azure.use_managed_identity": "Authenticates with the machine's managed identity",
  "azure.use_federated_token": "Authenticates with workload identity",
  "azure.user_assigned_id": "Client ID of a user-assigned managed identity",
  "azure.use_service_principal": "Authenticates with `client_id`, `client_secret` and `tenant_id`",
  "azure.client_id": "Application ID of the service principal",
  "azure.client_secret": "Secret of the service principal",
  "azure.tenant_id": "Directory ID of the service principal",
  "storage_config.index_cache_validity":
    "With an index cache configured, `ingester.chunk_retain_period` defaults to this plus a minute",
  "storage_config.max_parallel_get_chunk": "Limit on concurrent chunk downloads",
  "storage_config.use_thanos_objstore":
    "Takes the stores from `object_store` and `ruler_storage` instead of the per-provider blocks",

  // Index and schema
  active_index_directory:
    "Loki's directory of index data that is not yet uploaded; lokits takes over what it finds there",
  shared_store: "Store of the index files, if not the period's `object_store`",
  shared_store_key_prefix: "Prefix of index files, where the period sets no `index.path_prefix`",
  cache_location: "Directory for downloaded index files",
  cache_ttl: "How long an unused index file stays there",
  resync_interval: "How often the store is checked for new index files",
  query_ready_num_days: "Days of index to download before any query needs them",
  "schema_config.configs":
    "Schema periods in order of date. Add a period for a change; never edit one that has data",
  "schema_config.configs.from": "First day of the period, in UTC",
  "schema_config.configs.store": "Index type: `tsdb` or `boltdb-shipper`",
  "schema_config.configs.object_store":
    "Store of the period's chunks: a type such as `s3` or `filesystem`, or a named store",
  "schema_config.configs.schema": "Schema version, `v9` to `v13`. Structured metadata needs `v13`",
  "schema_config.configs.row_shards": "Number of row shards in a boltdb-shipper index",
  "schema_config.configs.index.prefix": "Prefix of index table names",
  "schema_config.configs.index.period": "Time covered by one index table; use `24h`",
  "schema_config.configs.index.path_prefix": "Prefix of index files in the store",
  "schema_config.configs.index.tags":
    "Accepted for periods of Loki's table databases; object stores do not use it",
  "schema_config.configs.chunks.prefix":
    "Accepted for periods of Loki's table databases; object stores do not use it",
  "schema_config.configs.chunks.period":
    "Accepted for periods of Loki's table databases; object stores do not use it",
  "schema_config.configs.chunks.tags":
    "Accepted for periods of Loki's table databases; object stores do not use it",

  // Compactor
  "compactor.working_directory":
    "Directory for the local copy of delete requests, and for pending work left by Loki",
  "compactor.compaction_interval": "Interval of compaction passes",
  "compactor.apply_retention_interval":
    "Interval of retention and delete processing; 0 for every pass",
  "compactor.retention_enabled": "Applies retention and accepts delete requests",
  "compactor.retention_delete_delay":
    "Time between removing a chunk from the index and deleting it, so that running queries can finish",
  "compactor.retention_delete_worker_count": "Concurrent chunk deletions",
  "compactor.retention_table_timeout":
    "Time allowed for retention on one table per pass; 0 for no limit",
  "compactor.delete_request_store":
    "Store that holds delete requests, such as `s3` or `filesystem`",
  "compactor.delete_batch_size": "Delete requests processed per pass",
  "compactor.delete_request_cancel_period":
    "How long a delete request can be cancelled before it is processed",
  "compactor.delete_max_interval":
    "Delete requests with line filters are split into ranges of at most this length",
  "compactor.max_compaction_parallelism": "Tables compacted at once",
  "compactor.tables_to_compact": "Limit on tables per pass, newest first; 0 for all",
  "compactor.skip_latest_n_tables": "Number of newest tables that a pass leaves alone",
  "compactor.delete_request_store_key_prefix":
    "Prefix from which Loki's delete requests are imported",
  "compactor.delete_request_store_db_type":
    "Which of Loki's delete request databases is preferred on import: `boltdb` or `sqlite`",
  "compactor.deletion_marker_object_store_prefix":
    "Prefix from which Loki's retention markers are imported",

  // Per-tenant limits
  "limits_config.ingestion_rate_strategy":
    "`global` divides the rate limit among distributors; `local` gives each the whole",
  "limits_config.ingestion_rate_mb":
    "Sustained ingestion rate, in MiB per second; pushes above it get 429",
  "limits_config.ingestion_burst_size_mb":
    "Burst allowed above that rate, in MiB; must exceed the largest push",
  "limits_config.max_label_name_length": "Longest label name",
  "limits_config.max_label_value_length": "Longest label value",
  "limits_config.max_label_names_per_series": "Most labels on a stream",
  "limits_config.reject_old_samples": "Rejects lines older than `reject_old_samples_max_age`",
  "limits_config.reject_old_samples_max_age": "Age limit for `reject_old_samples`",
  "limits_config.creation_grace_period": "How far in the future a timestamp may be",
  "limits_config.max_line_size": "Longest line; 0 for no limit",
  "limits_config.max_line_size_truncate": "Truncates longer lines instead of rejecting them",
  "limits_config.max_line_size_truncate_identifier": "Text that ends a truncated line",
  "limits_config.increment_duplicate_timestamp":
    "Adds a nanosecond to a different line with its predecessor's timestamp, to keep their order",
  "limits_config.max_streams_per_user": "Active streams per ingester; 0 for no limit",
  "limits_config.max_global_streams_per_user": "Active streams over all ingesters; 0 for no limit",
  "limits_config.unordered_writes":
    "Accepts out-of-order lines, within half of `ingester.max_chunk_age`",
  "limits_config.per_stream_rate_limit": "Sustained bytes per second for one stream",
  "limits_config.per_stream_rate_limit_burst": "Burst allowed above that rate",
  "limits_config.max_chunks_per_query": "Most chunks that a query may select",
  "limits_config.max_query_series": "Most series that a metric query may return",
  "limits_config.max_query_lookback": "Queries do not see lines older than this; 0 for no limit",
  "limits_config.max_query_length": "Longest time from a query's start to its end; 0 for no limit",
  "limits_config.max_query_range": "Longest `[range]` in a metric query; 0 for no limit",
  "limits_config.max_query_parallelism":
    "Subqueries of one query that a frontend runs at once; 0 disables queries",
  "limits_config.tsdb_max_query_parallelism":
    "0 disables queries. Otherwise `max_query_parallelism` applies, also on a TSDB index",
  "limits_config.tsdb_max_bytes_per_shard": "Approximate bytes that one shard of a query reads",
  "limits_config.max_streams_matchers_per_query": "Most matchers in a stream selector",
  "limits_config.max_concurrent_tail_requests": "Live tails open at once",
  "limits_config.max_entries_limit_per_query": "Highest `limit` of a log query",
  "limits_config.max_cache_freshness_per_query":
    "Results for times more recent than this are not cached",
  "limits_config.max_stats_cache_freshness":
    "Index statistics and volumes more recent than this are not cached",
  "limits_config.max_metadata_cache_freshness":
    "Labels and series more recent than this are not cached",
  "limits_config.max_queriers_per_tenant": "Queriers that serve the tenant; 0 for all",
  "limits_config.query_ready_index_num_days":
    "Days of the tenant's index to download before any query needs them",
  "limits_config.query_timeout": "Time allowed for a query",
  "limits_config.split_queries_by_interval":
    "Length of the subqueries that a frontend makes; 0 turns splitting and its step alignment off",
  "limits_config.split_metadata_queries_by_interval":
    "Length of the intervals in which labels and series are cached",
  "limits_config.min_sharding_lookback":
    "Queries about times more recent than this are not sharded",
  "limits_config.max_query_bytes_read": "Most bytes that a query may select; 0 for no limit",
  "limits_config.max_querier_bytes_read": "Most bytes that one subquery may select; 0 for no limit",
  "limits_config.volume_enabled": "Serves the volume API, which Logs Drilldown needs",
  "limits_config.volume_max_series": "Most series in a volume response",
  "limits_config.ruler_evaluation_delay_duration":
    "Evaluates rules this far in the past, for lines that arrive late",
  "limits_config.ruler_max_rules_per_rule_group":
    "Most rules in a group that the API accepts; 0 for no limit",
  "limits_config.ruler_max_rule_groups_per_tenant":
    "Most rule groups that the API accepts; 0 for no limit",
  "limits_config.ruler_tenant_shard_size":
    "Rulers that serve the tenant under shuffle sharding; 0 for all",
  "limits_config.ruler_alertmanager_config":
    "The tenant's own Alertmanager settings, with the keys of `ruler`",
  "limits_config.ruler_remote_write_disabled": "Turns remote write off for the tenant",
  "limits_config.ruler_remote_write_url": "Overrides the remote write URL",
  "limits_config.ruler_remote_write_timeout": "Overrides the remote write timeout",
  "limits_config.ruler_remote_write_headers": "Overrides the HTTP headers of remote write",
  "limits_config.ruler_remote_write_relabel_configs":
    "Overrides the relabeling of recorded samples",
  "limits_config.ruler_remote_write_queue_max_samples_per_send":
    "Overrides the number of samples per request",
  "limits_config.ruler_remote_write_queue_batch_send_deadline":
    "Overrides how long samples are batched",
  "limits_config.ruler_remote_write_queue_min_backoff": "Overrides the first retry delay",
  "limits_config.ruler_remote_write_queue_max_backoff": "Overrides the longest retry delay",
  "limits_config.ruler_remote_write_queue_retry_on_ratelimit":
    "Retries remote write after status 429",
  "limits_config.ruler_remote_write_config":
    "Overrides of `ruler.remote_write.clients`, by client name",
  "limits_config.ruler_remote_write_sigv4_config.region":
    "AWS region for signing remote write requests",
  "limits_config.ruler_remote_write_sigv4_config.access_key":
    "AWS access key ID for signing; empty for the default credential chain",
  "limits_config.ruler_remote_write_sigv4_config.secret_key": "Secret of that key",
  "limits_config.ruler_remote_write_sigv4_config.profile":
    "AWS profile that supplies the credentials",
  "limits_config.ruler_remote_write_sigv4_config.role_arn": "AWS role to assume for signing",
  "limits_config.ruler_remote_evaluation_timeout": "Timeout of a rule's query to a frontend",
  "limits_config.ruler_remote_evaluation_max_response_size":
    "Largest response to that query, in bytes; 0 for no limit",
  "limits_config.deletion_mode":
    "What delete requests do: `disabled`, `filter-only` (hide lines) or `filter-and-delete`",
  "limits_config.retention_period":
    "How long lines are kept; 0 for ever. Needs `compactor.retention_enabled`",
  "limits_config.retention_stream":
    "Retention periods for selected streams, which override `retention_period`",
  "limits_config.retention_stream.selector": "Streams that the rule applies to",
  "limits_config.retention_stream.priority":
    "The highest priority wins; on a tie, the shortest period",
  "limits_config.retention_stream.period": "How long their lines are kept",
  "limits_config.per_tenant_override_config": "Older form of `runtime_config.file`",
  "limits_config.per_tenant_override_period": "Older form of `runtime_config.period`",
  "limits_config.blocked_queries": "Queries to reject",
  "limits_config.blocked_queries.pattern": "Text of the query",
  "limits_config.blocked_queries.regex": "Treats `pattern` as a regular expression",
  "limits_config.blocked_queries.types":
    "Blocks only these query types: `metric`, `filter`, `limited`",
  "limits_config.blocked_queries.query_tags":
    "Blocks only requests with all of these pairs in `X-Query-Tags`",
  "limits_config.blocked_queries.hash":
    "Identifies the query by its `query_hash` instead of its text",
  "limits_config.required_labels": "Labels that every stream selector must match on",
  "limits_config.minimum_labels_number": "Fewest label matchers in a stream selector",
  "limits_config.index_gateway_shard_size":
    "Index gateways that serve the tenant; 0 for the ring's replication factor",
  "limits_config.allow_structured_metadata":
    "Accepts structured metadata, which OpenTelemetry needs. Requires schema v13",
  "limits_config.simulated_push_latency": "Minimum duration of a push, for testing shippers",
  "limits_config.enable_multi_variant_queries": "Allows `variants(…) of (…)` queries",
  "limits_config.discover_service_name":
    "Labels tried in order as the source of `service_name`; empty turns it off",
  "limits_config.discover_log_levels": "Adds `detected_level` to each line's structured metadata",
  "limits_config.log_level_fields": "Field names that hold a level, in order of preference",
  "limits_config.log_level_from_json_max_depth":
    "How deep in a JSON line the level is searched for",
  "limits_config.max_structured_metadata_size": "Most bytes of structured metadata on a line",
  "limits_config.max_structured_metadata_entries_count": "Most structured metadata pairs on a line",
  "limits_config.block_ingestion_policy_until":
    "Times until which pushes are rejected, by policy name; `*` is streams without a policy",
  "limits_config.block_ingestion_until":
    "Time (RFC 3339) until which the tenant's pushes are rejected",
  "limits_config.block_ingestion_status_code": "HTTP status of a blocked push",
  "limits_config.enforced_labels": "Labels that every pushed stream must have",
  "limits_config.policy_enforced_labels":
    "Labels that pushed streams must have, by policy name; `*` is all streams",
  "limits_config.policy_stream_mapping":
    "Defines policies: for each name, a list of `selector` and `priority`",
  "limits_config.shard_aggregations": "List `approx_topk` here to allow that function",
  "limits_config.shard_streams.enabled":
    "Splits a busy stream into several with a `__stream_shard__` label",
  "limits_config.shard_streams.logging_enabled": "Logs sharding decisions",
  "limits_config.shard_streams.desired_rate": "Target bytes per second for one shard",
  "limits_config.shard_streams.time_sharding_enabled":
    "Puts old lines in streams with a `__time_shard__` label, so that they are not rejected as too far behind",
  "limits_config.shard_streams.time_sharding_ignore_recent":
    "Lines younger than this are not sharded by time",
  "limits_config.discover_generic_fields.fields":
    "Structured metadata to extract on ingestion: for each name, the fields to take it from",
  "limits_config.otlp_config.resource_attributes.ignore_defaults":
    "Ignores the distributor's list of resource attributes that become labels",
  "limits_config.otlp_config.resource_attributes.attributes_config":
    "Rules for resource attributes; the first match applies",
  "limits_config.otlp_config.scope_attributes":
    "Rules for scope attributes; the first match applies",
  "limits_config.otlp_config.log_attributes":
    "Rules for log record attributes; the first match applies",
  "limits_config.otlp_config.severity_text_as_label":
    "Makes a record's severity text a stream label",
  action:
    "What the attributes become: `index_label` (not for scope attributes), `structured_metadata` or `drop`",
  attributes: "Attribute names that the rule matches",
  regex: "Regular expression that a whole attribute name must match",
};
