/**
 * One door for a cluster: which role answers a path. The routes are those of the chart's nginx, and those of
 * newer charts for what an older one leaves unanswered; fixtures/gateway/nginx.conf has the same for nginx.
 */
export type Upstream = "distributor" | "querier" | "query-frontend" | "ruler" | "compactor";

interface GatewayRoute {
  readonly path: RegExp;
  readonly to: Upstream;
}

const TAIL = /^\/(api\/prom|loki\/api\/v1)\/tail$/;

/** The first that fits counts. */
const ROUTES: readonly GatewayRoute[] = [
  { path: /^\/(api\/prom|loki\/api\/v1)\/push$/, to: "distributor" },
  { path: /^\/otlp\/v1\/logs$/, to: "distributor" },
  { path: TAIL, to: "querier" },
  { path: /^\/prometheus\/api\/v1\/(alerts|rules)/, to: "ruler" },
  { path: /^\/(api\/prom|loki\/api\/v1)\/(alerts|rules)/, to: "ruler" },
  { path: /^\/loki\/api\/v1\/(delete|retention|cache\/generation_numbers)$/, to: "compactor" },
  { path: /^\/(api\/prom|loki\/api)\//, to: "query-frontend" },
];

/** Passes a request on to the same path of a server, and gives its answer back. */
export type Pass = (base: string, request: Request, env: unknown) => Promise<Response>;

export interface GatewayParts {
  /** `http://distributor:3100`; "" for a role that is not there. */
  readonly urlOf: (role: Upstream) => string;
  readonly pass: Pass;
  /** The same for a WebSocket. */
  readonly passSocket: Pass;
  /** Told of a role that cannot be reached. */
  readonly failed: (role: Upstream, error: unknown) => void;
}

/** Undefined for paths that the gateway does not pass on. */
export function upstreamOf(path: string): Upstream | undefined {
  return ROUTES.find((route) => route.path.test(path))?.to;
}

export function makeGateway(parts: GatewayParts) {
  return async (request: Request, env: unknown): Promise<Response> => {
    const path = new URL(request.url).pathname;
    if (path === "/") return said(200, "OK");
    const role = upstreamOf(path);
    if (role === undefined) return said(404, `the gateway has no route for ${path}\n`);
    const base = parts.urlOf(role);
    if (base === "") return said(404, `the gateway knows no ${role}: set ${URL_KEYS[role]}\n`);
    const pass = TAIL.test(path) && request.headers.has("upgrade") ? parts.passSocket : parts.pass;
    try {
      return await pass(base, request, env);
    } catch (error) {
      if (!request.signal.aborted) parts.failed(role, error);
      return said(502, `the ${role} does not answer\n`);
    }
  };
}

/** Where the configuration says the URL of each role. */
export const URL_KEYS: Readonly<Record<Upstream, string>> = {
  distributor: "gateway.distributor_url",
  "query-frontend": "gateway.query_frontend_url",
  querier: "gateway.querier_url",
  ruler: "gateway.ruler_url",
  compactor: "gateway.compactor_url",
};

function said(status: number, text: string): Response {
  return new Response(text, { status, headers: { "Content-Type": "text/plain" } });
}
