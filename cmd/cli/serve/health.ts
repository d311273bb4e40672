/**
 * `lokits serve -health`: a health check for containers without a shell. It requests the local
 * server's /ready.
 */
import { describeConnectionError } from "../../client/response.ts";
import { fetchWithTransport } from "../../platform/network.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { isTlsEnabled, readListenerTls } from "../../server/auth/listener-tls.ts";
import type { CheckedSettings } from "../../server/config.ts";

/** Below the usual health check timeout of five seconds. */
const TIMEOUT_MS = 4000;

/**
 * Requests `url`, or the configured server's /ready if `url` is empty. Returns exit code 0 if the
 * status is 200, and 1 otherwise.
 */
export async function checkHealth(settings: CheckedSettings, url: string): Promise<number> {
  try {
    const { status } = await fetchWithTransport(url === "" ? buildReadyUrl(settings) : url, {
      signal: AbortSignal.timeout(TIMEOUT_MS),
      ...(url === "" && (await loadTlsOptions(settings))),
    });
    if (status === 200) {
      console.log("lokits is healthy");
      return 0;
    }
    console.error(`lokits is unhealthy: status code ${status}`);
  } catch (error) {
    console.error(`lokits is unhealthy: ${describeConnectionError(error)}`);
  }
  return 1;
}

function buildReadyUrl({ http, loaded: { config } }: CheckedSettings): string {
  const { address, port, pathPrefix } = http;
  const isWildcard = address === "" || address === "0.0.0.0" || address === "::";
  const urlHost = address.includes(":") ? `[${address}]` : address;
  const host = isWildcard ? "127.0.0.1" : urlHost;
  return `${isTlsEnabled(config) ? "https" : "http"}://${host}:${port}${pathPrefix}/ready`;
}

/**
 * Returns TLS options for connecting to the local server. Verification is skipped, because the
 * certificate is issued for the external host name. The server's own certificate serves as the
 * client certificate for mutual TLS.
 */
async function loadTlsOptions({ loaded: { config } }: CheckedSettings): Promise<object> {
  if (!isTlsEnabled(config)) return {};
  const { cert, key } = await readListenerTls(config, readTextFile);
  return { tls: { cert, key, rejectUnauthorized: false } };
}
