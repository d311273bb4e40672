/**
 * `POST /otlp/v1/logs`: logs of OpenTelemetry over HTTP. Errors are `google.rpc.Status` in
 * protobuf; what is our fault is 503, which exporters try again. Where some records were refused, the answer is
 * the protocol's `partial_success`: senders count those and keep quiet about the others.
 */

import type { Distributor, PartialSuccess } from "../../ingest/distributor/distributor.ts";
import { ProtoWriter } from "../../lib/bytes/proto.ts";
import type { Journal } from "../../ports/logger.ts";
import { answerOf } from "../http/errors.ts";
import { leavesBody } from "../http/form.ts";
import { type PushDoor, withPush } from "../http/read-push.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import { type Call, type Route, route } from "../http/route.ts";
import { WRITING } from "../http/route-docs.ts";
import { TENANT_HEADER, tenantOf } from "../http/tenant.ts";

export function otlpRoutes(
  distributor: Distributor,
  { door, journal }: { door: PushDoor; journal: Journal },
): Route[] {
  async function push({ request }: Call): Promise<Response> {
    try {
      const tenant = tenantOf(request.headers.get(TENANT_HEADER), door.settings);
      const partial = await withPush(request, door, (body) => distributor.pushOtlp(tenant, body));
      return partial === undefined
        ? new Response(null, { status: 204 })
        : partialResponse(partial, request.headers.get("content-type") ?? "");
    } catch (error) {
      const { status, text, level } = answerOf(error);
      // Who names no tenant is refused as on every route.
      if (status === 401) throw error;
      if (level !== undefined) journal.log(level, "push over OTLP failed", { err: error });
      const response = statusResponse(status === 500 ? 503 : status, text);
      if (leavesBody(error)) response.headers.set("Connection", "close");
      return response;
    }
  }

  return [
    route(["POST"], "/otlp/v1/logs", push, {
      ...WRITING,
      summary: "Stores logs of OpenTelemetry.",
      body: {
        types: ["application/x-protobuf", "application/json"],
        text: "ExportLogsServiceRequest, as it is or compressed.",
      },
      answers: {
        200: {
          text: "Some records were refused, the others are stored: `partial_success` says how many and why.",
          type: "application/x-protobuf",
        },
        204: { text: "Stored." },
      },
    }),
  ];
}

/** `ExportLogsServiceResponse{1: {1: rejected_log_records, 2: error_message}}`, in the form of the request. */
function partialResponse({ rejectedRecords, message }: PartialSuccess, type: string): Response {
  if (/^\s*application\/json/i.test(type)) {
    const partialSuccess = { rejectedLogRecords: String(rejectedRecords), errorMessage: message };
    return jsonResponse(JSON.stringify({ partialSuccess }), JSON_TYPE.metric);
  }
  const partial = new ProtoWriter().uint(1, rejectedRecords).string(2, message).take();
  const headers = { "Content-Type": "application/x-protobuf" };
  return new Response(new ProtoWriter().bytes(1, partial).take(), { headers });
}

/** `google.rpc.Status{2: message}` */
function statusResponse(status: number, text: string): Response {
  return new Response(new ProtoWriter().string(2, text).take(), {
    status,
    headers: { "Content-Type": "application/octet-stream", "X-Content-Type-Options": "nosniff" },
  });
}
