/**
 * `POST /otlp/v1/logs` ingests OpenTelemetry logs. Errors are `google.rpc.Status` in protobuf, and
 * server errors use 503 so that exporters retry. If only some records are rejected, the response is
 * a `partial_success`, so senders count only those as lost.
 */

import type { Distributor, PartialSuccess } from "../../ingest/distributor/distributor.ts";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import type { Logger } from "../../ports/logger.ts";
import { toHttpError } from "../http/errors.ts";
import { mustCloseConnection } from "../http/form.ts";
import { withErrorText } from "../http/push-errors.ts";
import { type PushBodyDeps, withPushBody } from "../http/read-push.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Route, type RouteCall, route } from "../http/route.ts";
import { WRITE_GROUP } from "../http/route-docs.ts";
import { resolveTenant, TENANT_HEADER } from "../http/tenant.ts";

// Protobuf field numbers.
const PARTIAL_SUCCESS_FIELD = 1;
const REJECTED_RECORDS_FIELD = 1;
const ERROR_MESSAGE_FIELD = 2;
const STATUS_MESSAGE_FIELD = 2;

export function otlpRoutes(
  distributor: Distributor,
  { pushDeps, logger }: { pushDeps: PushBodyDeps; logger: Logger },
): Route[] {
  async function push({ request }: RouteCall): Promise<Response> {
    try {
      const tenant = resolveTenant(request.headers.get(TENANT_HEADER), pushDeps.settings);
      const partial = await withPushBody(request, { ...pushDeps, tenant }, (body) =>
        distributor.pushOtlp(tenant, body),
      );
      return partial === undefined
        ? new Response(null, { status: 204 })
        : withErrorText(
            partialSuccessResponse(partial, request.headers.get("content-type") ?? ""),
            partial.message,
          );
    } catch (error) {
      const { status, text, level } = toHttpError(error);
      // A missing tenant gets the same plain 401 as on other routes.
      if (status === 401) throw error;
      if (level !== undefined) logger.log(level, "push over OTLP failed", { err: error });
      const response = statusResponse(status === 500 ? 503 : status, text);
      if (mustCloseConnection(request, error)) response.headers.set("Connection", "close");
      return withErrorText(response, text);
    }
  }

  return [
    route(["POST"], "/otlp/v1/logs", push, {
      ...WRITE_GROUP,
      summary: "Ingests OpenTelemetry logs.",
      body: {
        types: ["application/x-protobuf", "application/json"],
        text: "ExportLogsServiceRequest, optionally compressed.",
      },
      responses: {
        200: {
          text: "Some records were rejected; the others are stored: `partial_success` says how many and why.",
          type: "application/x-protobuf",
        },
        204: { text: "Stored." },
      },
    }),
  ];
}

/** Builds an `ExportLogsServiceResponse`, as JSON or protobuf to match the request. */
function partialSuccessResponse(
  { rejectedRecords, message }: PartialSuccess,
  type: string,
): Response {
  if (/^\s*application\/json/i.test(type)) {
    const partialSuccess = { rejectedLogRecords: String(rejectedRecords), errorMessage: message };
    return jsonResponse(JSON.stringify({ partialSuccess }), JSON_TYPE.noCharset);
  }
  const partial = new ProtoWriter()
    .uint(REJECTED_RECORDS_FIELD, rejectedRecords)
    .string(ERROR_MESSAGE_FIELD, message)
    .take();
  const headers = { "Content-Type": "application/x-protobuf" };
  return new Response(new ProtoWriter().bytes(PARTIAL_SUCCESS_FIELD, partial).take(), { headers });
}

/** Builds an error response whose body is the protobuf `google.rpc.Status`. */
function statusResponse(status: number, text: string): Response {
  return new Response(new ProtoWriter().string(STATUS_MESSAGE_FIELD, text).take(), {
    status,
    headers: { "Content-Type": "application/octet-stream", "X-Content-Type-Options": "nosniff" },
  });
}
