/** Parses Google Cloud Storage responses. */
import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import type { WriteResult } from "../../../core/storage/objstore/driver.ts";
import { ABSENT, RemoteFailure } from "../../../core/storage/objstore/failure.ts";
import type { BufferedResponse } from "../request.ts";

/** The fields of a GCS object resource that the driver uses. */
export interface Resource {
  readonly name: string;
  readonly size?: string;
  readonly updated?: string;
  readonly crc32c?: string;
  readonly metadata?: Readonly<Record<string, string>>;
}

/**
 * Converts an error response to a RemoteFailure. A 401 for a request with a token becomes
 * ExpiredToken, so that the request is retried with a new token.
 */
export function parseFailure(
  { status, bytes }: BufferedResponse,
  hasToken: boolean,
): RemoteFailure {
  const text = fromUtf8(bytes);
  let message = text.slice(0, 200);
  let code = `HTTP${status}`;
  try {
    const { error } = JSON.parse(text) as {
      error: { message?: string; errors?: { reason?: string }[] };
    };
    message = error.message ?? message;
    code = error.errors?.[0]?.reason ?? code;
  } catch {
    // The body is not Google's JSON, for example because a proxy sent it. Keep the raw text.
  }
  if (status === 401 && hasToken) return new RemoteFailure("ExpiredToken", status, message);
  if (status === 404 && /bucket does not exist/i.test(message)) code = "NoSuchBucket";
  if (status === 404 && /^No such object: /.test(message)) code = ABSENT;
  return new RemoteFailure(code, status, message);
}

export function parseWriteResult(response: BufferedResponse): WriteResult {
  return { crc32c: parseResource(response).crc32c, opaqueEtag: true };
}

export function parseResource(response: BufferedResponse): Partial<Resource> {
  return parseJsonBody(response) as Partial<Resource>;
}

export function parseJsonBody({ bytes }: BufferedResponse): object {
  try {
    const json: unknown = JSON.parse(fromUtf8(bytes));
    if (typeof json === "object" && json !== null) return json;
  } catch {
    // Reported below.
  }
  // Status 0 means that no complete response arrived.
  throw new RemoteFailure("IncompleteBody", 0, `${bytes.length} bytes are not valid JSON`);
}
