/**
 * The gateway: a reverse proxy that gives a cluster one HTTP address. It forwards each request to
 * the component that serves its path, such as pushes to the distributor.
 *
 * It follows the nginx routes of Loki's Helm charts; docs/examples/nginx.conf is the equivalent.
 */

import type { MemoryBudget } from "../../lib/concurrency/memory-budget.ts";
import { MemoryExhausted } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { textResponse } from "./errors.ts";
import { forwardWithinMemory } from "./gateway-memory.ts";

export type Upstream = "distributor" | "querier" | "query-frontend" | "ruler" | "compactor";

interface GatewayRoute {
  readonly path: RegExp;
  readonly to: Upstream;
}

const TAIL_PATH = /^\/(api\/prom|loki\/api\/v1)\/tail$/;

/** The first match wins. */
const ROUTES: readonly GatewayRoute[] = [
  { path: /^\/(api\/prom|loki\/api\/v1)\/push$/, to: "distributor" },
  { path: /^\/otlp\/v1\/logs$/, to: "distributor" },
  { path: TAIL_PATH, to: "querier" },
  { path: /^\/prometheus\/api\/v1\/(alerts|rules)/, to: "ruler" },
  { path: /^\/(api\/prom|loki\/api\/v1)\/(alerts|rules)/, to: "ruler" },
  { path: /^\/loki\/api\/v1\/(delete|retention|cache\/generation_numbers)$/, to: "compactor" },
  { path: /^\/(api\/prom|loki\/api)\//, to: "query-frontend" },
];

/** Forwards a request to the same path under `baseUrl`. */
export type ProxyHandler = (baseUrl: string, request: Request, env: unknown) => Promise<Response>;

export interface GatewayDeps {
  /** Returns a URL such as `http://distributor:3100`, or "" if none is configured. */
  readonly getUpstreamUrl: (role: Upstream) => string;
  readonly proxyHttp: ProxyHandler;
  readonly proxyWebSocket: ProxyHandler;
  readonly memory: MemoryBudget;
  readonly clock: Clock;
  /** Called when an upstream is unreachable. */
  readonly onUpstreamError: (role: Upstream, error: unknown) => void;
}

function findUpstream(path: string): Upstream | undefined {
  return ROUTES.find((route) => route.path.test(path))?.to;
}

/** Returns a handler that forwards each request to the role that serves its path. */
export function createGateway(deps: GatewayDeps) {
  return async (request: Request, env: unknown): Promise<Response> => {
    const path = new URL(request.url).pathname;
    if (path === "/") return textResponse(200, "OK");
    const role = findUpstream(path);
    if (role === undefined) return textResponse(404, `the gateway has no route for ${path}\n`);
    const baseUrl = deps.getUpstreamUrl(role);
    if (baseUrl === "")
      return textResponse(404, `the gateway knows no ${role}: set ${URL_KEYS[role]}\n`);
    const proxy =
      TAIL_PATH.test(path) && request.headers.has("upgrade") ? deps.proxyWebSocket : deps.proxyHttp;
    const memory = deps.memory.holder(role === "distributor" ? "pushes" : "queries");
    const forward = () => proxy(baseUrl, request, env);
    try {
      return await forwardWithinMemory(request, forward, { memory, clock: deps.clock });
    } catch (error) {
      if (error instanceof MemoryExhausted) return overloadedResponse(error);
      if (!request.signal.aborted) deps.onUpstreamError(role, error);
      return textResponse(502, `the ${role} is not responding\n`);
    }
  };
}

/** The configuration key of each upstream's URL. */
export const URL_KEYS: Readonly<Record<Upstream, string>> = {
  distributor: "gateway.distributor_url",
  "query-frontend": "gateway.query_frontend_url",
  querier: "gateway.querier_url",
  ruler: "gateway.ruler_url",
  compactor: "gateway.compactor_url",
};

function overloadedResponse({ message }: MemoryExhausted): Response {
  const response = textResponse(503, `the gateway ${message}\n`);
  response.headers.set("Retry-After", "1");
  return response;
}
