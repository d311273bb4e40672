/** `POST /loki/api/v1/push`, its old name, and the same over OTLP. */
import { Distributor } from "../../ingest/distributor/distributor.ts";
import { BATCH_HEADER, IdempotencyCache } from "../../ingest/distributor/idempotency.ts";
import type { Pusher } from "../../ports/pusher.ts";
import { PushGate } from "../http/push-gate.ts";
import { type PushDoor, withPush } from "../http/read-push.ts";
import { type Call, type Route, type RouteDoc, route } from "../http/route.ts";
import { LEGACY, textAnswer, WRITING } from "../http/route-docs.ts";
import type { HttpSettings, Services } from "../http/services.ts";
import { TENANT_HEADER, tenantOf } from "../http/tenant.ts";
import { otlpRoutes } from "./otlp-routes.ts";

const PUSH: RouteDoc = {
  ...WRITING,
  summary: "Stores lines.",
  body: {
    types: ["application/json", "application/x-protobuf"],
    text: "Streams of lines; protobuf is snappy-compressed. `Content-Encoding` gzip and deflate are taken.",
  },
  answers: {
    204: { text: "Stored." },
    400: textAnswer("Some or all of it was refused, and why; what was not refused is stored."),
    413: textAnswer("The body is too large."),
    429: textAnswer("A rate or a number of streams is exceeded."),
    500: textAnswer("It could not be stored; the push may be repeated."),
  },
};

export function pushRoutes(pusher: Pusher, services: Services, settings: HttpSettings): Route[] {
  const { limits, clock, codecs, metrics } = services;
  const distributor = new Distributor({
    pusher,
    limits,
    clock,
    codecs,
    meter: metrics,
    bodyBytesMax: settings.pushDecompressedBytesMax,
    journal: services.journal,
    ...(services.streamRates === undefined ? {} : { streamRates: services.streamRates }),
    ...(services.chunkAgeMaxMs === undefined ? {} : { chunkAgeMaxMs: services.chunkAgeMaxMs }),
    ...(services.distributors === undefined ? {} : { distributors: services.distributors }),
  });
  const gate = new PushGate({
    pushesMax: settings.pushesInflightMax,
    bytesMax: settings.pushBytesInflightMax,
    meter: metrics,
  });
  const door: PushDoor = { gate, clock, settings };
  const known = new IdempotencyCache(metrics);

  async function push({ request }: Call): Promise<Response> {
    const tenant = tenantOf(request.headers.get(TENANT_HEADER), settings);
    const id = request.headers.get(BATCH_HEADER);
    await withPush(request, door, (body) =>
      known.once({ tenant, id, bytes: body.bytes }, () => distributor.push(tenant, body)),
    );
    return new Response(null, { status: 204 });
  }

  return [
    route(["POST"], "/loki/api/v1/push", push, PUSH),
    route(["POST"], "/api/prom/push", push, {
      ...PUSH,
      group: LEGACY.group,
      deprecated: "use /loki/api/v1/push",
    }),
    ...otlpRoutes(distributor, { door, journal: services.journal }),
  ];
}
