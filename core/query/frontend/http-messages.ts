/** HTTP requests and answers as messages of calls, and back: queries reach queriers as if over HTTP. */
import type { HTTP_REQUEST, HTTP_RESPONSE } from "../../cluster/rpc/httpgrpc.ts";
import type { MessageInit, MessageOf } from "../../cluster/rpc/message.ts";

export type HttpRequestMessage = MessageOf<typeof HTTP_REQUEST>;
export type HttpRequestDraft = MessageInit<typeof HTTP_REQUEST>;
export type HttpResponseMessage = MessageOf<typeof HTTP_RESPONSE>;

/** Answers requests in this process: the HTTP API of a querier. */
export type Fetch = (request: Request) => Response | Promise<Response>;

/** The host is nobody's: the request does not leave this process. */
const HERE = "http://localhost";

/** Of the connection that a request came over, which is not that of its message. */
export const HOP_HEADERS: ReadonlySet<string> = new Set([
  ...["connection", "keep-alive", "transfer-encoding", "upgrade", "te", "trailer"],
  ...["content-length", "host", "accept-encoding"],
]);

export function requestOf(
  { method, url, headers, body }: HttpRequestMessage,
  signal: AbortSignal,
): Request {
  const hasBody = body.length > 0 && method !== "GET" && method !== "HEAD";
  const sent = hasBody ? (body as Uint8Array<ArrayBuffer>) : null;
  return new Request(HERE + url, { method, headers: headerPairs(headers), body: sent, signal });
}

export async function messageOfResponse(response: Response): Promise<HttpResponseMessage> {
  // As Go writes the names: `X-Scope-Orgid`.
  const canonical = (name: string) => name.replace(/(^|-)[a-z]/g, (start) => start.toUpperCase());
  const headers = [...response.headers]
    .filter(([name]) => !HOP_HEADERS.has(name))
    .map(([name, value]) => ({ key: canonical(name), values: [value] }));
  return { code: response.status, headers, body: new Uint8Array(await response.arrayBuffer()) };
}

export function headerPairs(headers: HttpRequestDraft["headers"] = []): [string, string][] {
  return headers.flatMap(({ key = "", values = [] } = {}) =>
    HOP_HEADERS.has(key.toLowerCase()) ? [] : values.map((value): [string, string] => [key, value]),
  );
}

export function headerMessages(headers: Readonly<Record<string, string | undefined>>) {
  return Object.entries(headers).flatMap(([key, value]) =>
    value === undefined ? [] : [{ key, values: [value] }],
  );
}
