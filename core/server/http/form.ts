/**
 * Reads request bodies and parameters. URL-encoded POST parameters take precedence over those in
 * the URL.
 */
import { parseMediaType } from "../../ingest/codec/body.ts";
import { concatBytes } from "../../lib/compress/concat.ts";
import { waitAtMost } from "../../lib/concurrency/timeout.ts";
import { quote } from "../../lib/go/quote.ts";
import { BadRequest, LimitExceeded, Unavailable } from "../../model/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { parseRequestUrl } from "./request-url.ts";
import type { HttpSettings } from "./services.ts";

/** The size limit of a URL-encoded body, the same as in Go's net/http. */
const MAX_FORM_BYTES = 10 * 1024 * 1024;

const MAX_PARAMETERS = 10_000;

/** The parameters whose values are LogQL. */
const LOGQL_PARAMETERS = ["query", "search", "match", "match[]"];

/** The combined body and URL parameters of a request. */
export class Form {
  readonly #sources: readonly URLSearchParams[];

  /** Earlier sources take precedence. */
  constructor(...sources: URLSearchParams[]) {
    this.#sources = sources;
  }

  /** Returns the parameter's first value, or "" if it is absent. */
  get(name: string): string {
    for (const source of this.#sources) {
      const value = source.get(name);
      if (value !== null) return value;
    }
    return "";
  }

  /** Returns a form in which the parameter has this value. */
  with(name: string, value: string): Form {
    return new Form(new URLSearchParams({ [name]: value }), ...this.#sources);
  }

  all(name: string): string[] {
    return this.#sources.flatMap((source) => source.getAll(name));
  }
}

/** The size and time limits for reading a body. */
export interface BodyReadDeps {
  readonly clock: Clock;
  readonly settings: Pick<HttpSettings, "maxQueryBodyBytes" | "readTimeoutMs">;
}

/** Thrown when the client stops sending its body. The connection must then be closed. */
class StalledBodyError extends Unavailable {}

/** No agent sends a larger body, and it is not worth receiving only to discard it. */
const MAX_DISCARDED_BYTES = 1 << 30;

/**
 * Whether an error's response must close the connection. Otherwise the listener discards the unread
 * body: closing would fail the client's write, and it might never see the response.
 */
export function mustCloseConnection({ headers }: Request, error: unknown): boolean {
  if (error instanceof StalledBodyError) return true;
  return Number(headers.get("content-length")) > MAX_DISCARDED_BYTES;
}

/**
 * Reads the parameters. A URL-encoded body has Go's size limit; any other body is only checked for
 * size.
 */
export async function readForm(request: Request, { clock, settings }: BodyReadDeps): Promise<Form> {
  const urlParameters = parseParameters(parseRequestUrl(request).search.slice(1));
  if (request.method !== "POST") return new Form(urlParameters);
  const type = request.headers.get("content-type") ?? "";
  if (type === "" || parseMediaType(type) !== "application/x-www-form-urlencoded") {
    await readBodyWithTimeout(request, settings.maxQueryBodyBytes, {
      clock,
      ms: settings.readTimeoutMs,
      tooLargeError: () => new BadRequest("http: request body too large", { status: 413 }),
    });
    return new Form(urlParameters);
  }
  const bytes = await readBodyWithTimeout(request, MAX_FORM_BYTES, {
    clock,
    ms: settings.readTimeoutMs,
    tooLargeError: () => new BadRequest("http: POST too large"),
  });
  return new Form(parseParameters(new TextDecoder().decode(bytes)), urlParameters);
}

/**
 * Rejects invalid separators and escapes here, since they would otherwise surface as confusing
 * query errors.
 */
function parseParameters(text: string): URLSearchParams {
  if (text.split("&", MAX_PARAMETERS + 1).length > MAX_PARAMETERS)
    throw new BadRequest(`too many parameters, the limit is ${MAX_PARAMETERS}`);
  if (text.includes(";")) throw new BadRequest("invalid semicolon separator in query");
  // Finds a `%` that lacks its two hex digits, along with up to two characters for the message.
  const invalidEscape = /%(?![\da-f]{2}).{0,2}/i.exec(text);
  if (invalidEscape !== null) throw new BadRequest(`invalid URL escape ${quote(invalidEscape[0])}`);
  // Invalid UTF-8 appears as an escaped non-ASCII byte, or as the U+FFFD that replaced a raw byte.
  if (/%[89a-f]|\ufffd/i.test(text)) rejectInvalidUtf8(text);
  return new URLSearchParams(text);
}

/**
 * Throws if a LogQL parameter has invalid UTF-8. Decoding turns such bytes into U+FFFD, so the
 * query would silently search for the wrong text.
 */
function rejectInvalidUtf8(text: string): void {
  // An explicitly escaped U+FFFD is valid.
  const parameters = new URLSearchParams(text.replace(/%ef%bf%bd/gi, "?"));
  for (const value of LOGQL_PARAMETERS.flatMap((name) => parameters.getAll(name))) {
    const before = value.split("\ufffd", 1)[0]!;
    if (before.length === value.length) continue;
    const lines = before.split("\n");
    const column = [...lines.at(-1)!].length + 1;
    throw new BadRequest(
      `parse error at line ${lines.length}, col ${column}: invalid UTF-8 encoding`,
    );
  }
}

export interface ReadBytesOptions {
  /** Creates the error for a body that is too large. */
  readonly tooLargeError?: (bytes: number) => Error;
  /** Reserves memory before this many more bytes are buffered. It may throw to reject the body. */
  readonly reserveBody?: (bytes: number) => void;
}

/**
 * Like `readBytes`, but throws if the body takes longer than `ms` milliseconds. An `ms` of 0
 * disables the timeout.
 */
export async function readBodyWithTimeout(
  request: Request,
  maxBytes: number,
  options: ReadBytesOptions & { clock: Clock; ms: number },
): Promise<Uint8Array<ArrayBuffer>> {
  const { clock, ms } = options;
  const { signal } = request;
  signal.throwIfAborted();
  const timeout = { clock, ms: ms > 0 ? ms : Infinity, signal };
  const bytes = await waitAtMost(timeout, readBytes(request, maxBytes, options));
  if (bytes !== undefined) return bytes;
  signal.throwIfAborted();
  throw new StalledBodyError(
    `the body of the request did not come within ${ms / 1000}s (server.http_server_read_timeout)`,
  );
}

/** Reads the body, and rejects an oversized one without buffering more than the limit. */
async function readBytes(
  request: Request,
  maxBytes: number,
  options: ReadBytesOptions = {},
): Promise<Uint8Array<ArrayBuffer>> {
  const { tooLargeError = (bytes) => createTooLargeError(bytes, maxBytes), reserveBody } = options;
  const contentLength = Number(request.headers.get("content-length") ?? Number.NaN);
  if (contentLength > maxBytes) throw tooLargeError(contentLength);
  if (contentLength > 0) reserveBody?.(contentLength);
  // Fast path: a body of known size needs no joining of pieces.
  if (!Number.isNaN(contentLength)) return new Uint8Array(await request.arrayBuffer());
  if (request.body === null) return new Uint8Array(0);
  const pieces: Uint8Array[] = [];
  let size = 0;
  // Leaving the loop cancels the rest of a rejected body.
  for await (const piece of request.body) {
    size += piece.length;
    if (size > maxBytes) throw tooLargeError(size);
    reserveBody?.(piece.length);
    pieces.push(piece);
  }
  // A single piece may be a view of a buffer that the runtime owns.
  if (pieces.length === 1) return new Uint8Array(pieces[0]!);
  return concatBytes(pieces, size) as Uint8Array<ArrayBuffer>;
}

function createTooLargeError(bytes: number, maxBytes: number): LimitExceeded {
  return new LimitExceeded(
    "max_recv_msg_size",
    `request body too large: ${bytes} bytes, limit ${maxBytes} (distributor.max_recv_msg_size)`,
    { status: 413 },
  );
}
