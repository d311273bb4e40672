/**
 * Starts an HTTP server configured by a promtail `server` block. Used for the agent's status server
 * and for the `loki_push_api` source.
 */

import { getPeerAddress, listenTls } from "../../adapters/runtime/bun/serve-tls.ts";
import { asMillis, asString } from "../../core/agent/config/values.ts";
import type { Item } from "../../core/config/value.ts";
import type { Connections, HttpListener } from "../../core/ports/http-server.ts";
import type { Logger } from "../../core/ports/logger.ts";
import { listen } from "../platform/listen.ts";
import { readTextFile } from "../platform/text-file.ts";
import { isTlsEnabled, readListenerTls } from "../server/auth/listener-tls.ts";
import { detectWildcardHost } from "../server/cluster/member-address.ts";
import { errorMessage } from "./sources/source.ts";

/** `path` excludes the server's path prefix. `peer` is the client's IP address. */
export type RequestHandler = (
  request: Request,
  path: string,
  peer: string,
) => Response | Promise<Response>;

const CLIENT_AUTH = ["", "NoClientCert", "VerifyClientCertIfGiven", "RequireAndVerifyClientCert"];

export async function openListener(
  settings: Item,
  handle: RequestHandler,
  logger: Logger,
): Promise<HttpListener> {
  const config = { text: (path: string) => asString(settings[path]) };
  const prefix = `/${config.text("server.http_path_prefix")}/`.replace(/\/+/g, "/");
  const mode = config.text("server.http_tls_config.client_auth_type");
  if (!CLIENT_AUTH.includes(mode))
    throw new Error(
      `client_auth_type is "${mode}", want one of ${CLIENT_AUTH.slice(1).join(", ")}`,
    );
  const options = {
    hostname: config.text("server.http_listen_address") || (await detectWildcardHost()),
    port: Number(settings["server.http_listen_port"]),
    // The request handlers enforce their own limits on body size.
    maxBodyBytes: Number.MAX_SAFE_INTEGER,
    idleMs: asMillis(settings["server.http_server_idle_timeout"]),
    writeMs: asMillis(settings["server.http_server_write_timeout"]),
    failed: (error: Error) => logger.log("error", "request failed", { err: error }),
    fetch: (request: Request, env: Connections) => {
      const { pathname } = new URL(request.url, "http://localhost");
      // The path keeps the prefix's last slash. A request outside the prefix gets an empty path.
      const path = pathname.startsWith(prefix) ? pathname.slice(prefix.length - 1) : "";
      return handle(request, path, getPeerAddress(request, env) ?? "");
    },
  };
  const tls = isTlsEnabled(config) ? await readListenerTls(config, readTextFile) : undefined;
  try {
    const listening = await (tls === undefined
      ? listen(options)
      : listenTls({ ...options, tls }, listen));
    logger.log("info", "server listening on addresses", { http: listening.url });
    return listening;
  } catch (error) {
    const address = `${options.hostname}:${options.port} (server.http_listen_port)`;
    throw new Error(`cannot listen on ${address}: ${errorMessage(error)}`, { cause: error });
  }
}
