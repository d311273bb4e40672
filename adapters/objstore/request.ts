/** The HTTP request helper that the fetch-based object store drivers share. */

import { fromUtf8 } from "../../core/lib/bytes/text.ts";
import type { Fetch } from "../../core/lib/net/transport.ts";
import { readBody } from "../../core/storage/objstore/body.ts";
import type { Attempt } from "../../core/storage/objstore/driver.ts";
import {
  NO_RESPONSE,
  RemoteFailure,
  throwIfSubrequestLimit,
} from "../../core/storage/objstore/failure.ts";

export interface BufferedResponse {
  readonly ok: boolean;
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Uint8Array;
}

const EMPTY = new Uint8Array(0);

/**
 * Sends one request, without retries, and buffers the response whatever its status. Calls
 * `progress` as data arrives. Throws RemoteFailure if no complete response arrives.
 */
export async function request(
  url: URL,
  { signal, progress }: Pick<Attempt, "signal" | "progress">,
  init: RequestInit,
  send: Fetch = fetch,
): Promise<BufferedResponse> {
  try {
    const response = await send(url.href, { redirect: "manual", ...init, signal });
    const { ok, status, headers } = response;
    // A 5xx response does not count as progress.
    const onProgress = status < 500 ? progress : () => {};
    onProgress();
    const length = init.method === "HEAD" ? null : headers.get("content-length");
    const size = length === null ? undefined : Number(length);
    const bytes = response.body
      ? await readBody(iterateChunks(response.body), size, onProgress)
      : EMPTY;
    return { ok, status, headers, bytes };
  } catch (error) {
    if (error instanceof RemoteFailure) throw error;
    throwIfSubrequestLimit(error);
    // Keep only the message, since the error may contain the request. Node puts the reason in
    // `cause`.
    const cause = error instanceof TypeError && error.cause instanceof Error ? error.cause : error;
    const { code, message } = cause as { code?: unknown; message?: string };
    // Not every runtime names the host that it could not reach.
    const text = message?.includes(url.hostname) ? message : `${url.host}: ${message}`;
    throw new RemoteFailure(typeof code === "string" ? code : "NoAnswer", NO_RESPONSE, text);
  }
}

/**
 * Iterates over a stream's chunks. The iterator is hand-written because an async generator
 * allocates several more promises per chunk.
 */
function iterateChunks(stream: ReadableStream<Uint8Array>): AsyncIterable<Uint8Array> {
  const reader = stream.getReader();
  const iterator: AsyncIterator<Uint8Array> = {
    next: () => reader.read() as Promise<IteratorResult<Uint8Array>>,
    return: async () => ({ done: true, value: await reader.cancel().catch(() => undefined) }),
  };
  return { [Symbol.asyncIterator]: () => iterator };
}

/**
 * Returns the response's XML, or throws if the closing tag of `name` is missing. A truncated
 * listing would otherwise look like a shorter one.
 */
export function readCompleteXml({ bytes }: Pick<BufferedResponse, "bytes">, name: string): string {
  const xml = fromUtf8(bytes);
  if (xml.trimEnd().endsWith(`</${name}>`)) return xml;
  const text = `${bytes.length} bytes are not a valid ${name}`;
  throw new RemoteFailure("IncompleteBody", NO_RESPONSE, text);
}

export function parseModified(text: string | undefined): { modifiedMs?: number } {
  const modifiedMs = Date.parse(text ?? "");
  return Number.isNaN(modifiedMs) ? {} : { modifiedMs };
}
