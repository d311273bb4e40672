/** The HTTP routes of the agent's status server. */
import { printAgentConfig } from "../../core/agent/config/config.ts";
import { asString } from "../../core/agent/config/values.ts";
import { renderDiscoveryPage, renderTargetsPage } from "../../core/agent/status-pages.ts";
import { isLoopback } from "../../core/lib/net/addresses.ts";
import { isDirect } from "../../core/server/http/auth-middleware.ts";
import { metricsContentType } from "../../core/server/telemetry/exposition.ts";
import type { Agent } from "./agent.ts";
import type { RequestHandler } from "./http-server.ts";
import { errorMessage } from "./sources/source.ts";

export interface ReloadableAgent {
  /** The current agent, which each reload replaces. */
  readonly agent: Agent;
  /** Rejects if the new configuration was not applied. */
  reload(): Promise<void>;
}

const NOT_READY =
  "Not ready: Unable to find any logs to tail. Please verify permissions, volumes, scrape_config, etc.\n";
/** They show the configuration, and the labels and annotations of pods and containers. */
const PRIVATE_PAGES = ["/targets", "/service-discovery", "/config"];
const ONLY_LOCAL =
  "this page is served only to localhost: forward the port, or set server.http_listen_address\n";
const HTML = "text/html; charset=utf-8";

const PAGES = new Map<string, (agent: Agent) => Response>([
  ["/", () => new Response(null, { status: 303, headers: { Location: "targets" } })],
  [
    "/ready",
    (agent) => (isReady(agent) ? createResponse(200, "Ready") : createResponse(500, NOT_READY)),
  ],
  ["/targets", (agent) => createResponse(200, renderTargetsPage(agent.targets()), HTML)],
  [
    "/service-discovery",
    (agent) => createResponse(200, renderDiscoveryPage(agent.targets()), HTML),
  ],
  ["/config", (agent) => createResponse(200, printAgentConfig(agent.config))],
  ["/metrics", (agent) => createResponse(200, agent.printMetrics(), metricsContentType("text"))],
]);

export function agentRoutes(reloader: ReloadableAgent): RequestHandler {
  return async (request, path, peer) => {
    const { agent } = reloader;
    const { method } = request;
    if (PRIVATE_PAGES.includes(path) && !mayRead(agent, request, peer))
      return createResponse(403, ONLY_LOCAL);
    const isReload =
      path === "/reload" && agent.config.settings["server.enable_runtime_reload"] === true;
    if (!isReload) return PAGES.get(path)?.(agent) ?? createResponse(404, "404 page not found\n");
    if (method !== "POST" && method !== "GET") return createResponse(405, "want POST\n");
    return await reloader.reload().then(
      () => createResponse(200, ""),
      (error) => createResponse(500, `failed to reload config: ${errorMessage(error)}\n`),
    );
  };
}

/** An address for other machines is a choice, unlike the default of all addresses. */
function mayRead({ config }: Agent, request: Request, peer: string): boolean {
  const address = asString(config.settings["server.http_listen_address"]);
  const isPublished = address !== "" && address !== "localhost" && !isLoopback(address);
  return isPublished || (isLoopback(peer) && isDirect(request));
}

function isReady(agent: Agent): boolean {
  const isChecked = agent.config.settings["server.health_check_target"] === true;
  return !isChecked || agent.targets().some((target) => target.isReady);
}

function createResponse(
  status: number,
  text: string,
  type = "text/plain; charset=utf-8",
): Response {
  const headers = {
    "Content-Type": type,
    "Content-Security-Policy": "default-src 'none'; style-src 'unsafe-inline'",
    "X-Content-Type-Options": "nosniff",
  };
  return new Response(text, { status, headers });
}
