/**
 * `fetch` over `node:http`, for Node and Deno, and past Bun's limit on requests in flight.
 * The `fetch` of Node and Deno takes neither certificates nor a proxy in a way that both know,
 * always unpacks, and hides the code by which a caller knows a broken connection.
 */

import http, { type IncomingMessage } from "node:http";
import https from "node:https";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import type { Transport } from "../../../core/lib/net/transport.ts";
import { headersOf } from "./messages.ts";
import { connectionOptions } from "./transport.ts";

export interface FetchOptions extends RequestInit, Transport {
  /** False leaves a body as it was sent. */
  readonly decompress?: boolean;
}

const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const REDIRECTS_MAX = 20;
const WITHOUT_BODY = new Set([204, 205, 304]);

export async function nodeFetch(address: string, given: FetchOptions): Promise<Response> {
  let url = new URL(address);
  let options = given;
  for (let count = 0; count <= REDIRECTS_MAX; count++) {
    const answer = await send(url, options);
    const {
      statusCode = 0,
      headers: { location },
    } = answer;
    if (options.redirect === "manual" || location === undefined || !REDIRECTS.has(statusCode))
      return responseOf(answer, options);
    answer.destroy();
    if (options.redirect === "error") throw new Error(`${url.origin} redirects the request`);
    const next = new URL(location, url);
    options = redirected(options, statusCode, next.origin === url.origin);
    url = next;
  }
  throw new Error(`${url.origin} redirects more than ${REDIRECTS_MAX} times`);
}

/** As the Fetch standard has it: credentials stay with their origin, and some statuses make a GET of a POST. */
function redirected(options: FetchOptions, status: number, isSameOrigin: boolean): FetchOptions {
  const headers = new Headers(options.headers);
  if (!isSameOrigin)
    for (const name of ["authorization", "proxy-authorization", "cookie", "host"])
      headers.delete(name);
  const isGet =
    status === 303 ? options.method !== "HEAD" : status < 303 && options.method === "POST";
  if (!isGet) return { ...options, headers };
  for (const name of ["type", "length", "encoding"]) headers.delete(`content-${name}`);
  return { ...options, headers, method: "GET", body: null };
}

async function send(url: URL, options: FetchOptions): Promise<IncomingMessage> {
  const { method = "GET", body = null, signal } = options;
  // A Response makes bytes of every kind of body, and says their type.
  const message = new Response(body, { headers: new Headers(options.headers) });
  const isWhole = body !== null && !(body instanceof ReadableStream);
  const bytes = isWhole ? new Uint8Array(await message.arrayBuffer()) : undefined;
  const headers = {
    "accept-encoding": "gzip",
    ...Object.fromEntries(message.headers),
    ...(bytes && { "content-length": String(bytes.length) }),
    // For DELETE and OPTIONS, node:http would otherwise send a stream without any framing.
    ...(body instanceof ReadableStream &&
      !message.headers.has("content-length") && { "transfer-encoding": "chunked" }),
  };
  const how = {
    ...(await connectionOptions(url, options)),
    method,
    headers,
    ...(signal && { signal }),
  };
  return await new Promise((resolve, reject) => {
    const request = (url.protocol === "https:" ? https : http).request(url, how, resolve);
    request.on("error", (error) => {
      // A name of several addresses fails with an error for each, and with no words of its own.
      const first: unknown = error instanceof AggregateError ? error.errors[0] : error;
      reject(signal?.aborted ? signal.reason : first);
    });
    if (body instanceof ReadableStream) pipeline(Readable.from(body), request, () => {});
    else request.end(bytes);
  });
}

function responseOf(answer: IncomingMessage, { decompress = true }: FetchOptions): Response {
  const { statusCode: status = 0, statusMessage: statusText = "" } = answer;
  const headers = headersOf(answer);
  if (WITHOUT_BODY.has(status)) {
    answer.resume();
    return new Response(null, { status, statusText, headers });
  }
  const isPacked = decompress && headers.get("content-encoding") === "gzip";
  // Whoever reads the body is told of a failure.
  const body = isPacked ? pipeline(answer, createGunzip(), () => {}) : answer;
  return new Response(Readable.toWeb(body) as unknown as ReadableStream, {
    status,
    statusText,
    headers,
  });
}
