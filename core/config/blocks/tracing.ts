/** `tracing` and `analytics`: trace export and usage reporting. */
import { type KeyDefinition, under } from "../key-definition.ts";
import { tls } from "./grpc-client.ts";

export const TRACING: readonly KeyDefinition[] = [
  ["enabled", "bool", "true", "tracing.enabled"],
  [
    "otlp_endpoint",
    "url",
    "",
    "tracing.otlp-endpoint",
    {
      ours: "OTLP/HTTP endpoint for traces, such as `http://collector:4318/v1/traces`; by default `OTEL_EXPORTER_OTLP_ENDPOINT`",
    },
  ],
  [
    "sample_ratio",
    "float",
    "1",
    "tracing.sample-ratio",
    { ours: "fraction of new traces that are sampled" },
  ],
];

/** lokits sends no usage reports, so these keys have no effect. */
export const ANALYTICS: readonly KeyDefinition[] = [
  ["reporting_enabled", "bool", "true", "reporting.enabled"],
  [
    "usage_stats_url",
    "string",
    "https://stats.grafana.org/loki-usage-report",
    "reporting.usage-stats-url",
  ],
  ["proxy_url", "string", "", "reporting.proxy-url", { added: true }],
  ...under("tls_config", tls("reporting.tls-config.")),
];
