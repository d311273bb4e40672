/**
 * `lokits serve -health`: a health check for containers without a shell. It requests the local
 * server's /ready.
 */
import { describeConnectionError } from "../../client/response.ts";
import { fetchWithTransport } from "../../platform/network.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { isTlsEnabled, readTls } from "../../server/auth/listener-tls.ts";
import type { CheckedSettings } from "../../server/config.ts";

/** Below the usual health check timeout of five seconds. */
const TIMEOUT_MS = 4000;

/** Returns the exit code. */
export async function health(settings: CheckedSettings, url: string): Promise<number> {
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
  const host = isWildcard ? "127.0.0.1" : address.includes(":") ? `[${address}]` : address;
  return `${isTlsEnabled(config) ? "https" : "http"}://${host}:${port}${pathPrefix}/ready`;
}

/**
 * Skips verification, since the certificate names the external host, and presents that certificate
 * for mutual TLS.
 */
async function loadTlsOptions({ loaded: { config } }: CheckedSettings): Promise<object> {
  if (!isTlsEnabled(config)) return {};
  const { cert, key } = await readTls(config, readTextFile);
  return { tls: { cert, key, rejectUnauthorized: false } };
}
