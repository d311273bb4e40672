/**
 * Defines the keys of promtail's configuration file. Each row is [YAML path, type, default,
 * command-line flag]. The type "free" accepts any YAML.
 */

import { type KeyDefinition, under } from "../../config/key-definition.ts";
import { HTTP_CLIENT, serverKeys } from "./http-keys.ts";
import { SCRAPE } from "./scrape-keys.ts";

export const CLIENT: readonly KeyDefinition[] = [
  ["name", "string", undefined, ""],
  ["url", "string", undefined, "client.url"],
  ["batchwait", "duration", "1s", "client.batch-wait"],
  ["batchsize", "int", "1048576", "client.batch-size-bytes"],
  ["headers", "free", undefined, ""],
  ["http_headers", "free", undefined, ""],
  ...HTTP_CLIENT,
  ["backoff_config.min_period", "duration", "500ms", "client.min-backoff"],
  ["backoff_config.max_period", "duration", "5m", "client.max-backoff"],
  ["backoff_config.max_retries", "int", undefined, "client.max-retries"],
  ["external_labels", "free", undefined, "client.external-labels"],
  ["timeout", "duration", "10s", "client.timeout"],
  ["tenant_id", "string", "", "client.tenant-id"],
  ["drop_rate_limited_batches", "bool", "false", "client.drop-rate-limited-batches"],
  ["stream_lag_labels", "free", undefined, ""],
];

const FILE_WATCH: readonly KeyDefinition[] = [
  ["min_poll_frequency", "duration", "250ms", "file-watch.min_poll_frequency"],
  ["max_poll_frequency", "duration", "250ms", "file-watch.max_poll_frequency"],
];

export const PROMTAIL: readonly KeyDefinition[] = [
  ...under("global.file_watch_config", FILE_WATCH),
  ...under("server", serverKeys("80")),
  ["clients", { list: CLIENT }, undefined, ""],
  ...under("client", CLIENT),
  ["positions.filename", "string", "/var/log/positions.yaml", "positions.file"],
  ["positions.sync_period", "duration", "10s", "positions.sync-period"],
  ["positions.ignore_invalid_yaml", "bool", "false", "positions.ignore-invalid-yaml"],
  ["scrape_configs", { list: SCRAPE }, undefined, ""],
  ["target_config.sync_period", "duration", "10s", "target.sync-period"],
  ["target_config.stdin", "bool", "false", "stdin"],
  ["limits_config.readline_rate_enabled", "bool", "false", "limit.readline-rate-enabled"],
  ["limits_config.readline_rate", "float", "10000", "limit.readline-rate"],
  ["limits_config.readline_burst", "int", "10000", "limit.readline-burst"],
  ["limits_config.readline_rate_drop", "bool", "true", "limit.readline-rate-drop"],
  ["limits_config.max_streams", "int", "0", "max-streams"],
  ["limits_config.max_line_size", "size", "0", "max-line-size"],
  ["limits_config.max_line_size_truncate", "bool", "false", "max-line-size-truncate"],
  ["options.stream_lag_labels", "free", undefined, ""],
  ["tracing.enabled", "bool", "true", ""],
  ["wal.enabled", "bool", "false", ""],
  ["wal.dir", "string", "", ""],
  ["wal.max_size", "size", "1GB", "", { description: "Disk queue limit", lokitsOnly: true }],
  ["wal.cleanSegmentsOlderThan", "duration", "1h", ""],
  ["wal.watchConfig.minReadFrequency", "duration", "250ms", ""],
  ["wal.watchConfig.maxReadFrequency", "duration", "1s", ""],
];
