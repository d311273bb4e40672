/** `pattern_ingester` of Loki 3.x: pattern detection during ingestion. */
import { ignored, type KeyDefinition, setting } from "../key-definition.ts";

const WHY =
  "patterns are kept in memory only, and their ring takes the settings of ingester.lifecycler";

export const PATTERN_INGESTER: readonly KeyDefinition[] = [
  setting("enabled", "bool", "false", "pattern-ingester.enabled", {
    description: "Detects line patterns during ingestion, for Logs Drilldown and the patterns API",
    added: true,
  }),
  setting("max_clusters", "int", "300", "pattern-ingester.max-clusters", {
    description: "Patterns kept per stream",
    added: true,
  }),
  setting("max_allowed_line_length", "int", "3000", "pattern-ingester.max-allowed-line-length", {
    description: "Lines with more bytes are left out of pattern detection",
    added: true,
  }),
  setting("retain_for", "duration", "3h", "pattern-ingester.retain-for", {
    description: "How long pattern counts stay in memory",
    added: true,
  }),
  setting("max_memory", "size", "128MB", "pattern-ingester.max-memory", {
    description: "Memory for the patterns of all tenants; the least recently seen are evicted",
    lokitsOnly: true,
  }),
  ...[
    "lifecycler",
    "client_config",
    "concurrent_flushes",
    "flush_check_period",
    "max_eviction_ratio",
    "metric_aggregation",
    "pattern_persistence",
    "tee_config",
    "connection_timeout",
    "max_chunk_age",
    "chunk_sample_interval",
    "volume_threshold",
    "pattern_sample_interval",
  ].map((name) => ignored(name, WHY, { added: true })),
];
