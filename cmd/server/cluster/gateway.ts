/** `-target=gateway`: a process without data that passes requests on to the roles of a cluster. */

import { AsyncQueue } from "../../../core/lib/concurrency/async-queue.ts";
import { upgrade } from "../../../core/ports/http-server.ts";
import { HOP_HEADERS } from "../../../core/query/frontend/http-messages.ts";
import { makeGateway, type Pass, URL_KEYS } from "../../../core/server/http/gateway.ts";
import { gatewayGate } from "../../../core/server/http/gateway-gate.ts";
import { openWebSocket, unlimitedFetch } from "../../platform/network.ts";
import type { App } from "../app.ts";
import { openEntrance } from "../auth/auth.ts";
import type { AppSettings } from "../config.ts";
import { openMetrics } from "../telemetry/metrics.ts";
import { openJournal } from "../telemetry/server-journal.ts";

export async function startGateway(settings: AppSettings): Promise<App> {
  const { config } = settings.loaded;
  const meter = openMetrics(config);
  const journal = openJournal(settings, meter);
  const ending = new AbortController();
  const { signal } = ending;
  const entrance = await openEntrance(config, {
    tenants: settings.http,
    zeroConfig: settings.zeroConfig,
    journal,
    meter,
    signal,
  });
  const authenticate = gatewayGate(entrance.gate, settings.http);
  const gateway = makeGateway({
    urlOf: (role) => config.text(URL_KEYS[role]).replace(/\/$/, ""),
    pass,
    passSocket,
    failed: (role, err) => journal.log("warn", "a role does not answer", { role, err }),
  });
  let isLeaving = false;
  const ready = () =>
    isLeaving ? new Response("stopping\n", { status: 503 }) : new Response("ready\n");
  const listening = await entrance.listen({
    hostname: settings.http.address,
    port: settings.http.port,
    fetch: async (request, env) =>
      (await authenticate(request, env)) ??
      (new URL(request.url).pathname === "/ready" ? ready() : await gateway(request, env)),
    // The role behind has its bounds.
    bodyBytesMax: Number.MAX_SAFE_INTEGER,
    idleMs: config.ms("server.http_server_idle_timeout"),
    writeMs: config.ms("server.http_server_write_timeout"),
    failed: (err) => journal.log("error", "request failed", { err }),
  });
  return {
    url: listening.url,
    journal,
    asked: new Promise(() => {}),
    leave: () => {
      isLeaving = true;
    },
    stop: async () => {
      await listening.stop(settings.gracefulStopMs);
      ending.abort();
    },
  };
}

const pass: Pass = async (base, request) => {
  const { method, signal } = request;
  const headers = ownHeaders(request);
  // Without it fetch asks for compressions of its own.
  headers.set("Accept-Encoding", request.headers.get("accept-encoding") ?? "identity");
  const hasBody = method !== "GET" && method !== "HEAD";
  const answer = await unlimitedFetch(base + pathOf(request), {
    method,
    headers,
    signal,
    redirect: "manual",
    decompress: false,
    ...(hasBody && { body: request.body }),
  });
  const { status, statusText } = answer;
  return new Response(answer.body, { status, statusText, headers: ownHeaders(answer) });
};

/** What the querier refuses is asked again without a socket, which says why. */
const passSocket: Pass = async (base, request, env) => {
  const url = base.replace(/^http/, "ws") + pathOf(request);
  const headers = Object.fromEntries(
    [...ownHeaders(request)].filter(([name]) => !name.startsWith("sec-websocket")),
  );
  const socket = await openWebSocket(url, { headers });
  const frames = new AsyncQueue<string>();
  let end = { code: 1000, reason: "" };
  socket.onmessage = ({ data }) => frames.put(String(data));
  const isOpen = await new Promise<boolean>((resolve) => {
    socket.onopen = () => resolve(true);
    socket.onclose = ({ code, reason }) => {
      end = { code, reason };
      frames.end();
      resolve(false);
    };
  });
  if (!isOpen) return await pass(base, request, env);
  const upgraded = upgrade(request, env, async (client) => {
    client.gone.addEventListener("abort", () => socket.close(), { once: true });
    for await (const text of frames) await client.send(text);
    // 1005 stands for a close frame without a code, and may not be sent.
    client.close(end.code === 1005 ? 1000 : end.code, end.reason);
  });
  if (upgraded !== undefined) return upgraded;
  socket.close();
  return await pass(base, request, env);
};

function pathOf({ url }: Request): string {
  const { pathname, search } = new URL(url);
  return pathname + search;
}

function ownHeaders({ headers }: { readonly headers: Headers }): Headers {
  return new Headers([...headers].filter(([name]) => !HOP_HEADERS.has(name)));
}
