/**
 * Sends one POST to a receiver of alerts or samples, and classifies a failure as retryable or not.
 */

import type { Item } from "../../config/value.ts";
import { fromUtf8 } from "../../lib/bytes/text.ts";
import { withTimeout } from "../../lib/concurrency/timeout.ts";
import { unescapeQuery } from "../../lib/template/escape.ts";
import { BadRequest } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Resolver } from "../../ports/resolver.ts";
import { publicErrorMessage } from "../error-message.ts";
import { checkResolved, parseTargetUrl } from "./ssrf-check.ts";

export interface Endpoint {
  /** The URL, without its username and password. */
  readonly url: string;
  /** Prometheus' `http_config` settings, keyed by dotted paths such as `basic_auth.username`. */
  readonly http: Item;
  readonly timeoutMs: number;
}

export interface PostRequest {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
  readonly signal: AbortSignal;
}

export interface Network {
  readonly clock: Clock;
  readonly resolver: Resolver;
  /** Does not follow redirects. Rejects if there is no response. */
  post(endpoint: Endpoint, request: PostRequest): Promise<Response>;
}

export interface Failure {
  /** 0 if there was no response. */
  readonly status: number;
  readonly text: string;
  readonly isRetryable: boolean;
  /** The pause that the receiver asks for, if any. */
  readonly retryAfterMs?: number;
}

const EXCERPT_BYTES = 300;

/**
 * Validates a URL and moves its credentials into the HTTP settings. Throws BadRequest if it is
 * invalid or not allowed.
 */
export function parseEndpoint(
  address: string,
  { http, timeoutMs }: Omit<Endpoint, "url">,
): Endpoint {
  const url = parseTargetUrl(address);
  // A `+` in credentials is literal, so keep `unescapeQuery` from turning it into a space.
  const decode = (text: string) => unescapeQuery(text.replaceAll("+", "%2B"));
  const user = decode(url.username);
  const password = decode(url.password);
  url.username = "";
  url.password = "";
  const urlCredentials =
    user === "" ? {} : { "basic_auth.username": user, "basic_auth.password": password };
  const endpoint = { url: url.href, http: { ...urlCredentials, ...http }, timeoutMs };
  for (const contacted of listContactedUrls(endpoint)) parseTargetUrl(contacted);
  return endpoint;
}

/** Returns every URL that a POST may contact. */
export function listContactedUrls({ url, http }: Endpoint): string[] {
  return [
    url,
    ...["proxy_url", "oauth2.token_url", "oauth2.proxy_url"].flatMap((key) =>
      http[key] ? [String(http[key])] : [],
    ),
  ];
}

/** Sends the request. Returns undefined on success, and otherwise describes the failure. */
export async function deliver(
  endpoint: Endpoint,
  request: PostRequest,
  { clock, resolver, post }: Network,
): Promise<Failure | undefined> {
  try {
    return await withTimeout(
      { clock, ms: endpoint.timeoutMs, signal: request.signal },
      async (signal) => {
        for (const address of listContactedUrls(endpoint)) await checkResolved(address, resolver);
        const response = await post(endpoint, { ...request, signal });
        const { ok, status } = response;
        const excerpt = await readExcerpt(response);
        if (ok) return undefined;
        const text = `bad response status ${status}: ${status < 400 ? "redirects are not followed" : excerpt}`;
        const isRetryable = status >= 500 || status === 429 || status === 408;
        const retryAfterMs = readRetryAfterMs(endpoint.url, response.headers, clock);
        return { status, text, isRetryable, ...(retryAfterMs > 0 && { retryAfterMs }) };
      },
    );
  } catch (error) {
    return {
      status: 0,
      text: publicErrorMessage(error),
      isRetryable: !(error instanceof BadRequest),
    };
  }
}

/** Discord's URLs without a version use its API v6, whose `Retry-After` is in milliseconds. */
const DISCORD_V6_PATH = /^\/api\/(?:v[67]\/)?webhooks\/\d+\//;

function readRetryAfterMs(url: string, headers: Headers, clock: Clock): number {
  const text = headers.get("retry-after") ?? "";
  const wait = Number(text);
  if (Number.isNaN(wait)) return Date.parse(text) - clock.nowMs();
  // A web page comes from the proxy in front of Discord, which counts in seconds.
  const isWebPage = /^text\/html/i.test(headers.get("content-type") ?? "");
  if (isWebPage || !DISCORD_V6_PATH.test(new URL(url).pathname)) return 1000 * wait;
  return Math.max(wait, 1000 * (Number(headers.get("x-ratelimit-reset-after")) || 0));
}

/** Reads a short body to its end, so that the connection can be reused. */
async function readExcerpt({ body }: Response): Promise<string> {
  const reader = body?.getReader();
  let text = "";
  while (reader !== undefined && text.length < EXCERPT_BYTES) {
    const { value } = await reader.read();
    if (value === undefined) break;
    text += fromUtf8(value.subarray(0, EXCERPT_BYTES));
  }
  await reader?.cancel();
  return text.trim();
}
