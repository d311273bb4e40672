/** The push routes: `/loki/api/v1/push`, its legacy path, and OTLP. */
import type { Distributor } from "../../ingest/distributor/distributor.ts";
import { IDEMPOTENCY_HEADER, IdempotencyCache } from "../../ingest/distributor/idempotency.ts";
import { InflightPushLimiter } from "../http/inflight-push-limiter.ts";
import { type PushBodyDeps, withPushBody } from "../http/read-push.ts";
import { type Route, type RouteCall, type RouteDoc, route } from "../http/route.ts";
import { LEGACY_GROUP, textResponseDoc, WRITE_GROUP } from "../http/route-docs.ts";
import type { HttpSettings, Services } from "../http/services.ts";
import { resolveTenant, TENANT_HEADER } from "../http/tenant.ts";
import { otlpRoutes } from "./otlp-routes.ts";

const PUSH_DOC: RouteDoc = {
  ...WRITE_GROUP,
  summary: "Ingests log lines.",
  body: {
    types: ["application/json", "application/x-protobuf"],
    text: "Streams of lines; protobuf is snappy-compressed. `Content-Encoding` gzip and deflate are accepted.",
  },
  responses: {
    204: { text: "Stored." },
    400: textResponseDoc("Some or all lines were rejected, with reasons; the others are stored."),
    413: textResponseDoc("The body is too large."),
    429: textResponseDoc("A rate limit or stream limit was exceeded."),
    500: textResponseDoc("The write failed; the push can be retried."),
    503: textResponseDoc("Memory, disk space or ingesters are short; retry after `Retry-After`."),
  },
};

export function pushRoutes(
  distributor: Distributor,
  services: Services,
  settings: HttpSettings,
): Route[] {
  const { clock, metrics } = services;
  const limiter = new InflightPushLimiter({
    maxPushes: settings.maxInflightPushes,
    maxBytes: settings.maxInflightPushBytes,
    memory: distributor.memory,
    meter: metrics,
  });
  const pushDeps: PushBodyDeps = { limiter, clock, settings };
  const deduplicator = new IdempotencyCache(metrics);

  async function push({ request }: RouteCall): Promise<Response> {
    const tenant = resolveTenant(request.headers.get(TENANT_HEADER), settings);
    const id = request.headers.get(IDEMPOTENCY_HEADER);
    await withPushBody(request, { ...pushDeps, tenant }, (body) =>
      deduplicator.once({ tenant, id, bytes: body.bytes }, () => distributor.push(tenant, body)),
    );
    return new Response(null, { status: 204 });
  }

  return [
    route(["POST"], "/loki/api/v1/push", push, PUSH_DOC),
    route(["POST"], "/api/prom/push", push, {
      ...PUSH_DOC,
      group: LEGACY_GROUP.group,
      deprecated: "use /loki/api/v1/push",
    }),
    ...otlpRoutes(distributor, { pushDeps, logger: services.logger }),
  ];
}
