/** `lokits serve -health`: the check of a container that has no shell. It asks /ready of the server beside it. */
import { connectionFailure } from "../client/response.ts";
import { fetchBy } from "../common/network.ts";
import { readTls, speaksTls } from "../wire/auth/listener-tls.ts";
import type { CheckedSettings } from "../wire/config.ts";
import { readTextFile } from "../wire/text-file.ts";

/** Less than the five seconds that such checks have as a rule. */
const ANSWER_MS_MAX = 4000;

/** The exit code. */
export async function health(settings: CheckedSettings, url: string): Promise<number> {
  try {
    const { status } = await fetchBy(url === "" ? ownUrl(settings) : url, {
      signal: AbortSignal.timeout(ANSWER_MS_MAX),
      ...(url === "" && (await ownTls(settings))),
    });
    if (status === 200) {
      console.log("lokits is healthy");
      return 0;
    }
    console.error(`lokits is unhealthy: status code ${status}`);
  } catch (error) {
    console.error(`lokits is unhealthy: ${connectionFailure(error)}`);
  }
  return 1;
}

function ownUrl({ http, loaded: { config } }: CheckedSettings): string {
  const { address, port, pathPrefix } = http;
  const isAny = address === "" || address === "0.0.0.0" || address === "::";
  const host = isAny ? "127.0.0.1" : address.includes(":") ? `[${address}]` : address;
  return `${speaksTls(config) ? "https" : "http"}://${host}:${port}${pathPrefix}/ready`;
}

/** Its certificate names the host that others know it by, and is what we have to show where one is wanted. */
async function ownTls({ loaded: { config } }: CheckedSettings): Promise<object> {
  if (!speaksTls(config)) return {};
  const { cert, key } = await readTls(config, readTextFile);
  return { tls: { cert, key, rejectUnauthorized: false } };
}
