/** Bearer tokens, and requests to the services that issue them. */

import type { Fetch } from "../../core/lib/net/transport.ts";
import type { Clock } from "../../core/ports/clock.ts";
import { credentialFailure, RemoteFailure } from "../../core/storage/objstore/failure.ts";
import { Renewed } from "../../core/storage/objstore/renewed.ts";
import { request } from "./request.ts";

export interface TokenSource {
  /** Undefined where nobody has to say who asks. */
  token(signal: AbortSignal): Promise<string | undefined>;
  /** The service does not take this token any more: the next one is new. */
  expired(token: string): void;
}

export const NO_TOKEN: TokenSource = { token: async () => undefined, expired: () => {} };

export interface NewToken {
  readonly token: string;
  readonly lifeMs: number;
}

export function renewedToken(clock: Clock, ask: () => Promise<NewToken>): TokenSource {
  const renewed = new Renewed(clock, async () => {
    const { token, lifeMs } = await ask().catch((error: Error) => {
      // Such as a token file that is missing.
      throw error instanceof RemoteFailure ? error : credentialFailure(error.message, false);
    });
    return { value: token, lifeMs };
  });
  return { token: () => renewed.get(), expired: (token) => renewed.expired(token) };
}

export interface MetadataAccess {
  readonly clock: Clock;
  /** Never through a proxy, which would return the identity of its own machine. */
  readonly metadataFetch?: Fetch;
}

/** Whether a metadata service responds at all. Outside its cloud, packets to it are often dropped silently. */
export async function isReachable(
  { clock, metadataFetch }: MetadataAccess,
  url: string,
  timeoutMs: number,
): Promise<boolean> {
  const done = new AbortController();
  const { signal } = done;
  try {
    return await Promise.race([
      request(new URL(url), { signal, progress: () => {} }, {}, metadataFetch).then(
        () => true,
        () => false,
      ),
      clock.sleep(timeoutMs, signal).then(() => false),
    ]);
  } finally {
    done.abort();
  }
}

export const TOKEN_TIMEOUT_MS = 30_000;

/**
 * Asks a token service. Throws a credential failure, which holds nothing of what was sent. `transient` has the statuses
 * that are worth a retry with this service, besides 408, 429 and 5xx.
 */
export async function askText(
  { fetch }: { readonly fetch?: Fetch | undefined },
  address: string,
  init: RequestInit,
  transient: readonly number[] = [],
): Promise<string> {
  const url = new URL(address);
  const attempt = { signal: AbortSignal.timeout(TOKEN_TIMEOUT_MS), progress: () => {} };
  // The size of a compressed body would not be the announced one.
  const headers = new Headers(init.headers);
  headers.set("accept-encoding", "identity");
  const { ok, status, bytes } = await request(url, attempt, { ...init, headers }, fetch).catch(
    (error: Error) => {
      throw credentialFailure(`${url.host} gave no token: ${error.message}`, true);
    },
  );
  const text = new TextDecoder().decode(bytes);
  if (ok) return text;
  const { error, error_description: description } = parse(text) ?? {};
  const reasons = [`status ${status}`, error, description].filter(
    (part) => typeof part === "string",
  );
  const isTransient = status >= 500 || [408, 429, ...transient].includes(status);
  throw credentialFailure(`${url.host} gave no token: ${reasons.join(": ")}`, isTransient);
}

export async function askJson(
  world: { readonly fetch?: Fetch | undefined },
  url: string,
  init: RequestInit,
  transient?: readonly number[],
): Promise<Record<string, unknown>> {
  const json = parse(await askText(world, url, init, transient));
  if (json === undefined)
    throw credentialFailure(`${new URL(url).host} answered with no JSON`, true);
  return json;
}

/** The token of an answer after RFC 6749. */
export function tokenOf(json: Record<string, unknown>): NewToken {
  const { access_token: token, expires_in: seconds } = json;
  if (typeof token !== "string") {
    throw credentialFailure("an answer without access_token", true);
  }
  return { token, lifeMs: 1000 * (Number(seconds) || 3600) };
}

function parse(text: string): Record<string, unknown> | undefined {
  try {
    const json: unknown = JSON.parse(text);
    return typeof json === "object" && json !== null
      ? (json as Record<string, unknown>)
      : undefined;
  } catch {
    return undefined;
  }
}
