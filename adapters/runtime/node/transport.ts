/** Converts TLS and proxy options from the form of Bun's `fetch` to that of `node:http`. */

import type { RequestOptions } from "node:https";
import type { Transport } from "../../../core/lib/net/transport.ts";

export async function connectionOptions(
  url: URL,
  { tls = {}, proxy, unix }: Transport,
): Promise<RequestOptions> {
  const { serverName, ...certificates } = tls;
  return {
    ...certificates,
    ...(serverName !== undefined && { servername: serverName }),
    ...(unix !== undefined && { socketPath: unix }),
    ...(proxy !== undefined && { agent: await createProxyAgent(url, proxy) }),
  };
}

/** Node's own agent knows proxies in its latest releases only; these two are what npm itself uses. */
async function createProxyAgent(
  { protocol }: URL,
  proxy: string,
): Promise<RequestOptions["agent"]> {
  // A plain request is handed to the proxy, everything else goes through a tunnel.
  if (protocol === "http:") return new (await import("http-proxy-agent")).HttpProxyAgent(proxy);
  return new (await import("https-proxy-agent")).HttpsProxyAgent(proxy);
}
