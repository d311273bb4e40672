/** Builds text, JSON and chunked responses with Loki's content types. */

import { utf8 } from "../../lib/bytes/text.ts";
import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";

export type Headers = Readonly<Record<string, string>>;

/** Loki spells the JSON content type in three ways, depending on the route. We match it exactly. */
export const JSON_TYPE = {
  /** Used for log streams, labels, series and index statistics. */
  upperCaseCharset: "application/json; charset=UTF-8",
  /** Used for metric results and status pages. */
  noCharset: "application/json",
  /** Used for `format_query` and for instant log queries. */
  lowerCaseCharset: "application/json; charset=utf-8",
} as const;

/** Sets `Content-Length`, so that later code can get the size without reading the body. */
export function sizedResponse(
  text: string,
  { status = 200, headers }: { status?: number; headers: Headers },
): Response {
  const bytes = utf8(text);
  return new Response(bytes, {
    status,
    headers: { ...headers, "Content-Length": String(bytes.length) },
  });
}

export function jsonResponse(
  text: string,
  type: (typeof JSON_TYPE)[keyof typeof JSON_TYPE],
  status = 200,
  headers: Headers = {},
): Response {
  return sizedResponse(text, { status, headers: { "Content-Type": type, ...headers } });
}

/**
 * Builds a response from pieces of text. A single piece is sent with a `Content-Length`. Several
 * pieces are streamed as they are produced.
 */
export function chunkedResponse(
  pieces: Iterator<string>,
  type: string,
  extraHeaders: Headers = {},
): Response {
  const headers = { "Content-Type": type, ...extraHeaders };
  const first = pieces.next();
  if (first.done) return sizedResponse("", { headers });
  const second = pieces.next();
  if (second.done) return sizedResponse(first.value, { headers });
  const encoder = new TextEncoder();
  const ready = [first.value, second.value];
  const body = new ReadableStream<Uint8Array>({
    pull(controller) {
      const piece = ready.shift() ?? nextPiece(pieces);
      if (piece === undefined) controller.close();
      else controller.enqueue(encoder.encode(piece));
    },
  });
  return new Response(body, { headers });
}

const PIECE_BYTES = 1 << 20;

/** Like `chunkedResponse`, for a body that is already encoded. */
export function bytesResponse(bytes: Uint8Array, type: string, extraHeaders: Headers): Response {
  const headers = { "Content-Type": type, ...extraHeaders };
  if (bytes.length <= PIECE_BYTES) {
    const sized = { ...headers, "Content-Length": String(bytes.length) };
    return new Response(bytes as Uint8Array<ArrayBuffer>, { headers: sized });
  }
  let offset = 0;
  const body = new ReadableStream<Uint8Array>({
    pull(controller) {
      if (offset >= bytes.length) controller.close();
      else controller.enqueue(bytes.subarray(offset, (offset += PIECE_BYTES)));
    },
  });
  return new Response(body, { headers });
}

function nextPiece(pieces: Iterator<string>): string | undefined {
  const next = pieces.next();
  return next.done ? undefined : next.value;
}

/**
 * Charges `bytes` to `memory` until a streamed response has been read or its client has left. Slow
 * clients then delay new queries, instead of filling the process with their results.
 */
export function chargeUntilSent(
  response: Response,
  { method, signal }: Request,
  memory: MemoryHolder,
  bytes: number,
): Response {
  // The runtime neither reads nor cancels the body of a HEAD response.
  const isStreamed = !response.headers.has("Content-Length") && method !== "HEAD";
  if (!isStreamed || response.body === null || signal.aborted) return response;
  const reader = response.body.getReader();
  const cancel = () => void reader.cancel().catch(() => {});
  const reservation = memory.createReservation();
  const release = () => {
    signal.removeEventListener("abort", cancel);
    reservation.close();
  };
  reservation.forceReserve(bytes);
  signal.addEventListener("abort", cancel);
  reader.closed.then(release, release);
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await reader.read();
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel,
  });
  return new Response(body, response);
}
