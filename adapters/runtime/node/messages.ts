/**
 * Converts between `node:http` messages and the standard Request and Response. Hono's Node adapter
 * is not used, because it cannot disconnect clients that stop reading while sparing those that wait
 * for a slow query.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { setImmediate } from "node:timers/promises";

interface ReadOptions {
  readonly maxBodyBytes: number;
  /** Aborted when the client has gone. */
  readonly signal: AbortSignal;
}

/** Matches a bracketed IPv6 address, or a name or IPv4 address, with an optional port. */
const HOST = /^(\[[\da-f:.]+\]|[\w.~-]+)(:\d*)?$/i;

/** Returns the request, or an error response if it is invalid or unsupported. */
export function toRequest(
  incoming: IncomingMessage,
  { maxBodyBytes, signal }: ReadOptions,
): Request | Response {
  const { method = "GET", url: target = "/" } = incoming;
  const headers = toHeaders(incoming);
  const host = headers.get("host") || "localhost";
  const url = target.startsWith("/") ? `http://${host}${target}` : target;
  if (!HOST.test(host) || !URL.canParse(url))
    return plainResponse(400, "400 Bad Request: malformed Host header\n");
  if ((headers.get("transfer-encoding") ?? "chunked").toLowerCase() !== "chunked")
    return plainResponse(400, "400 Bad Request: unsupported transfer encoding\n");
  // The Request constructor would throw, because the Fetch standard forbids TRACE.
  if (method === "TRACE") return new Response(null, { status: 405 });
  const size = Number(headers.get("content-length"));
  if (size > maxBodyBytes) return new Response(null, { status: 413 });
  const hasBody =
    method !== "GET" && method !== "HEAD" && (size > 0 || headers.has("transfer-encoding"));
  const body = hasBody ? toBodyStream(incoming) : null;
  return new Request(url, { method, headers, signal, body, duplex: "half" } as RequestInit);
}

export function plainResponse(status: number, text: string): Response {
  return new Response(text, {
    status,
    headers: { "Content-Length": `${Buffer.byteLength(text)}` },
  });
}

/** Keeps all values of repeated headers, some of which Node's `headers` drops. */
export function toHeaders({ rawHeaders }: IncomingMessage): Headers {
  const headers = new Headers();
  for (let offset = 0; offset < rawHeaders.length; offset += 2)
    headers.append(rawHeaders[offset]!, rawHeaders[offset + 1]!);
  return headers;
}

/** Reads lazily. Cancelling leaves the connection open for the error response. */
function toBodyStream(incoming: IncomingMessage): ReadableStream<Uint8Array> {
  const pieces = incoming.iterator({ destroyOnReturn: false });
  return new ReadableStream(
    {
      async pull(controller) {
        const { done, value } = await pieces.next();
        if (done) controller.close();
        else controller.enqueue(new Uint8Array(value.buffer, value.byteOffset, value.length));
      },
    },
    { highWaterMark: 0 },
  );
}

interface WriteOptions {
  /** The timeout of each write; 0 disables it. */
  readonly writeMs: number;
  readonly signal: AbortSignal;
}

/** A slow client must read this much within each write timeout. */
const PIECE_BYTES = 1 << 18;

/**
 * Writes a Response to the client, and never rejects. If the body fails, the connection is
 * destroyed, so that the client cannot mistake a partial body for a complete one.
 */
export async function sendResponse(
  { status, headers, body }: Response,
  outgoing: ServerResponse,
  options: WriteOptions,
): Promise<void> {
  const { req: incoming } = outgoing;
  const write = async (bytes: Uint8Array) => {
    for (let offset = 0; offset < bytes.length; offset += PIECE_BYTES)
      await writePiece(bytes.subarray(offset, offset + PIECE_BYTES), outgoing, options);
    // Yield, since writes to a fast client complete without returning to the event loop.
    await setImmediate();
  };
  try {
    outgoing.statusCode = status;
    for (const [name, value] of headers) outgoing.appendHeader(name, value);
    if (incoming.method === "HEAD") await body?.cancel();
    else await body?.pipeTo(new WritableStream({ write }), { signal: options.signal });
    outgoing.end();
    // Discard the unread request body, which would block the connection's next request.
    incoming.removeAllListeners("readable").resume();
  } catch {
    outgoing.destroy();
  }
}

function writePiece(
  piece: Uint8Array,
  outgoing: ServerResponse,
  { writeMs, signal }: WriteOptions,
): Promise<void> {
  return new Promise((resolve) => {
    signal.throwIfAborted();
    const timer = writeMs > 0 ? setTimeout(() => outgoing.destroy(), writeMs) : undefined;
    const finish = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", finish);
      resolve();
    };
    signal.addEventListener("abort", finish);
    outgoing.write(piece, finish);
  });
}
