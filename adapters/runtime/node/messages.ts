/**
 * Between the messages of `node:http` and the standard's Request and Response. Hono's own bridge does not tell who waits
 * for whom, and a client that takes no more of an answer is to be cut off while one that waits for a query is not.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import { setImmediate } from "node:timers/promises";

interface Reading {
  readonly bodyBytesMax: number;
  /** Aborted when the client has gone. */
  readonly signal: AbortSignal;
}

const HOST = /^(\[[\da-f:.]+\]|[\w.~-]+)(:\d*)?$/i;

/** The request, or the answer to one that the standard has no form for. */
export function requestOf(
  incoming: IncomingMessage,
  { bodyBytesMax, signal }: Reading,
): Request | Response {
  const { method = "GET", url: target = "/" } = incoming;
  const headers = headersOf(incoming);
  const host = headers.get("host") || "localhost";
  const url = target.startsWith("/") ? `http://${host}${target}` : target;
  if (!HOST.test(host) || !URL.canParse(url))
    return plainResponse(400, "400 Bad Request: malformed Host header\n");
  if ((headers.get("transfer-encoding") ?? "chunked").toLowerCase() !== "chunked")
    return plainResponse(400, "400 Bad Request: unsupported transfer encoding\n");
  if (method === "TRACE") return new Response(null, { status: 405 });
  const size = Number(headers.get("content-length"));
  if (size > bodyBytesMax) return new Response(null, { status: 413 });
  const hasBody =
    method !== "GET" && method !== "HEAD" && (size > 0 || headers.has("transfer-encoding"));
  const body = hasBody ? bodyOf(incoming) : null;
  return new Request(url, { method, headers, signal, body, duplex: "half" } as RequestInit);
}

export function plainResponse(status: number, text: string): Response {
  return new Response(text, {
    status,
    headers: { "Content-Length": `${Buffer.byteLength(text)}` },
  });
}

/** With all values of a header that came twice: Node's own table drops some. */
export function headersOf({ rawHeaders }: IncomingMessage): Headers {
  const headers = new Headers();
  for (let at = 0; at < rawHeaders.length; at += 2)
    headers.append(rawHeaders[at]!, rawHeaders[at + 1]!);
  return headers;
}

/** Read only when it is asked for. Who stops reading leaves the connection open, for the answer that says why. */
function bodyOf(incoming: IncomingMessage): ReadableStream<Uint8Array> {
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

interface Writing {
  /** How long a client may take for a piece; 0 for ever. */
  readonly writeMs: number;
  readonly signal: AbortSignal;
}

/** A slow client shows by each piece of this size that it is still there. */
const PIECE_BYTES = 1 << 18;

/** Never rejects: a body that fails cuts the connection, so that no client takes a part for the whole. */
export async function sendResponse(
  { status, headers, body }: Response,
  outgoing: ServerResponse,
  writing: Writing,
): Promise<void> {
  const { req: incoming } = outgoing;
  const write = async (bytes: Uint8Array) => {
    for (let at = 0; at < bytes.length; at += PIECE_BYTES)
      await writePiece(bytes.subarray(at, at + PIECE_BYTES), outgoing, writing);
    // To a quick client a piece is written at once, with no turn for anybody else.
    await setImmediate();
  };
  try {
    outgoing.statusCode = status;
    for (const [name, value] of headers) outgoing.appendHeader(name, value);
    if (incoming.method === "HEAD") await body?.cancel();
    else await body?.pipeTo(new WritableStream({ write }), { signal: writing.signal });
    outgoing.end();
    // What nobody read stands before the connection's next request.
    incoming.removeAllListeners("readable").resume();
  } catch {
    outgoing.destroy();
  }
}

function writePiece(
  piece: Uint8Array,
  outgoing: ServerResponse,
  { writeMs, signal }: Writing,
): Promise<void> {
  return new Promise((resolve) => {
    signal.throwIfAborted();
    const late = writeMs > 0 ? setTimeout(() => outgoing.destroy(), writeMs) : undefined;
    const over = () => {
      clearTimeout(late);
      signal.removeEventListener("abort", over);
      resolve();
    };
    signal.addEventListener("abort", over);
    outgoing.write(piece, over);
  });
}
