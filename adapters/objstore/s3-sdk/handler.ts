/** Converts TLS and proxy settings to options for the AWS SDK's HTTP handler. */
import type { AgentOptions } from "node:http";
import type { Transport } from "../../../core/lib/net/transport.ts";

const CONNECT_TIMEOUT_MS = 5000;

export function handlerOptions({ tls = {}, proxy }: Transport, pool: AgentOptions = {}) {
  const { serverName, ...certificates } = tls;
  const httpAgent = {
    ...pool,
    ...(proxy && { proxyEnv: { HTTP_PROXY: proxy, HTTPS_PROXY: proxy } }),
  };
  return {
    connectionTimeout: CONNECT_TIMEOUT_MS,
    httpAgent,
    httpsAgent: { ...httpAgent, ...certificates, ...(serverName && { servername: serverName }) },
  };
}
