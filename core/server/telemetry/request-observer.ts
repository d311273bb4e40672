/** Instruments HTTP requests with metrics, traces and a request log. */

import { maskParameters } from "../../config/mask.ts";
import { Corrupt } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Level, Logger } from "../../ports/logger.ts";
import type { Meter } from "../../ports/meter.ts";
import type { Tracer } from "../../ports/tracer.ts";

/** Observes the route, status and error of every request. */
export interface RequestObserver {
  /** Wraps a response to record the size of its body. If absent, sizes are not recorded. */
  recordResponseSize?(
    response: Response,
    labels: { readonly method: string; readonly route: string },
  ): Response;
  /**
   * Records the start of a request. Call the returned function once, when the response status is
   * known.
   */
  begin(request: Request, route: string): (status: number, failure?: Failure) => void;
}

export interface Failure {
  readonly cause: unknown;
  /** The log level; undefined for a client error. */
  readonly level: Level | undefined;
}

export interface ObserverOptions {
  readonly clock: Clock;
  readonly meter: Meter;
  readonly logger: Logger;
  /** Logs successful requests at info instead of debug. */
  readonly logAtInfo: boolean;
  readonly tracer?: Tracer | undefined;
}

/** The limit on characters of the path and query in the log. */
const MAX_LOGGED_URL_CHARS = 2048;

const METHODS: ReadonlySet<string> = new Set([
  "GET",
  "HEAD",
  "POST",
  "PUT",
  "PATCH",
  "DELETE",
  "OPTIONS",
  "CONNECT",
  "TRACE",
]);

/** Maps unknown methods to one label value, to bound cardinality. */
function methodLabel(method: string): string {
  return METHODS.has(method) ? method : "other";
}

/**
 * Creates the observer. A failure at error level also counts as a panic, unless corrupt data caused
 * it.
 */
export function createRequestObserver(options: ObserverOptions): RequestObserver {
  const { clock, meter, logger, logAtInfo, tracer } = options;
  /** The number of running requests, by method and then by route. */
  const inflight = new Map<string, Map<string, number>>();

  function addInflight(method: string, route: string, change: number): void {
    const byRoute = inflight.getOrInsertComputed(method, () => new Map());
    const value = (byRoute.get(route) ?? 0) + change;
    byRoute.set(route, value);
    meter.gauge("loki_inflight_requests", value, { method, route });
  }

  return {
    recordResponseSize(response, { method, route }) {
      const labels = { method: methodLabel(method), route };
      return measureResponseSize(response, (bytes) =>
        meter.observe("loki_response_message_bytes", bytes, labels),
      );
    },

    begin(request, route) {
      const method = methodLabel(request.method);
      const span = tracer?.start(`${method} ${route}`, {
        parent: request.headers.get("traceparent") ?? undefined,
        attributes: { "http.request.method": method, "http.route": route },
      });
      const startMs = clock.ticksMs();
      addInflight(method, route, 1);
      const size = Number(request.headers.get("content-length") ?? "0");
      if (size > 0) meter.observe("loki_request_message_bytes", size, { method, route });
      return (status, failure) => {
        addInflight(method, route, -1);
        const tookMs = clock.ticksMs() - startMs;
        span?.set("http.response.status_code", status);
        span?.end(status >= 500);
        const ws = String(request.headers.get("upgrade")?.toLowerCase() === "websocket");
        const labels = { method, route, status_code: String(status), ws };
        meter.observe("loki_request_duration_seconds", tookMs / 1000, labels);
        const { cause, level = "debug" } = failure ?? {};
        if (level === "error" && !(cause instanceof Corrupt)) meter.count("loki_panic_total", 1);
        const logLevel = level === "debug" && logAtInfo ? "info" : level;
        if (logLevel === "debug" && (logger.level ?? "debug") !== "debug") return;
        const fields = {
          method,
          path: pathAndQuery(request),
          status,
          duration: `${tookMs.toFixed(1)}ms`,
          ...(span?.traceId === undefined ? {} : { traceID: span.traceId }),
          ...(cause === undefined ? {} : { err: cause }),
          ...(level === "error" && cause instanceof Error ? { at: formatStackTop(cause) } : {}),
        };
        logger.log(logLevel, "request", fields);
      };
    },
  };
}

/** Returns the first frames of an error's stack, without its message. */
function formatStackTop({ stack = "" }: Error): string {
  // A frame starts with `at` in V8, and has the form `name@file` in other engines.
  const calls = stack.split("\n").filter((line) => /^\s*at |@/.test(line));
  return calls
    .slice(0, 4)
    .map((line) => line.trim())
    .join(" < ");
}

function pathAndQuery(request: Request): string {
  // Removes the scheme, the host and the fragment.
  const path = request.url.replace(/^https?:\/\/[^/?#]*|#.*/g, "");
  return maskParameters(path).slice(0, MAX_LOGGED_URL_CHARS);
}

/**
 * Reports the size of a response body: at once if it is known, otherwise after it has been
 * streamed.
 */
export function measureResponseSize(response: Response, onSize: (bytes: number) => void): Response {
  // A push gets this status. Reading the headers would make the runtime create them.
  if (response.status === 204) {
    onSize(0);
    return response;
  }
  const { headers, body } = response;
  const contentLength = headers.get("content-length");
  if (contentLength !== null) {
    onSize(Number(contentLength));
    return response;
  }
  if (body === null) {
    onSize(0);
    return response;
  }
  let size = 0;
  const counter = new TransformStream<Uint8Array, Uint8Array>({
    transform(bytes, controller) {
      size += bytes.length;
      controller.enqueue(bytes);
    },
    flush: () => onSize(size),
  });
  const { status, statusText } = response;
  return new Response(body.pipeThrough(counter), { status, statusText, headers });
}
