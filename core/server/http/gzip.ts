/**
 * Compresses responses for clients that accept gzip. Short responses are left alone, and so are
 * streamed lines, which must not wait for a compressor block to fill.
 */
import type { Handler, Method, Route } from "./route.ts";

/** Smaller responses are not compressed, because they fit in one packet anyway. */
const MIN_COMPRESSED_BODY_BYTES = 1400;

/** Wraps a route so that its responses of the given content types are compressed. */
export function withGzip(
  route: Route,
  compressible: readonly string[] = ["application/json"],
): Route {
  const entries = Object.entries(route.methods) as [Method, Handler][];
  const methods = entries.map(([method, handler]): [Method, Handler] => [
    method,
    async (call) => {
      const response = await handler(call);
      const type = response.headers.get("content-type") ?? "";
      if (!compressible.some((text) => type.startsWith(text))) return response;
      response.headers.append("Vary", "Accept-Encoding");
      return acceptsGzip(call.request) ? await compressResponse(response) : response;
    },
  ]);
  return { ...route, methods: Object.fromEntries(methods) };
}

/** Parses `Accept-Encoding` values such as `gzip, deflate, br`, `gzip;q=0` and `*`. */
export function acceptsGzip({ headers }: Request): boolean {
  const weights = new Map<string, number>();
  for (const item of (headers.get("accept-encoding") ?? "").split(",")) {
    const [name = "", ...parameters] = item.split(";").map((part) => part.trim().toLowerCase());
    const weight = parameters.find((text) => text.startsWith("q="))?.slice(2) ?? "1";
    weights.set(name, Number.parseFloat(weight));
  }
  return (weights.get("gzip") ?? weights.get("*") ?? 0) > 0;
}

/** Compresses the body unless it is too short. Only its start is buffered to find that out. */
async function compressResponse(response: Response): Promise<Response> {
  const { status, headers, body } = response;
  if (body === null) return response;
  const reader = body.getReader();
  const buffered: Uint8Array<ArrayBuffer>[] = [];
  let size = 0;
  let done = false;
  while (!done && size < MIN_COMPRESSED_BODY_BYTES) {
    const next = await reader.read();
    done = next.done;
    if (next.value !== undefined) {
      buffered.push(next.value as Uint8Array<ArrayBuffer>);
      size += next.value.length;
    }
  }
  if (size < MIN_COMPRESSED_BODY_BYTES)
    return new Response(new Blob(buffered), { status, headers });
  headers.set("Content-Encoding", "gzip");
  headers.delete("Content-Length");
  const uncompressed = new ReadableStream<Uint8Array<ArrayBuffer>>({
    async pull(controller) {
      const piece = buffered.shift() ?? (await reader.read()).value;
      if (piece === undefined) controller.close();
      else controller.enqueue(piece as Uint8Array<ArrayBuffer>);
    },
    cancel: (reason) => reader.cancel(reason),
  });
  return new Response(uncompressed.pipeThrough(new CompressionStream("gzip")), { status, headers });
}
