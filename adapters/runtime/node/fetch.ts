/**
 * Implements `fetch` over `node:http`. On Node and Deno, the built-in `fetch` lacks portable
 * certificate and proxy options, always decompresses, and hides connection error codes. On Bun,
 * this version avoids the limit on concurrent requests.
 */

import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import type { Transport } from "../../../core/lib/net/transport.ts";
import { connectionOptions } from "./transport.ts";

export interface FetchOptions extends RequestInit, Transport {
  /** Whether a gzipped response is decompressed. The default is true. */
  readonly decompress?: boolean;
}

const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const MAX_REDIRECTS = 20;
const BODYLESS_STATUSES = new Set([204, 205, 304]);

export async function nodeFetch(address: string, initial: FetchOptions): Promise<Response> {
  let url = new URL(address);
  let options = initial;
  for (let count = 0; count <= MAX_REDIRECTS; count++) {
    const incoming = await send(url, options);
    const {
      statusCode = 0,
      headers: { location },
    } = incoming;
    if (options.redirect === "manual" || location === undefined || !REDIRECTS.has(statusCode))
      return toResponse(incoming, options);
    incoming.destroy();
    if (options.redirect === "error") throw new Error(`${url.origin} redirects the request`);
    const next = new URL(location, url);
    options = applyRedirect(options, statusCode, next.origin === url.origin);
    url = next;
  }
  throw new Error(`${url.origin} redirects more than ${MAX_REDIRECTS} times`);
}

/**
 * Follows the Fetch standard: credentials do not cross origins, and some statuses turn a POST into
 * a GET.
 */
function applyRedirect(options: FetchOptions, status: number, isSameOrigin: boolean): FetchOptions {
  const headers = new Headers(options.headers);
  if (!isSameOrigin)
    for (const name of ["authorization", "proxy-authorization", "cookie", "host"])
      headers.delete(name);
  // A 303 changes every method except HEAD. A 301 or 302 changes only POST.
  const becomesGet =
    status === 303 ? options.method !== "HEAD" : status < 303 && options.method === "POST";
  if (!becomesGet) return { ...options, headers };
  for (const name of ["type", "length", "encoding"]) headers.delete(`content-${name}`);
  return { ...options, headers, method: "GET", body: null };
}

async function send(url: URL, options: FetchOptions): Promise<IncomingMessage> {
  const { method = "GET", body = null, signal } = options;
  // Response serializes any kind of body and sets its content type.
  const message = new Response(body, { headers: new Headers(options.headers) });
  const isBuffered = body !== null && !(body instanceof ReadableStream);
  const bytes = isBuffered ? new Uint8Array(await message.arrayBuffer()) : undefined;
  const headers = {
    "accept-encoding": "gzip",
    ...Object.fromEntries(message.headers),
    ...(bytes && { "content-length": String(bytes.length) }),
    // For DELETE and OPTIONS, node:http would otherwise send a stream without any framing.
    ...(body instanceof ReadableStream &&
      !message.headers.has("content-length") && { "transfer-encoding": "chunked" }),
  };
  const requestOptions = {
    ...(await connectionOptions(url, options)),
    method,
    headers,
    ...(signal && { signal }),
  };
  return await new Promise((resolve, reject) => {
    const request = (url.protocol === "https:" ? https : http).request(
      url,
      requestOptions,
      resolve,
    );
    // If the server responds without reading a streamed body, the rest would stay in the buffers.
    request.once("response", (incoming) =>
      incoming.once("end", () => {
        if (!request.writableEnded) request.destroy();
      }),
    );
    request.on("error", (error) => {
      // A host with several addresses fails with an AggregateError that has no message.
      const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
      reject(signal?.aborted ? signal.reason : first);
    });
    if (body instanceof ReadableStream)
      pipeline(Readable.from(body, { objectMode: false }), request, () => {});
    else request.end(bytes);
  });
}

function toResponse(incoming: IncomingMessage, { decompress = true }: FetchOptions): Response {
  const { statusCode: status = 0, statusMessage: statusText = "" } = incoming;
  const headers = toHeaders(incoming);
  if (BODYLESS_STATUSES.has(status)) {
    incoming.resume();
    return new Response(null, { status, statusText, headers });
  }
  const isGzipped = decompress && headers.get("content-encoding") === "gzip";
  // Errors surface when the body is read.
  const body = isGzipped ? pipeline(incoming, createGunzip(), () => {}) : incoming;
  return new Response(Readable.toWeb(body) as unknown as ReadableStream, {
    status,
    statusText,
    headers,
  });
}

/** Keeps all values of repeated headers, some of which Node's `headers` drops. */
function toHeaders({ rawHeaders }: IncomingMessage): Headers {
  const headers = new Headers();
  for (let offset = 0; offset < rawHeaders.length; offset += 2)
    headers.append(rawHeaders[offset]!, rawHeaders[offset + 1]!);
  return headers;
}
