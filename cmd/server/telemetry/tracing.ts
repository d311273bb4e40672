/**
 * Creates the OpenTelemetry tracer. Its endpoint comes from `tracing.otlp_endpoint` or from the
 * standard OTEL_* environment variables.
 */

import type { OtelTracer } from "../../../adapters/tracing/tracer.ts";
import type { Config } from "../../../core/config/config.ts";
import { loadSystemCaCertificates } from "../../platform/ca-certificates.ts";
import { VERSION } from "../../platform/version.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** Returns undefined, without loading the SDK, if tracing is off or has no endpoint. */
export async function openTracer(
  config: Config,
  env: Environment = process.env,
): Promise<OtelTracer | undefined> {
  const url = config.text("tracing.otlp_endpoint");
  const envUrl = env["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"] ?? env["OTEL_EXPORTER_OTLP_ENDPOINT"];
  if (!config.bool("tracing.enabled") || (url === "" && (envUrl ?? "") === "")) return undefined;
  const { otelTracer } = await import("../../../adapters/tracing/tracer.ts");
  await loadSystemCaCertificates(url || envUrl);
  return otelTracer({
    url: url === "" ? undefined : url,
    serviceName: env["OTEL_SERVICE_NAME"] ?? `lokits-${config.text("target")}`,
    version: VERSION,
    ratio: config.number("tracing.sample_ratio"),
  });
}
