/**
 * Declares the settings of the distributor, which validates pushes and forwards them to ingesters.
 */
import { OTLP_INDEX_LABELS } from "../../model/default-limits.ts";
import { type KeyDefinition, markAll, setting, under, withFlagPrefix } from "../key-definition.ts";
import { basicRing } from "./kvstore.ts";
import { UNUSED_BY_SCHEDULING } from "./shared-reasons.ts";

const flagged = withFlagPrefix("distributor.");

const REJECTIONS_ALWAYS_LOGGED = "each kind of refused push is logged once a minute";
const DIRECT_WRITES = "distributors write directly to ingesters";

export const DISTRIBUTOR: readonly KeyDefinition[] = [
  ...under("ring", basicRing("distributor.ring.")),
  flagged("rate_store.max_request_parallelism", "int", {
    default: "200",
    ignored: UNUSED_BY_SCHEDULING,
  }),
  flagged("rate_store.stream_rate_update_interval", "duration", {
    default: "1s",
    description: "How often stream rates are fetched from ingesters, for stream sharding",
  }),
  flagged("rate_store.ingester_request_timeout", "duration", {
    default: "500ms",
    description: "Timeout for fetching stream rates from an ingester",
  }),
  flagged("rate_store.debug", "bool", {
    ignored: UNUSED_BY_SCHEDULING,
  }),
  flagged("write_failures_logging.rate", "size", {
    default: "1KB",
    ignored: REJECTIONS_ALWAYS_LOGGED,
  }),
  flagged("write_failures_logging.add_insights_label", "bool", {
    ignored: REJECTIONS_ALWAYS_LOGGED,
  }),
  flagged("push_worker_count", "int", {
    default: "256",
    ignored: DIRECT_WRITES,
    addedInLoki3: true,
  }),
  flagged("max_inflight_pushes", "int", {
    default: "10000",
    description: "Maximum number of concurrent pushes; further pushes get status 503",
    lokitsOnly: true,
  }),
  flagged("max_inflight_push_bytes", "size", {
    default: "512MB",
    description:
      "Memory limit for the compressed and decompressed bodies of concurrent pushes; further pushes get status 503",
    lokitsOnly: true,
  }),
  flagged("max_recv_msg_size", "int", {
    default: "104857600",
    description: "Largest push body in bytes, as sent. Unless set, at most 1/8 of the memory limit",
    addedInLoki3: true,
  }),
  flagged("max_decompressed_size", "int", {
    default: "268435456",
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
  ...markAll({ ignored: DIRECT_WRITES, addedInLoki3: true }, [
    flagged("kafka_writes_enabled", "bool"),
    flagged("ingester_writes_enabled", "bool", {
      default: "true",
    }),
    flagged("ingest_limits_enabled", "bool"),
    flagged("ingest_limits_dry_run_enabled", "bool"),
    flagged("dataobj_tee.enabled", "bool"),
    flagged("dataobj_tee.topic", "string"),
    flagged("dataobj_tee.max_buffered_bytes", "int", {
      default: "104857600",
    }),
    flagged("dataobj_tee.per_partition_rate_bytes", "int", {
      default: "1048576",
    }),
    flagged("dataobj_tee.debug_metrics_enabled", "bool"),
    flagged("dataobj_tee.rate_batch_window", "duration", {
      default: "0s",
    }),
  ]),
];
