/**
 * Errors as answers: the kind gives the status, the text is for the user. Of what is not the user's
 * doing the answer tells only what cannot hold a secret; the rest is for the log.
 */
import { BadRequest, Bug, Corrupt, LimitExceeded, Unavailable } from "../../model/errors.ts";
import type { Level } from "../../ports/logger.ts";
import { redact } from "../telemetry/redact.ts";
import { sizedResponse } from "./responses.ts";

/** Status of nginx, and of Loki, for a client that went away. */
const CLIENT_CLOSED = 499;

export interface Answer {
  readonly status: number;
  readonly text: string;
  /** How loudly it is logged; undefined for what is only the user's mistake. */
  readonly level?: Level;
  /** Seconds after which the client may try again. */
  readonly retryAfter?: number;
}

/**
 * What failed behind the query frontend. The answer is that of the cause, but for the newline at its
 * end.
 */
export class BehindFrontend extends Error {
  override readonly name = "BehindFrontend";

  constructor(cause: unknown) {
    super("failed behind the query frontend", { cause });
  }
}

/** What failed, wherever it did. */
export function causeOf(error: unknown): unknown {
  return error instanceof BehindFrontend ? error.cause : error;
}

export function answerOf(error: unknown): Answer {
  if (error instanceof BehindFrontend) {
    const { cause } = error;
    const answer = answerOf(cause);
    if (cause instanceof LimitExceeded && cause.atFrontend) return answer;
    return { ...answer, text: `${answer.text}\n` };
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
    return { status: 503, text: redact(error.message), level: "warn" };
  }
  if (error instanceof Corrupt) return { status: 500, text: redact(error.message), level: "error" };
  if (error instanceof Bug) {
    return { status: 500, text: `internal error: ${error.message}`, level: "error" };
  }
  return { status: 500, text: "internal error, see the log of this server", level: "error" };
}

/** A plain text answer, the text as it is. */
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
