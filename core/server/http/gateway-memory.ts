/**
 * Bounds the memory of the requests that pass through the gateway. Bodies are streamed, but each one
 * fills some buffers while its receiver stalls, so their number must be limited.
 */

import type { MemoryHolder } from "../../lib/concurrency/memory-budget.ts";
import { unlessAborted } from "../../lib/concurrency/unless-aborted.ts";
import type { Clock } from "../../ports/clock.ts";

/** The memory of a request's objects and of its two connections. */
const REQUEST_BYTES = 32 << 10;
/** The most that the runtime buffers of one body. */
const MAX_BUFFERED_BYTES = 2 << 20;
/** How long a response may wait for memory. */
const RESPONSE_WAIT_MS = 10_000;

/**
 * Calls `forward` if there is memory for the request, and reserves memory for the response until
 * the client has read it. Throws MemoryExhausted otherwise.
 */
export async function forwardWithinMemory(
  request: Request,
  forward: () => Promise<Response>,
  { memory, clock }: { memory: MemoryHolder; clock: Clock },
): Promise<Response> {
  // Accessing `request.body` would make the runtime buffer it, even if the request is rejected.
  const hasBody = request.method !== "GET" && request.method !== "HEAD";
  const requestBytes = REQUEST_BYTES + (hasBody ? estimateBufferedBytes(request) : 0);
  const response = await memory.createReservation().use((reservation) => {
    reservation.reserve(requestBytes);
    return forward();
  });
  const { body } = response;
  if (body === null || request.method === "HEAD") return response;
  const responseBytes = estimateBufferedBytes(response);
  // A small response goes straight into the socket's buffer.
  if (responseBytes <= REQUEST_BYTES) return response;
  const { signal } = request;
  const reservation = memory.createReservation();
  try {
    await reservation.reserveWhenAvailable(responseBytes, { clock, ms: RESPONSE_WAIT_MS, signal });
  } catch (error) {
    await body.cancel();
    throw error;
  }
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  // An aborted pipe still waits for its pending write, which a disconnected client never reads.
  const piped = body.pipeTo(writable, { signal }).catch(() => {});
  void unlessAborted(signal, piped).then(() => reservation.close());
  return new Response(readable, response);
}

function estimateBufferedBytes({ headers }: Request | Response): number {
  return Math.min(Number(headers.get("content-length") ?? MAX_BUFFERED_BYTES), MAX_BUFFERED_BYTES);
}
