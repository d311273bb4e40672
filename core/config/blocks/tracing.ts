/** Declares the settings of `tracing` (trace export) and `analytics` (Loki's usage reports). */
import { ignoreAll, type KeyDefinition, setting, under } from "../key-definition.ts";
import { tls } from "./grpc-client.ts";

const NO_USAGE_REPORTS = "lokits sends no usage reports";

export const TRACING: readonly KeyDefinition[] = [
  setting("enabled", "bool", {
    default: "true",
    flag: "tracing.enabled",
    description: "Exports traces, if an OTLP endpoint is also configured",
  }),
  setting("otlp_endpoint", "url", {
    default: "",
    flag: "tracing.otlp-endpoint",
    description:
      "OTLP/HTTP endpoint for traces, such as `http://collector:4318/v1/traces`; by default `OTEL_EXPORTER_OTLP_ENDPOINT`",
    lokitsOnly: true,
  }),
  setting("sample_ratio", "float", {
    default: "1",
    flag: "tracing.sample-ratio",
    description: "Fraction of new traces that are sampled",
    lokitsOnly: true,
  }),
];

/** lokits sends no usage reports, so these keys have no effect. */
export const ANALYTICS: readonly KeyDefinition[] = [
  setting("reporting_enabled", "bool", {
    default: "true",
    flag: "reporting.enabled",
    ignored: NO_USAGE_REPORTS,
  }),
  setting("usage_stats_url", "string", {
    default: "https://stats.grafana.org/loki-usage-report",
    flag: "reporting.usage-stats-url",
    ignored: NO_USAGE_REPORTS,
  }),
  setting("proxy_url", "string", {
    flag: "reporting.proxy-url",
    ignored: NO_USAGE_REPORTS,
    addedInLoki3: true,
  }),
  ...under(
    "tls_config",
    ignoreAll(NO_USAGE_REPORTS, tls("reporting.tls-config.", NO_USAGE_REPORTS)),
  ),
];
