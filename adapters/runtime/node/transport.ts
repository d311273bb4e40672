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

/**
 * Creates an agent with the proxy packages that npm itself uses, because the built-in agent
 * opens no tunnel for a `ws:` URL.
 */
async function createProxyAgent(
  { protocol }: URL,
  proxy: string,
): Promise<RequestOptions["agent"]> {
  // Plain HTTP requests are sent to the proxy directly. All others use a CONNECT tunnel.
  if (protocol === "http:") return new (await import("http-proxy-agent")).HttpProxyAgent(proxy);
  return new (await import("https-proxy-agent")).HttpsProxyAgent(proxy);
}
