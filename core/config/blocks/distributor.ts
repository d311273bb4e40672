/** `distributor`: receiving and forwarding pushes. */
import { OTLP_INDEX_LABELS } from "../../model/default-limits.ts";
import { type KeyDefinition, setting, under } from "../key-definition.ts";
import { hiddenMember, kvstore } from "./kvstore.ts";
import { UNUSED_BY_SCHEDULING } from "./shared-reasons.ts";

const REJECTIONS_NOT_LOGGED =
  "refused lines are counted in loki_discarded_samples_total, not logged";
const DIRECT_WRITES = "distributors write directly to ingesters";

export const DISTRIBUTOR: readonly KeyDefinition[] = [
  ...under("ring.kvstore", kvstore("distributor.ring.")),
  setting("ring.heartbeat_period", "duration", "5s", "distributor.ring.heartbeat-period", {
    description: "How often this member refreshes its ring entry",
  }),
  setting("ring.heartbeat_timeout", "duration", "1m", "distributor.ring.heartbeat-timeout", {
    description: "Age of its last heartbeat at which a member counts as unhealthy",
  }),
  setting(
    "ring.instance_interface_names",
    "strings",
    [],
    "distributor.ring.instance-interface-names",
    { description: "Network interfaces searched for the address to advertise" },
  ),
  ...under("ring", hiddenMember("distributor.ring.")),
  setting(
    "rate_store.max_request_parallelism",
    "int",
    "200",
    "distributor.rate-store.max-request-parallelism",
    { ignored: UNUSED_BY_SCHEDULING },
  ),
  setting(
    "rate_store.stream_rate_update_interval",
    "duration",
    "1s",
    "distributor.rate-store.stream-rate-update-interval",
    { description: "How often stream rates are fetched from ingesters, for stream sharding" },
  ),
  setting(
    "rate_store.ingester_request_timeout",
    "duration",
    "500ms",
    "distributor.rate-store.ingester-request-timeout",
    { description: "Timeout of that request" },
  ),
  setting("rate_store.debug", "bool", "false", "distributor.rate-store.debug", {
    ignored: UNUSED_BY_SCHEDULING,
  }),
  setting("write_failures_logging.rate", "size", "1KB", "distributor.write-failures-logging.rate", {
    ignored: REJECTIONS_NOT_LOGGED,
  }),
  setting(
    "write_failures_logging.add_insights_label",
    "bool",
    "false",
    "distributor.write-failures-logging.add-insights-label",
    { ignored: REJECTIONS_NOT_LOGGED },
  ),
  setting("push_worker_count", "int", "256", "distributor.push-worker-count", {
    ignored: DIRECT_WRITES,
    added: true,
  }),
  setting("max_inflight_pushes", "int", "10000", "distributor.max-inflight-pushes", {
    description: "Concurrent pushes; further ones get 503",
    lokitsOnly: true,
  }),
  setting("max_inflight_push_bytes", "size", "512MB", "distributor.max-inflight-push-bytes", {
    description: "Memory for concurrent pushes, compressed and decompressed; further ones get 503",
    lokitsOnly: true,
  }),
  setting("max_recv_msg_size", "int", "104857600", "distributor.max-recv-msg-size", {
    description: "Largest push body in bytes, as sent. Unless set, at most 1/8 of the memory limit",
    added: true,
  }),
  setting("max_decompressed_size", "int", "268435456", "distributor.max-decompressed-size", {
    description:
      "Largest push body in bytes after decompression. Unless set, at most 1/8 of the memory limit",
    added: true,
    newer: "5242880000",
  }),
  setting(
    "otlp_config.default_resource_attributes_as_index_labels",
    "strings",
    OTLP_INDEX_LABELS,
    "distributor.otlp.default_resource_attributes_as_index_labels",
    { description: "OpenTelemetry resource attributes that become stream labels", added: true },
  ),
  setting("default_policy_stream_mappings", "free", undefined, "", {
    description:
      "Stream policies for all tenants, in the form of `limits_config.policy_stream_mapping`",
    added: true,
  }),
  setting("kafka_writes_enabled", "bool", "false", "distributor.kafka-writes-enabled", {
    ignored: DIRECT_WRITES,
    added: true,
  }),
  setting("ingester_writes_enabled", "bool", "true", "distributor.ingester-writes-enabled", {
    ignored: DIRECT_WRITES,
    added: true,
  }),
  setting("ingest_limits_enabled", "bool", "false", "distributor.ingest-limits-enabled", {
    ignored: DIRECT_WRITES,
    added: true,
  }),
  setting(
    "ingest_limits_dry_run_enabled",
    "bool",
    "false",
    "distributor.ingest-limits-dry-run-enabled",
    { ignored: DIRECT_WRITES, added: true },
  ),
  setting("dataobj_tee.enabled", "bool", "false", "distributor.dataobj-tee.enabled", {
    ignored: DIRECT_WRITES,
    added: true,
  }),
  setting("dataobj_tee.topic", "string", "", "distributor.dataobj-tee.topic", {
    ignored: DIRECT_WRITES,
    added: true,
  }),
  setting(
    "dataobj_tee.max_buffered_bytes",
    "int",
    "104857600",
    "distributor.dataobj-tee.max-buffered-bytes",
    { ignored: DIRECT_WRITES, added: true },
  ),
  setting(
    "dataobj_tee.per_partition_rate_bytes",
    "int",
    "1048576",
    "distributor.dataobj-tee.per-partition-rate-bytes",
    { ignored: DIRECT_WRITES, added: true },
  ),
  setting(
    "dataobj_tee.debug_metrics_enabled",
    "bool",
    "false",
    "distributor.dataobj-tee.debug-metrics-enabled",
    { ignored: DIRECT_WRITES, added: true },
  ),
  setting(
    "dataobj_tee.rate_batch_window",
    "duration",
    "0s",
    "distributor.dataobj-tee.rate-batch-window",
    { ignored: DIRECT_WRITES, added: true },
  ),
];
