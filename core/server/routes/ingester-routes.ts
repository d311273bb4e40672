/** Flushing and stopping an ingester by hand. */
import { BadRequest } from "../../model/errors.ts";
import { textResponse } from "../http/errors.ts";
import { type BodyDoor, readForm } from "../http/form.ts";
import { type Call, type ParameterDoc, type Route, type RouteDoc, route } from "../http/route.ts";
import { OPERATING, parameter, textAnswer } from "../http/route-docs.ts";
import type { IngesterAdmin, ShutdownMarker } from "../http/services.ts";

const SHUTDOWN: readonly ParameterDoc[] = [
  parameter("flush", "Write everything to the store first.", {
    type: "boolean",
    otherwise: "true",
  }),
  parameter("delete_ring_tokens", "Release the ring tokens.", {
    type: "boolean",
    otherwise: "false",
  }),
  parameter("terminate", "End the process.", { type: "boolean", otherwise: "true" }),
];

const MARKER_DOC: RouteDoc = {
  ...OPERATING,
  summary: "A marker that makes the next stop flush: read (GET), set (POST), clear (DELETE).",
  answers: {
    200: textAnswer("`set` or `unset`."),
    204: { text: "Done." },
    500: { text: "No path for it is configured." },
  },
};

export function ingesterRoutes(ingester: IngesterAdmin, door: BodyDoor): Route[] {
  async function flush(): Promise<Response> {
    const flushed = await ingester.flush();
    if (flushed === "done") return done();
    const { stored, due } = flushed;
    return textResponse(202, `flushing: ${stored} of ${due} streams are stored\n`);
  }

  async function shutdown({ request }: Call): Promise<Response> {
    const form = await readForm(request, door);
    const flag = (name: string, otherwise: boolean) => {
      const text = form.get(name);
      return text === "" ? otherwise : text === "true";
    };
    return stop({
      flush: flag("flush", true),
      deleteRingTokens: flag("delete_ring_tokens", false),
      terminate: flag("terminate", true),
    });
  }

  async function stop(options: Parameters<IngesterAdmin["shutdown"]>[0]): Promise<Response> {
    if (await ingester.shutdown(options)) return done();
    throw new BadRequest("Ingester is stopping or already stopped.", { status: 503 });
  }

  const flushShutdown = () => stop({ flush: true, deleteRingTokens: false, terminate: false });
  return [
    route(["GET", "POST"], "/flush", flush, {
      acts: true,
      ...OPERATING,
      summary: "Writes everything in memory to the store, and answers when it is there.",
      answers: {
        204: { text: "Done." },
        202: textAnswer("Still running after ten seconds; the body shows progress."),
      },
    }),
    route(["GET", "POST"], "/ingester/shutdown", shutdown, {
      acts: true,
      ...OPERATING,
      summary: "Stops the ingester.",
      parameters: SHUTDOWN,
      answers: { 204: { text: "Stopped." }, 503: textAnswer("It is stopping already.") },
    }),
    route(["POST"], "/ingester/flush_shutdown", flushShutdown, {
      ...OPERATING,
      summary: "Flushes and stops the ingester; the process keeps running.",
      answers: { 204: { text: "Stopped." }, 503: textAnswer("It is stopping already.") },
      deprecated: "use /ingester/shutdown",
    }),
    markerRoute(ingester.shutdownMarker),
  ];
}

/** The marker that makes the next stop flush. Without a path for it nothing can be said. */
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
    newline: true,
    methods: {
      GET: async () => textResponse(200, (await marker.isSet()) ? "set" : "unset"),
      POST: () => marker.set().then(done),
      DELETE: () => marker.clear().then(done),
    },
  };
}

function done(): Response {
  return new Response(null, { status: 204 });
}
