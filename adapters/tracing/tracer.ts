/**
 * Exports traces over OTLP/HTTP with the OpenTelemetry SDK, which batches, samples and reads the
 * OTEL_* variables. The SDK is imported only here, and only when tracing is enabled.
 */
import { type Context, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import { OTLPTraceExporter } from "@opentelemetry/exporter-trace-otlp-http";
import { resourceFromAttributes } from "@opentelemetry/resources";
import {
  BatchSpanProcessor,
  ParentBasedSampler,
  TraceIdRatioBasedSampler,
  TracerProvider,
} from "@opentelemetry/sdk-trace";
import type { Tracer } from "../../core/ports/tracer.ts";

export interface OtelOptions {
  /** For example `http://collector:4318/v1/traces`. Defaults to OTEL_EXPORTER_OTLP_*. */
  readonly url?: string | undefined;
  readonly serviceName: string;
  readonly version: string;
  /** The sampling ratio of root spans; other spans follow their parent's decision. */
  readonly ratio: number;
}

export interface OtelTracer extends Tracer {
  /** Flushes pending spans within a time limit. Never rejects. */
  close(): Promise<void>;
}

export function otelTracer({ url, serviceName, version, ratio }: OtelOptions): OtelTracer {
  const provider = new TracerProvider({
    resource: resourceFromAttributes({ "service.name": serviceName, "service.version": version }),
    sampler: new ParentBasedSampler({ root: new TraceIdRatioBasedSampler(ratio) }),
    spanProcessors: [
      new BatchSpanProcessor({
        exporter: new OTLPTraceExporter({
          ...(url !== undefined && { url }),
          httpAgentOptions: { keepAlive: true, proxyEnv: process.env },
        }),
      }),
    ],
  });
  const tracer = provider.getTracer("lokits", version);
  return {
    start(name, { parent, attributes = {} } = {}) {
      const options = { kind: SpanKind.SERVER, attributes };
      const span = tracer.startSpan(name, options, parseTraceparent(parent));
      return {
        traceId: span.isRecording() ? span.spanContext().traceId : undefined,
        set: (key, value) => void span.setAttribute(key, value),
        end: (failed = false) => {
          if (failed) span.setStatus({ code: SpanStatusCode.ERROR });
          span.end();
        },
      };
    },
    close: async () => {
      const { promise: timeout, resolve } = Promise.withResolvers<void>();
      const timer = setTimeout(resolve, MAX_CLOSE_MS);
      await Promise.race([provider.shutdown().catch(() => {}), timeout]);
      clearTimeout(timer);
    },
  };
}

/** How long shutdown waits for the collector. */
const MAX_CLOSE_MS = 3_000;

/**
 * The W3C traceparent header: version (any but ff), trace, parent and flags. A malformed one is
 * ignored. The SDK itself ignores a parent if either of its IDs is zero.
 */
const TRACEPARENT = /^(?!ff)[\da-f]{2}-([\da-f]{32})-([\da-f]{16})-([\da-f]{2})(-|$)/;

function parseTraceparent(parent: string | undefined): Context {
  const [, traceId, spanId, flags] = TRACEPARENT.exec(parent ?? "") ?? [];
  if (traceId === undefined || spanId === undefined) return ROOT_CONTEXT;
  const traceFlags = Number.parseInt(flags!, 16);
  return trace.setSpanContext(ROOT_CONTEXT, { traceId, spanId, traceFlags, isRemote: true });
}
