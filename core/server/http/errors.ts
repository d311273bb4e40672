/**
 * Maps errors to HTTP responses. For server errors the response contains only text that cannot hold
 * a secret; the details go to the log.
 */

import { redact } from "../../config/redact.ts";
import { BadRequest, Bug, Corrupt, LimitExceeded, Unavailable } from "../../model/errors.ts";
import type { Level } from "../../ports/logger.ts";
import { sizedResponse } from "./responses.ts";

/** The non-standard status that nginx and Loki use when the client disconnects. */
const CLIENT_CLOSED = 499;
/** The shortest delay before a retry. Clients add their own backoff. */
const UNAVAILABLE_RETRY_SECONDS = 1;

export interface HttpError {
  readonly status: number;
  readonly text: string;
  /** The log level. It is undefined for client errors. */
  readonly level?: Level;
  /** Seconds after which the client may try again. */
  readonly retryAfter?: number;
}

/**
 * Wraps an error that occurred while a query was executing, as opposed to being validated. Loki
 * ends the messages of such errors with a newline, so this wrapper adds one to the cause's
 * response.
 */
export class DownstreamError extends Error {
  override readonly name = "BehindFrontend";

  constructor(cause: unknown) {
    super("failed behind the query frontend", { cause });
  }
}

export function unwrapDownstreamError(error: unknown): unknown {
  return error instanceof DownstreamError ? error.cause : error;
}

/** Chooses the status, response text and log level for an error. */
export function toHttpError(error: unknown): HttpError {
  if (error instanceof DownstreamError) {
    const { cause } = error;
    const httpError = toHttpError(cause);
    // Loki checks such a limit in the query frontend itself, so its message has no newline.
    if (cause instanceof LimitExceeded && cause.atFrontend) return httpError;
    return { ...httpError, text: `${httpError.text}\n` };
  }
  if (error instanceof BadRequest) {
    const { status, message: text, retryAfter } = error;
    return retryAfter === undefined ? { status, text } : { status, text, retryAfter };
  }
  if (isNamed(error, "TimeoutError")) {
    return {
      status: 504,
      text: "Request timed out, decrease the duration of the request or add more label matchers (prefer exact match over regex match) to reduce the amount of data processed.",
    };
  }
  if (isNamed(error, "AbortError")) {
    return { status: CLIENT_CLOSED, text: "The request was cancelled by the client." };
  }
  if (error instanceof Unavailable) {
    return {
      status: 503,
      text: redact(error.message),
      level: "warn",
      retryAfter: UNAVAILABLE_RETRY_SECONDS,
    };
  }
  if (error instanceof Corrupt) return { status: 500, text: redact(error.message), level: "error" };
  if (error instanceof Bug) {
    return { status: 500, text: `internal error: ${error.message}`, level: "error" };
  }
  return { status: 500, text: "internal error, see the log of this server", level: "error" };
}

/** Creates a plain text response without appending a newline. */
export function textResponse(status: number, text: string): Response {
  return sizedResponse(text, {
    status,
    headers: {
      "Content-Type": "text/plain; charset=utf-8",
      "X-Content-Type-Options": "nosniff",
    },
  });
}

function isNamed(error: unknown, name: string): boolean {
  return error instanceof Error && error.name === name;
}
