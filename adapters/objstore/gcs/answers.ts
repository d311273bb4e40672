/** What Google Cloud Storage answers, as objects, writes and failures of ours. */
import { fromUtf8 } from "../../../core/lib/bytes/text.ts";
import { ABSENT, RemoteFailure } from "../../../core/storage/objstore/failure.ts";
import type { Written } from "../../../core/storage/objstore/wire.ts";
import type { Answer } from "../request.ts";

export interface Resource {
  readonly name: string;
  readonly size?: string;
  readonly updated?: string;
  readonly crc32c?: string;
  readonly metadata?: Readonly<Record<string, string>>;
}

/** A token that has ended is renewed by the next try. */
export function failureOf({ status, bytes }: Answer, hasToken: boolean): RemoteFailure {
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
    // An answer of something between us and Google.
  }
  if (status === 401 && hasToken) return new RemoteFailure("ExpiredToken", status, message);
  if (status === 404 && /bucket does not exist/i.test(message)) code = "NoSuchBucket";
  if (status === 404 && /^No such object: /.test(message)) code = ABSENT;
  return new RemoteFailure(code, status, message);
}

export function writtenOf(answer: Answer): Written {
  return { crc32c: resourceOf(answer).crc32c, opaqueEtag: true };
}

export function resourceOf(answer: Answer): Partial<Resource> {
  return jsonOf(answer) as Partial<Resource>;
}

export function jsonOf({ bytes }: Answer): object {
  try {
    const json: unknown = JSON.parse(fromUtf8(bytes));
    if (typeof json === "object" && json !== null) return json;
  } catch {
    // Said below.
  }
  throw new RemoteFailure("IncompleteBody", 0, `${bytes.length} bytes are no JSON`);
}

export function timeOf(text: string | undefined): { modifiedMs?: number } {
  const modifiedMs = Date.parse(text ?? "");
  return Number.isNaN(modifiedMs) ? {} : { modifiedMs };
}
