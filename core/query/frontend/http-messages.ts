/**
 * Converts HTTP requests and responses to and from the gRPC messages that carry them to queriers.
 */
import type { HTTP_REQUEST, HTTP_RESPONSE } from "../../cluster/rpc/httpgrpc.ts";
import type { MessageInit, MessageOf } from "../../lib/bytes/proto-message.ts";

export type HttpRequestMessage = MessageOf<typeof HTTP_REQUEST>;
export type HttpRequestInit = MessageInit<typeof HTTP_REQUEST>;
export type HttpResponseMessage = MessageOf<typeof HTTP_RESPONSE>;

/** The in-process handler of a querier's HTTP API. */
export type Fetch = (request: Request) => Response | Promise<Response>;

/** A placeholder: the request never leaves this process. */
const LOCAL_ORIGIN = "http://localhost";

/** Connection-specific headers, which are not forwarded. */
export const HOP_HEADERS: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "transfer-encoding",
  "upgrade",
  "te",
  "trailer",
  "content-length",
  "host",
  "accept-encoding",
]);

export function toFetchRequest(
  { method, url, headers, body }: HttpRequestMessage,
  signal: AbortSignal,
): Request {
  const hasBody = body.length > 0 && method !== "GET" && method !== "HEAD";
  const sent = hasBody ? (body as Uint8Array<ArrayBuffer>) : null;
  return new Request(LOCAL_ORIGIN + url, {
    method,
    headers: headerPairs(headers),
    body: sent,
    signal,
  });
}

export async function toResponseMessage(response: Response): Promise<HttpResponseMessage> {
  // Use Go's canonical capitalization of header names, such as `X-Scope-Orgid`.
  const canonical = (name: string) => name.replace(/(^|-)[a-z]/g, (start) => start.toUpperCase());
  const headers = [...response.headers]
    .filter(([name]) => !HOP_HEADERS.has(name))
    .map(([name, value]) => ({ key: canonical(name), values: [value] }));
  return { code: response.status, headers, body: new Uint8Array(await response.arrayBuffer()) };
}

export function headerPairs(headers: HttpRequestInit["headers"] = []): [string, string][] {
  return headers.flatMap(({ key = "", values = [] } = {}) =>
    HOP_HEADERS.has(key.toLowerCase()) ? [] : values.map((value): [string, string] => [key, value]),
  );
}

export function headerMessages(headers: Readonly<Record<string, string | undefined>>) {
  return Object.entries(headers).flatMap(([key, value]) =>
    value === undefined ? [] : [{ key, values: [value] }],
  );
}
