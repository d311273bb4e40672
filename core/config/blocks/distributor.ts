/**
 * Declares the settings of the distributor, which validates pushes and forwards them to ingesters.
 */
import { OTLP_INDEX_LABELS } from "../../model/default-limits.ts";
import { type KeyDefinition, setting, under } from "../key-definition.ts";
import { basicRing } from "./kvstore.ts";
import { UNUSED_BY_SCHEDULING } from "./shared-reasons.ts";

const REJECTIONS_ALWAYS_LOGGED = "each kind of refused push is logged once a minute";
const DIRECT_WRITES = "distributors write directly to ingesters";

export const DISTRIBUTOR: readonly KeyDefinition[] = [
  ...under("ring", basicRing("distributor.ring.")),
  setting("rate_store.max_request_parallelism", "int", {
    default: "200",
    flag: "distributor.rate-store.max-request-parallelism",
    ignored: UNUSED_BY_SCHEDULING,
  }),
  setting("rate_store.stream_rate_update_interval", "duration", {
    default: "1s",
    flag: "distributor.rate-store.stream-rate-update-interval",
    description: "How often stream rates are fetched from ingesters, for stream sharding",
  }),
  setting("rate_store.ingester_request_timeout", "duration", {
    default: "500ms",
    flag: "distributor.rate-store.ingester-request-timeout",
    description: "Timeout for fetching stream rates from an ingester",
  }),
  setting("rate_store.debug", "bool", {
    default: "false",
    flag: "distributor.rate-store.debug",
    ignored: UNUSED_BY_SCHEDULING,
  }),
  setting("write_failures_logging.rate", "size", {
    default: "1KB",
    flag: "distributor.write-failures-logging.rate",
    ignored: REJECTIONS_ALWAYS_LOGGED,
  }),
  setting("write_failures_logging.add_insights_label", "bool", {
    default: "false",
    flag: "distributor.write-failures-logging.add-insights-label",
    ignored: REJECTIONS_ALWAYS_LOGGED,
  }),
  setting("push_worker_count", "int", {
    default: "256",
    flag: "distributor.push-worker-count",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  setting("max_inflight_pushes", "int", {
    default: "10000",
    flag: "distributor.max-inflight-pushes",
    description: "Maximum number of concurrent pushes; further pushes get status 503",
    lokitsOnly: true,
  }),
  setting("max_inflight_push_bytes", "size", {
    default: "512MB",
    flag: "distributor.max-inflight-push-bytes",
    description:
      "Memory limit for the compressed and decompressed bodies of concurrent pushes; further pushes get status 503",
    lokitsOnly: true,
  }),
  setting("max_recv_msg_size", "int", {
    default: "104857600",
    flag: "distributor.max-recv-msg-size",
    description: "Largest push body in bytes, as sent. Unless set, at most 1/8 of the memory limit",
    addedInLoki3: true,
  }),
  setting("max_decompressed_size", "int", {
    default: "268435456",
    flag: "distributor.max-decompressed-size",
    description:
      "Largest push body in bytes after decompression. Unless set, at most 1/8 of the memory limit",
    addedInLoki3: true,
    loki3Default: "5242880000",
  }),
  setting("otlp_config.default_resource_attributes_as_index_labels", "strings", {
    default: OTLP_INDEX_LABELS,
    flag: "distributor.otlp.default_resource_attributes_as_index_labels",
    description: "OpenTelemetry resource attributes that become stream labels",
    addedInLoki3: true,
  }),
  setting("default_policy_stream_mappings", "free", {
    description:
      "Stream policies for all tenants, in the form of `limits_config.policy_stream_mapping`",
    addedInLoki3: true,
  }),
  setting("kafka_writes_enabled", "bool", {
    default: "false",
    flag: "distributor.kafka-writes-enabled",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  setting("ingester_writes_enabled", "bool", {
    default: "true",
    flag: "distributor.ingester-writes-enabled",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  setting("ingest_limits_enabled", "bool", {
    default: "false",
    flag: "distributor.ingest-limits-enabled",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  setting("ingest_limits_dry_run_enabled", "bool", {
    default: "false",
    flag: "distributor.ingest-limits-dry-run-enabled",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  setting("dataobj_tee.enabled", "bool", {
    default: "false",
    flag: "distributor.dataobj-tee.enabled",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  setting("dataobj_tee.topic", "string", {
    default: "",
    flag: "distributor.dataobj-tee.topic",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  setting("dataobj_tee.max_buffered_bytes", "int", {
    default: "104857600",
    flag: "distributor.dataobj-tee.max-buffered-bytes",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  setting("dataobj_tee.per_partition_rate_bytes", "int", {
    default: "1048576",
    flag: "distributor.dataobj-tee.per-partition-rate-bytes",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  setting("dataobj_tee.debug_metrics_enabled", "bool", {
    default: "false",
    flag: "distributor.dataobj-tee.debug-metrics-enabled",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  setting("dataobj_tee.rate_batch_window", "duration", {
    default: "0s",
    flag: "distributor.dataobj-tee.rate-batch-window",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
];
