/** Sends HTTP requests verbatim, for tests of input that normal clients would normalize. */
import { connect } from "node:net";

export interface RawRequest {
  readonly method: string;
  /** The path and query string, sent exactly as given. */
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | undefined;
}

export interface RawResponse {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
}

/** Sends the request on a new connection and reads until the server closes it. */
export async function rawRequest(url: string, request: RawRequest): Promise<RawResponse> {
  const { hostname, port, host } = new URL(url);
  const { method, path, headers = {}, body = "" } = request;
  const allHeaders = { Host: host, Connection: "close", ...headers };
  const size = Buffer.byteLength(body);
  const lines = Object.entries(allHeaders).map(([name, value]) => `${name}: ${value}\r\n`);
  if (size > 0 || method === "POST") lines.push(`Content-Length: ${size}\r\n`);
  const bytes = await new Promise<Buffer>((resolve, reject) => {
    const buffers: Buffer[] = [];
    const socket = connect(Number(port), hostname, () => {
      socket.write(`${method} ${path} HTTP/1.1\r\n${lines.join("")}\r\n${body}`);
    });
    socket.on("data", (buffer: Buffer) => buffers.push(buffer));
    socket.on("close", () => resolve(Buffer.concat(buffers)));
    socket.on("error", reject);
  });
  return parseResponse(bytes);
}

function parseResponse(bytes: Buffer): RawResponse {
  const headersEnd = bytes.indexOf("\r\n\r\n");
  const [statusLine = "", ...lines] = bytes
    .subarray(0, headersEnd)
    .toString("latin1")
    .split("\r\n");
  const headers = new Headers(
    lines.map((line) => {
      const colon = line.indexOf(":");
      return [line.slice(0, colon), line.slice(colon + 1).trim()];
    }),
  );
  const body = bytes.subarray(headersEnd + 4);
  const isChunked = headers.get("transfer-encoding")?.toLowerCase() === "chunked";
  const text = (isChunked ? decodeChunked(body) : body).toString("utf8");
  return { status: Number(statusLine.split(" ")[1]), headers, text };
}

function decodeChunked(chunked: Buffer): Buffer {
  const buffers: Buffer[] = [];
  for (let offset = 0; offset < chunked.length;) {
    const sizeLineEnd = chunked.indexOf("\r\n", offset);
    const size = Number.parseInt(chunked.subarray(offset, sizeLineEnd).toString("latin1"), 16);
    // The size is 0 for the last chunk, and NaN for malformed input.
    if (!(size > 0)) break;
    buffers.push(chunked.subarray(sizeLineEnd + 2, sizeLineEnd + 2 + size));
    // Both the size line and the data end with a two-byte CRLF.
    offset = sizeLineEnd + 2 + size + 2;
  }
  return Buffer.concat(buffers);
}
