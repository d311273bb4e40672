/** Certificates and proxies of connections, said as Bun's `fetch` takes them and turned into what `node:http` takes. */

import type { RequestOptions } from "node:https";
import type { Transport } from "../../../core/lib/net/transport.ts";

export async function connectionOptions(
  url: URL,
  { tls = {}, proxy, unix }: Transport,
): Promise<RequestOptions> {
  const { serverName, ...texts } = tls;
  return {
    ...texts,
    ...(serverName !== undefined && { servername: serverName }),
    ...(unix !== undefined && { socketPath: unix }),
    ...(proxy !== undefined && { agent: await agentOf(url, proxy) }),
  };
}

/** Node's own agent knows proxies in its latest releases only; these two are what npm itself uses. */
async function agentOf({ protocol }: URL, proxy: string): Promise<RequestOptions["agent"]> {
  // A plain request is handed to the proxy, everything else goes through a tunnel.
  if (protocol === "http:") return new (await import("http-proxy-agent")).HttpProxyAgent(proxy);
  return new (await import("https-proxy-agent")).HttpsProxyAgent(proxy);
}
