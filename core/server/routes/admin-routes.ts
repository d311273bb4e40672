/** Operational routes of every process: readiness, metrics, configuration, build and log level. */

import { setAuditDetails } from "../http/audit-log.ts";
import { maySeeMetrics } from "../http/auth-middleware.ts";
import { textResponse } from "../http/errors.ts";
import { readForm } from "../http/form.ts";
import { withGzip } from "../http/gzip.ts";
import { parseRequestUrl } from "../http/request-url.ts";
import { JSON_TYPE, jsonResponse, sizedResponse } from "../http/responses.ts";
import { type Route, type RouteCall, type RouteDoc, route } from "../http/route.ts";
import {
  jsonResponseDoc,
  MEMBERSHIP_GROUP,
  OPERATOR_GROUP,
  parameter,
  STATUS_GROUP,
  textResponseDoc,
} from "../http/route-docs.ts";
import type { Admin, HttpSettings, Services } from "../http/services.ts";
import { metricsContentType, negotiateFormat } from "../telemetry/exposition.ts";
import { parseLogLevel } from "../telemetry/logger.ts";

const CONFIG_MODE = parameter("mode", "Shows all values, only the changed ones, or the defaults.", {
  defaultValue: "all",
  allowedValues: ["all", "diff", "defaults"],
});
const LOG_LEVEL = parameter("log_level", "The new level.", {
  allowedValues: ["debug", "info", "warn", "error"],
});

const LOG_LEVEL_DOC: RouteDoc = {
  ...STATUS_GROUP,
  summary: "Reads (GET) or changes (POST) the log level.",
  parameters: [LOG_LEVEL],
  responses: {
    200: jsonResponseDoc("The level.", '{"message":"Current log level is info"}'),
    400: jsonResponseDoc(
      "Unknown log level.",
      '{"status":"failed","message":"unrecognized log level"}',
    ),
  },
};

export function adminRoutes({ admin, metrics, clock }: Services, settings: HttpSettings): Route[] {
  function ready(): Response {
    const { ok, text } = admin.ready();
    return textResponse(ok ? 200 : 503, `${text}\n`);
  }

  function services(): Response {
    const lines = admin.services().map(({ name, state }) => `${name} => ${state}\n`);
    return textResponse(200, lines.join(""));
  }

  async function config({ request }: RouteCall): Promise<Response> {
    const mode = parseRequestUrl(request).searchParams.get("mode");
    return textResponse(
      200,
      await admin.config(mode === "diff" || mode === "defaults" ? mode : "all"),
    );
  }

  /** Responds in OpenMetrics format if the client prefers it. */
  function metricsPage({ request }: RouteCall): Response {
    const format = negotiateFormat(request.headers.get("accept") ?? "");
    const headers = { "Content-Type": metricsContentType(format), Vary: "Accept" };
    const text = metrics.print(format, (tenant) => maySeeMetrics(request, tenant));
    return sizedResponse(text, { headers });
  }

  async function setLogLevel({ request }: RouteCall): Promise<Response> {
    const form = await readForm(request, { clock, settings });
    setAuditDetails(request, { form });
    return applyLogLevel(admin, form.get("log_level"));
  }

  return [
    route(["GET"], "/ready", ready, {
      ...STATUS_GROUP,
      summary: "Readiness check.",
      responses: {
        200: textResponseDoc("The server is ready.", "ready"),
        503: textResponseDoc("The server is not ready; the body gives the reason."),
      },
    }),
    withGzip(
      route(["GET"], "/metrics", metricsPage, {
        anyMethod: true,
        ...STATUS_GROUP,
        summary: "Metrics for Prometheus.",
        responses: {
          200: textResponseDoc("Text format 0.0.4; OpenMetrics 1.0.0 if the client prefers it."),
        },
      }),
      ["text/plain", "application/openmetrics-text"],
    ),
    route(["GET"], "/config", config, {
      ...OPERATOR_GROUP,
      summary: "The configuration, secrets masked.",
      parameters: [CONFIG_MODE],
      responses: { 200: textResponseDoc("YAML.") },
    }),
    route(["GET"], "/services", services, {
      ...STATUS_GROUP,
      summary: "The state of each component.",
      responses: { 200: textResponseDoc("One line per component.", "querier => Running") },
    }),
    unusedFeatureRoute("/analytics", "This instance doesn't report usage statistics.", {
      ...STATUS_GROUP,
      summary: "Usage reporting status; lokits sends no reports.",
    }),
    unusedFeatureRoute("/partition-ring", "This instance doesn't use a partition ring.", {
      ...MEMBERSHIP_GROUP,
      summary: "Kafka partition ring status; lokits does not use Kafka.",
    }),
    route(
      ["GET"],
      "/loki/api/v1/status/buildinfo",
      () => jsonResponse(JSON.stringify(admin.build), JSON_TYPE.noCharset),
      {
        ...STATUS_GROUP,
        summary: "Version and build.",
        responses: { 200: jsonResponseDoc("Build information.", '{"version":"2.9.1"}') },
      },
    ),
    {
      ...LOG_LEVEL_DOC,
      path: "/log_level",
      methods: {
        GET: () => messageResponse({ message: `Current log level is ${admin.logLevel()}` }),
        POST: setLogLevel,
      },
    },
  ];
}

function unusedFeatureRoute(path: string, notice: string, doc: Omit<RouteDoc, "responses">): Route {
  const responses = { 200: textResponseDoc("A notice that the feature is not used.") };
  return route(["GET"], path, () => textResponse(200, `${notice}\n`), { ...doc, responses });
}

function applyLogLevel(admin: Admin, name: string): Response {
  const level = parseLogLevel(name);
  if (level === undefined) {
    const text = `unrecognized log level ${JSON.stringify(name)}`;
    return messageResponse({ status: "failed", message: text }, 400);
  }
  admin.setLogLevel(level);
  return messageResponse({ status: "success", message: `Log level set to ${level}` });
}

function messageResponse(body: { status?: string; message: string }, status = 200): Response {
  return jsonResponse(`${JSON.stringify(body)}\n`, JSON_TYPE.noCharset, status);
}
