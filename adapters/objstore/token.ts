/**
 * The OAuth token handling that the Google and Azure clients share: requesting an access token from
 * a token service, caching it, and renewing it before it expires.
 */

import { waitAtMost } from "../../core/lib/concurrency/timeout.ts";
import type { Fetch } from "../../core/lib/net/transport.ts";
import type { Clock } from "../../core/ports/clock.ts";
import { credentialFailure, RemoteFailure } from "../../core/storage/objstore/failure.ts";
import { RefreshingCredential } from "../../core/storage/objstore/refreshing-credential.ts";
import { request } from "./request.ts";

export interface TokenSource {
  /** Returns undefined for anonymous access. */
  token(signal: AbortSignal): Promise<string | undefined>;
  /** Invalidates a rejected token, so that the next call fetches a new one. */
  invalidate(token: string): void;
}

export const NO_TOKEN: TokenSource = { token: async () => undefined, invalidate: () => {} };

export interface IssuedToken {
  readonly token: string;
  readonly lifeMs: number;
}

/**
 * Creates a token source that caches the result of `fetchToken` and renews it before it expires.
 */
export function createRefreshingToken(
  clock: Clock,
  fetchToken: () => Promise<IssuedToken>,
): TokenSource {
  const credential = new RefreshingCredential(clock, async () => {
    const { token, lifeMs } = await fetchToken().catch((error: Error) => {
      // Other errors, such as a missing token file, are not worth retrying.
      throw error instanceof RemoteFailure ? error : credentialFailure(error.message, false);
    });
    return { value: token, lifeMs };
  });
  return { token: () => credential.get(), invalidate: (token) => credential.expired(token) };
}

export interface MetadataAccess {
  readonly clock: Clock;
  /**
   * The fetch function for the cloud's metadata service. It must not use a proxy, or the service
   * would return the identity of the proxy's machine.
   */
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
    const responded = request(new URL(url), { signal, progress: () => {} }, {}, metadataFetch).then(
      () => true,
      () => false,
    );
    return (await waitAtMost({ clock, ms: timeoutMs }, responded)) ?? false;
  } finally {
    done.abort();
  }
}

export const TOKEN_TIMEOUT_MS = 30_000;

/**
 * Calls a token service and returns the response body. Errors never quote the request, which may
 * hold secrets. `transientStatuses` lists statuses to mark as retryable besides 408, 429 and 5xx.
 */
export async function fetchText(
  { fetch }: { readonly fetch?: Fetch | undefined },
  address: string,
  init: RequestInit,
  transientStatuses: readonly number[] = [],
): Promise<string> {
  const url = new URL(address);
  const attempt = { signal: AbortSignal.timeout(TOKEN_TIMEOUT_MS), progress: () => {} };
  // Disable compression, because the size of a decompressed body would not match Content-Length.
  const headers = new Headers(init.headers);
  headers.set("accept-encoding", "identity");
  const { ok, status, bytes } = await request(url, attempt, { ...init, headers }, fetch).catch(
    (error: Error) => {
      throw credentialFailure(`${url.host} gave no token: ${error.message}`, true);
    },
  );
  const text = new TextDecoder().decode(bytes);
  if (ok) return text;
  const { error, error_description: description } = parseJsonObject(text) ?? {};
  const reasons = [`status ${status}`, error, description].filter(
    (part) => typeof part === "string",
  );
  const isTransient = status >= 500 || [408, 429, ...transientStatuses].includes(status);
  throw credentialFailure(`${url.host} gave no token: ${reasons.join(": ")}`, isTransient);
}

export async function fetchJson(
  deps: { readonly fetch?: Fetch | undefined },
  url: string,
  init: RequestInit,
  transientStatuses?: readonly number[],
): Promise<Record<string, unknown>> {
  const json = parseJsonObject(await fetchText(deps, url, init, transientStatuses));
  if (json === undefined)
    throw credentialFailure(`${new URL(url).host} returned invalid JSON`, true);
  return json;
}

/** Parses an RFC 6749 token response. */
export function parseTokenResponse(json: Record<string, unknown>): IssuedToken {
  const { access_token: token, expires_in: seconds } = json;
  if (typeof token !== "string") {
    throw credentialFailure("the response has no access_token", true);
  }
  // A token without a stated lifetime is assumed to last an hour.
  return { token, lifeMs: 1000 * (Number(seconds) || 3600) };
}

function parseJsonObject(text: string): Record<string, unknown> | undefined {
  try {
    const json: unknown = JSON.parse(text);
    return typeof json === "object" && json !== null
      ? (json as Record<string, unknown>)
      : undefined;
  } catch {
    return undefined;
  }
}
