/** Declares the settings of `tracing` (trace export) and `analytics` (Loki's usage reports). */
import {
  ignoreAll,
  type KeyDefinition,
  setting,
  under,
  withFlagPrefix,
} from "../key-definition.ts";
import { tls } from "./grpc-client.ts";

const flagged = withFlagPrefix("tracing.");

const NO_USAGE_REPORTS = "lokits sends no usage reports";

export const TRACING: readonly KeyDefinition[] = [
  flagged("enabled", "bool", {
    default: "true",
    description: "Exports traces, if an OTLP endpoint is also configured",
  }),
  flagged("otlp_endpoint", "url", {
    default: "",
    description:
      "OTLP/HTTP endpoint for traces, such as `http://collector:4318/v1/traces`; by default `OTEL_EXPORTER_OTLP_ENDPOINT`",
    lokitsOnly: true,
  }),
  flagged("sample_ratio", "float", {
    default: "1",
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
