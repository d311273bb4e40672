/**
 * Runs the server as `-target=gateway`: a stateless reverse proxy that gives a cluster one address.
 * It authenticates each request and forwards it to the role that serves its path, such as a push to
 * the distributor. Live tails are forwarded as WebSockets.
 */

import { AsyncQueue } from "../../../core/lib/concurrency/async-queue.ts";
import {
  describeUnconfirmedPolicy,
  needsPolicyConfirmation,
  POLICY_APPLIED_HEADER,
  POLICY_HEADER,
  RESTRICTED_QUERY_PARAMETER,
} from "../../../core/model/label-policy.ts";
import { upgrade } from "../../../core/ports/http-server.ts";
import { HOP_HEADERS } from "../../../core/query/frontend/http-messages.ts";
import { createAuditLog } from "../../../core/server/http/audit-log.ts";
import { textResponse } from "../../../core/server/http/errors.ts";
import { createGateway, type ProxyHandler, URL_KEYS } from "../../../core/server/http/gateway.ts";
import { createGatewayAuth, gatewayAccess } from "../../../core/server/http/gateway-auth.ts";
import { createPushErrorLog } from "../../../core/server/http/push-errors.ts";
import { normalizeRequestPath } from "../../../core/server/http/router.ts";
import { chooseBudgetBytes, createMemoryBudget } from "../../../core/server/roles/memory.ts";
import { memoryLimit } from "../../platform/memory.ts";
import { openWebSocket, unlimitedFetch } from "../../platform/network.ts";
import { runtime } from "../../platform/runtime.ts";
import type { App } from "../app.ts";
import { prepareHttpListener } from "../auth/http-listener.ts";
import type { AppSettings } from "../config.ts";
import { watchMemory } from "../memory-budget.ts";
import { MAX_TAIL_BACKLOG_BYTES, TAIL_TOO_SLOW } from "../query/tail-proxy.ts";
import { openMetrics } from "../telemetry/metrics.ts";
import { openLogger } from "../telemetry/server-logger.ts";

// WebSocket close codes.
const NORMAL_CLOSURE = 1000;
/** Reported for a close frame without a code. It may not be sent. */
const NO_STATUS_RECEIVED = 1005;
const INTERNAL_ERROR = 1011;

const CLIENT_TOO_SLOW = { code: INTERNAL_ERROR, reason: TAIL_TOO_SLOW };

export async function startGateway(settings: AppSettings): Promise<App> {
  const { config } = settings.loaded;
  const meter = openMetrics(config);
  const logger = openLogger(settings, meter);
  const shutdown = new AbortController();
  const { signal } = shutdown;
  const listener = await prepareHttpListener(settings, { logger, meter, signal });
  const authenticate = createGatewayAuth(listener.authMiddleware, settings.http);
  const auditLog = createAuditLog(logger, settings.http);
  const pushErrorLog = createPushErrorLog({ clock: runtime.clock, logger, meter });
  // The gateway needs the guarantees of both roles, so that neither pushes nor queries starve.
  const memory = createMemoryBudget(
    config,
    ["distributor", "querier"],
    chooseBudgetBytes(memoryLimit()),
  );
  watchMemory(memory, signal);
  const gateway = createGateway({
    getUpstreamUrl: (role) => config.text(URL_KEYS[role]).replace(/\/$/, ""),
    memory,
    clock: runtime.clock,
    proxyHttp,
    proxyWebSocket,
    onUpstreamError: (role, err) =>
      logger.log("warn", "the upstream role is unreachable", { role, err }),
  });
  let isLeaving = false;
  const ready = () =>
    isLeaving ? new Response("stopping\n", { status: 503 }) : new Response("ready\n");
  const listening = await listener.listen(async (request, env) => {
    const path = normalizeRequestPath(request);
    const rejection = await authenticate(request, env);
    const response = rejection ?? (path === "/ready" ? ready() : await gateway(request, env));
    const access = gatewayAccess(request.method, path);
    auditLog(request, { path, access, status: response.status });
    // The distributor logs the pushes that it refuses itself.
    if (access === "write" && rejection !== undefined) await pushErrorLog(request, rejection);
    return response;
  });
  return {
    url: listening.url,
    logger,
    // The gateway has no shutdown route, so this never resolves.
    stopRequested: new Promise(() => {}),
    leave: () => {
      isLeaving = true;
    },
    stop: async () => {
      await listening.stop(settings.gracefulStopMs);
      shutdown.abort();
    },
  };
}

const proxyHttp: ProxyHandler = async (upstreamUrl, request) => {
  const { method, signal } = request;
  const headers = stripHopHeaders(request);
  // Without this header, fetch would request compression on its own.
  headers.set("Accept-Encoding", request.headers.get("accept-encoding") ?? "identity");
  const hasBody = method !== "GET" && method !== "HEAD";
  // With the length, the upstream can reject a body that does not fit before it buffers any of it.
  const length = request.headers.get("content-length");
  if (hasBody && length !== null && !request.headers.has("transfer-encoding"))
    headers.set("Content-Length", length);
  const response = await unlimitedFetch(upstreamUrl + pathAndQuery(request), {
    method,
    headers,
    signal,
    redirect: "manual",
    decompress: false,
    ...(hasBody && { body: request.body }),
  });
  const { status, statusText } = response;
  // An upstream server that ignores the label policy could return streams that the caller may not
  // see.
  const needsConfirmation = headers.has(POLICY_HEADER) && needsPolicyConfirmation(status);
  if (needsConfirmation && !response.headers.has(POLICY_APPLIED_HEADER)) {
    await response.body?.cancel();
    return textResponse(502, `${describeUnconfirmedPolicy("the upstream server", status)}\n`);
  }
  return new Response(response.body, { status, statusText, headers: stripHopHeaders(response) });
};

/**
 * Proxies a tail WebSocket to the querier. If the querier rejects the upgrade, the request is
 * repeated over plain HTTP to get the error response.
 */
const proxyWebSocket: ProxyHandler = async (upstreamUrl, request, env) => {
  const url = new URL(upstreamUrl.replace(/^http/, "ws") + pathAndQuery(request));
  const query = url.searchParams.get("query");
  // Rename the parameter, so that a server without label policies rejects the tail instead of
  // serving it unrestricted.
  if (request.headers.has(POLICY_HEADER)) {
    url.searchParams.delete("query");
    if (query !== null) url.searchParams.set(RESTRICTED_QUERY_PARAMETER, query);
  }
  // The upstream connection has its own WebSocket handshake.
  const headers = Object.fromEntries(
    [...stripHopHeaders(request)].filter(([name]) => !name.startsWith("sec-websocket")),
  );
  const upstream = await openWebSocket(url.href, { headers });
  const frames = new AsyncQueue<string>();
  let closeStatus = { code: NORMAL_CLOSURE, reason: "" };
  // The size of the frames received from the querier and not yet sent to the client.
  let backlogBytes = 0;
  upstream.onmessage = ({ data }) => {
    if (closeStatus === CLIENT_TOO_SLOW) return;
    const text = String(data);
    if (backlogBytes > MAX_TAIL_BACKLOG_BYTES) {
      closeStatus = CLIENT_TOO_SLOW;
      return upstream.close();
    }
    backlogBytes += text.length;
    frames.put(text);
  };
  const isOpen = await new Promise<boolean>((resolve) => {
    upstream.onopen = () => resolve(true);
    upstream.onclose = ({ code, reason }) => {
      if (closeStatus !== CLIENT_TOO_SLOW) closeStatus = { code, reason };
      frames.end();
      resolve(false);
    };
  });
  if (!isOpen) return await proxyHttp(upstreamUrl, request, env);
  const upgraded = upgrade(request, env, async (client) => {
    client.gone.addEventListener("abort", () => upstream.close(), { once: true });
    for await (const text of frames) {
      backlogBytes -= text.length;
      await client.send(text);
    }
    const { code, reason } = closeStatus;
    client.close(code === NO_STATUS_RECEIVED ? NORMAL_CLOSURE : code, reason);
  });
  if (upgraded !== undefined) return upgraded;
  // The client's connection could not be upgraded.
  upstream.close();
  return await proxyHttp(upstreamUrl, request, env);
};

function pathAndQuery({ url }: Request): string {
  const { pathname, search } = new URL(url);
  return pathname + search;
}

function stripHopHeaders({ headers }: { readonly headers: Headers }): Headers {
  return new Headers([...headers].filter(([name]) => !HOP_HEADERS.has(name)));
}
