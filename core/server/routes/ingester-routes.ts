/** Routes that flush and shut down the ingester. */
import { BadRequest } from "../../model/errors.ts";
import { textResponse } from "../http/errors.ts";
import { type BodyReadDeps, readForm } from "../http/form.ts";
import { JSON_TYPE, jsonResponse } from "../http/responses.ts";
import {
  type ParameterDoc,
  type Route,
  type RouteCall,
  type RouteDoc,
  route,
} from "../http/route.ts";
import { jsonResponseDoc, OPERATOR_GROUP, parameter, textResponseDoc } from "../http/route-docs.ts";
import type { IngesterAdmin, ShutdownMarker } from "../http/services.ts";

const SHUTDOWN_PARAMETERS: readonly ParameterDoc[] = [
  parameter("flush", "Write everything to the store first.", {
    type: "boolean",
    defaultValue: "true",
  }),
  parameter("delete_ring_tokens", "Release the ring tokens.", {
    type: "boolean",
    defaultValue: "false",
  }),
  parameter("terminate", "End the process.", { type: "boolean", defaultValue: "true" }),
];

const MARKER_DOC: RouteDoc = {
  ...OPERATOR_GROUP,
  summary: "A marker that makes the next stop flush: read (GET), set (POST), clear (DELETE).",
  responses: {
    200: textResponseDoc("`set` or `unset`."),
    204: { text: "The marker was set or cleared." },
    500: { text: "No marker path is configured." },
  },
};

export function ingesterRoutes(ingester: IngesterAdmin, bodyDeps: BodyReadDeps): Route[] {
  async function flush(): Promise<Response> {
    const flushed = await ingester.flush();
    if (flushed === "done") return noContent();
    const { stored, due } = flushed;
    return textResponse(202, `flushing: ${stored} of ${due} streams are stored\n`);
  }

  async function shutdown({ request }: RouteCall): Promise<Response> {
    const form = await readForm(request, bodyDeps);
    const flag = (name: string, defaultValue: boolean) => {
      const text = form.get(name);
      return text === "" ? defaultValue : text === "true";
    };
    return stopIngester({
      flush: flag("flush", true),
      deleteRingTokens: flag("delete_ring_tokens", false),
      terminate: flag("terminate", true),
    });
  }

  async function stopIngester(
    options: Parameters<IngesterAdmin["shutdown"]>[0],
  ): Promise<Response> {
    if (await ingester.shutdown(options)) return noContent();
    throw new BadRequest("Ingester is stopping or already stopped.", { status: 503 });
  }

  async function confirmStore(): Promise<Response> {
    await ingester.confirmStore?.();
    return noContent();
  }

  async function acceptLoss(): Promise<Response> {
    const loss = await ingester.acceptLoss?.();
    const accepted = (loss === undefined ? [] : [loss]).map(({ fromMs, throughMs, tenants }) => ({
      from: new Date(fromMs).toISOString(),
      through: new Date(throughMs).toISOString(),
      tenants,
    }));
    return jsonResponse(JSON.stringify({ accepted }), JSON_TYPE.noCharset);
  }

  const flushShutdown = () =>
    stopIngester({ flush: true, deleteRingTokens: false, terminate: false });
  return [
    route(["GET", "POST"], "/flush", flush, {
      hasSideEffects: true,
      ...OPERATOR_GROUP,
      summary: "Flushes all in-memory chunks and waits for completion.",
      responses: {
        204: { text: "The flush is complete." },
        202: textResponseDoc("Still running after ten seconds; the body shows progress."),
      },
    }),
    route(["GET", "POST"], "/ingester/shutdown", shutdown, {
      hasSideEffects: true,
      ...OPERATOR_GROUP,
      summary: "Stops the ingester.",
      parameters: SHUTDOWN_PARAMETERS,
      responses: { 204: { text: "Stopped." }, 503: textResponseDoc("It is stopping already.") },
    }),
    route(["POST"], "/ingester/flush_shutdown", flushShutdown, {
      ...OPERATOR_GROUP,
      summary: "Flushes and stops the ingester; the process keeps running.",
      responses: { 204: { text: "Stopped." }, 503: textResponseDoc("It is stopping already.") },
      deprecated: "use /ingester/shutdown",
    }),
    markerRoute(ingester.shutdownMarker),
    route(["POST"], "/ingester/confirm_store", confirmStore, {
      ...OPERATOR_GROUP,
      summary: "Confirms a move to the store that is there now, so that flushes continue.",
      responses: { 204: { text: "The store is accepted." } },
    }),
    route(["POST"], "/ingester/accept_loss", acceptLoss, {
      ...OPERATOR_GROUP,
      summary: "Accepts what a damaged WAL has lost, so that queries of that time range succeed.",
      responses: {
        200: jsonResponseDoc(
          "The loss that was accepted, if any. An empty list of tenants means all of them.",
          '{"accepted":[{"from":"2026-03-01T09:12:00.000Z","through":"2026-03-01T10:30:00.000Z","tenants":["fake"]}]}',
        ),
      },
    }),
  ];
}

/**
 * Manages the marker that makes the next shutdown flush. It responds 500 if no marker path is
 * configured.
 */
function markerRoute(marker: ShutdownMarker | undefined): Route {
  const path = "/ingester/prepare_shutdown";
  if (marker === undefined) {
    return route(
      ["GET", "POST", "DELETE"],
      path,
      () => new Response(null, { status: 500 }),
      MARKER_DOC,
    );
  }
  return {
    ...MARKER_DOC,
    path,
    methods: {
      GET: async () => textResponse(200, (await marker.isSet()) ? "set" : "unset"),
      POST: () => marker.set().then(noContent),
      DELETE: () => marker.clear().then(noContent),
    },
  };
}

function noContent(): Response {
  return new Response(null, { status: 204 });
}
