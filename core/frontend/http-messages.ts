/** HTTP requests and answers as messages of calls, and back: queries reach queriers as if over HTTP. */
import type { HTTP_REQUEST, HTTP_RESPONSE } from "../rpc/httpgrpc.ts";
import type { DraftOf, MessageOf } from "../rpc/message.ts";

export type HttpRequestMessage = MessageOf<typeof HTTP_REQUEST>;
export type HttpRequestDraft = DraftOf<typeof HTTP_REQUEST>;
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
  const sent = new Headers();
  for (const header of headers) {
    const { key, values } = header!;
    if (HOP_HEADERS.has(key.toLowerCase())) continue;
    for (const value of values) sent.append(key, value);
  }
  const hasBody = body.length > 0 && method !== "GET" && method !== "HEAD";
  return new Request(HERE + url, {
    method,
    headers: sent,
    signal,
    ...(hasBody && { body: body as Uint8Array<ArrayBuffer> }),
  });
}

export async function messageOfResponse(response: Response): Promise<HttpResponseMessage> {
  const body = new Uint8Array(await response.arrayBuffer());
  return { code: response.status, headers: headersOf(response), body };
}

/** As Go writes their names: `X-Scope-Orgid`. */
function headersOf({ headers }: { readonly headers: Headers }) {
  return [...headers]
    .filter(([name]) => !HOP_HEADERS.has(name))
    .map(([name, value]) => ({ key: goName(name), values: [value] }));
}

function goName(name: string): string {
  return name.replaceAll(/(^|-)[a-z]/g, (letter) => letter.toUpperCase());
}
