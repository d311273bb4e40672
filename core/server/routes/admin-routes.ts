/** What operators and their tools ask of every process. */

import { urlOf } from "../http/address.ts";
import { textResponse } from "../http/errors.ts";
import { readForm } from "../http/form.ts";
import { gzipped } from "../http/gzip.ts";
import { JSON_TYPE, jsonResponse, sizedResponse } from "../http/responses.ts";
import { type Call, type Route, type RouteDoc, route } from "../http/route.ts";
import { jsonAnswer, MEMBERS, OPERATING, PAGE, parameter, textAnswer } from "../http/route-docs.ts";
import type { Admin, HttpSettings, Services } from "../http/services.ts";
import { metricsContentType, negotiateFormat } from "../telemetry/exposition.ts";
import { parseLogLevel } from "../telemetry/logger.ts";

const CONFIG_MODE = parameter("mode", "All, what differs from the defaults, or these.", {
  otherwise: "all",
  among: ["all", "diff", "defaults"],
});
const LOG_LEVEL = parameter("log_level", "The new level.", {
  among: ["debug", "info", "warn", "error"],
});

const LOG_LEVEL_DOC: RouteDoc = {
  ...PAGE,
  summary: "The level of the log: read (GET), change (POST).",
  parameters: [LOG_LEVEL],
  answers: {
    200: jsonAnswer("The level.", '{"message":"Current log level is info"}'),
    400: jsonAnswer(
      "There is no such level.",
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

  function config({ request }: Call): Response {
    const mode = urlOf(request).searchParams.get("mode");
    return textResponse(200, admin.config(mode === "diff" || mode === "defaults" ? mode : "all"));
  }

  /** In OpenMetrics for who likes that best. */
  function metricsPage({ request }: Call): Response {
    const format = negotiateFormat(request.headers.get("accept") ?? "");
    const headers = { "Content-Type": metricsContentType(format), Vary: "Accept" };
    return sizedResponse(metrics.print(format), { headers });
  }

  async function setLogLevel({ request }: Call): Promise<Response> {
    const form = await readForm(request, { clock, settings });
    return logLevelResponse(admin, form.get("log_level"));
  }

  return [
    route(["GET"], "/ready", ready, {
      ...PAGE,
      summary: "Readiness check.",
      answers: { 200: textAnswer("Yes.", "ready"), 503: textAnswer("No, and why.") },
    }),
    gzipped(
      route(["GET"], "/metrics", metricsPage, {
        anyMethod: true,
        ...PAGE,
        summary: "Metrics for Prometheus.",
        answers: {
          200: textAnswer("Text format 0.0.4; OpenMetrics 1.0.0 if the client prefers it."),
        },
      }),
      ["text/plain", "application/openmetrics-text"],
    ),
    route(["GET"], "/config", config, {
      ...OPERATING,
      summary: "The configuration, secrets masked.",
      parameters: [CONFIG_MODE],
      answers: { 200: textAnswer("YAML.") },
    }),
    route(["GET"], "/services", services, {
      ...PAGE,
      summary: "The state of each component.",
      answers: { 200: textAnswer("A line each.", "querier => Running") },
    }),
    route(
      ["GET"],
      "/analytics",
      () => textResponse(200, "This instance doesn't report usage statistics.\n"),
      {
        ...PAGE,
        summary: "Usage statistics, of which none are reported.",
        answers: { 200: textAnswer("That there are none.") },
      },
    ),
    route(
      ["GET"],
      "/partition-ring",
      () => textResponse(200, "This instance doesn't use a partition ring.\n"),
      {
        ...MEMBERS,
        summary: "Partitions of Kafka, which is not used.",
        answers: { 200: textAnswer("That there are none.") },
      },
    ),
    route(
      ["GET"],
      "/loki/api/v1/status/buildinfo",
      () => jsonResponse(JSON.stringify(admin.build), JSON_TYPE.metric),
      {
        ...PAGE,
        summary: "Version and build.",
        answers: { 200: jsonAnswer("The build.", '{"version":"2.9.1"}') },
      },
    ),
    {
      ...LOG_LEVEL_DOC,
      path: "/log_level",
      methods: {
        GET: () => message(`Current log level is ${admin.logLevel()}`),
        POST: setLogLevel,
      },
      newline: true,
    },
  ];
}

function logLevelResponse(admin: Admin, name: string): Response {
  const level = parseLogLevel(name);
  if (level === undefined) {
    const text = `unrecognized log level ${JSON.stringify(name)}`;
    return jsonResponse(
      `${JSON.stringify({ status: "failed", message: text })}\n`,
      JSON_TYPE.metric,
      400,
    );
  }
  admin.setLogLevel(level);
  const answer = { status: "success", message: `Log level set to ${level}` };
  return jsonResponse(`${JSON.stringify(answer)}\n`, JSON_TYPE.metric);
}

function message(text: string): Response {
  return jsonResponse(`${JSON.stringify({ message: text })}\n`, JSON_TYPE.metric);
}
