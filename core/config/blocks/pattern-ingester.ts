/**
 * Declares the settings of `pattern_ingester`, the Loki 3 feature that groups similar log lines
 * into patterns as they are ingested.
 */
import { ignored, type KeyDefinition, withFlagPrefix } from "../key-definition.ts";

const flagged = withFlagPrefix("pattern-ingester.");

const IN_MEMORY_ONLY =
  "patterns are kept in memory only, and their ring takes the settings of ingester.lifecycler";

export const PATTERN_INGESTER: readonly KeyDefinition[] = [
  flagged("enabled", "bool", {
    description: "Detects line patterns during ingestion, for Logs Drilldown and the patterns API",
    addedInLoki3: true,
  }),
  flagged("max_clusters", "int", {
    default: "300",
    description: "Patterns kept per stream",
    addedInLoki3: true,
  }),
  flagged("max_allowed_line_length", "int", {
    default: "3000",
    description: "Maximum size of a line that is used for pattern detection, in bytes",
    addedInLoki3: true,
  }),
  flagged("retain_for", "duration", {
    default: "3h",
    description: "How long pattern counts stay in memory",
    addedInLoki3: true,
  }),
  flagged("max_memory", "size", {
    default: "128MB",
    description:
      "Memory for the patterns of all tenants; the least recently seen are evicted. The default is at most a quarter of the memory budget",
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
  ].map((name) => ignored(name, IN_MEMORY_ONLY, { addedInLoki3: true })),
];
