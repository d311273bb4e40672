/** A request that failed: what the service called it, and whether another try may do better. */
import { LimitExceeded } from "../../model/errors.ts";

/** No answer came, so no status: the connection failed, or the server was silent. */
export const NO_ANSWER = 0;

/** The code of bytes that came whole and wrong. */
export const DAMAGED = "ChecksumMismatch";

/** The store itself said that there is no such object. Adapters translate their service's code to this one. */
export const ABSENT = "NoSuchKey";

/** The request was not sent, because there was nothing to authenticate it with. */
export const NO_CREDENTIALS = "NoCredentials";

export class RemoteFailure extends Error {
  override readonly name = "RemoteFailure";
  /** The service's word, such as `SlowDown`, or the system's, such as `ECONNRESET`. */
  readonly code: string;
  /** Of HTTP, or NO_ANSWER. */
  readonly status: number;

  constructor(code: string, status: number, message = "", options: { cause?: unknown } = {}) {
    super(message === "" || message === code ? code : `${code}: ${message}`, options);
    this.code = code;
    this.status = status;
  }
}

/** `slow` is another try at a lower rate. */
export type Cure = "retry" | "slow" | "none";

const SLOW = new Set([
  "SlowDown",
  "Throttling",
  "ThrottlingException",
  "ThrottledException",
  "RequestThrottled",
  "RequestLimitExceeded",
  "TooManyRequests",
  "TooManyRequestsException",
  "BandwidthLimitExceeded",
]);

/** Codes with a status below 500 that pass: damage on the way, a clock set right, keys made anew, a race. */
const PASSING = new Set([
  "BadDigest",
  "ConditionalRequestConflict",
  "ExpiredToken",
  "ExpiredTokenException",
  "IncompleteBody",
  "InvalidDigest",
  "OperationAborted",
  "RequestExpired",
  "RequestTimeTooSkewed",
  "RequestTimeout",
  "TokenRefreshRequired",
  "XAmzContentChecksumMismatch",
  "XAmzContentSHA256Mismatch",
]);

export function cureOf({ code, status }: RemoteFailure): Cure {
  if (SLOW.has(code) || status === 429 || status === 503) return "slow";
  if (status === NO_ANSWER || status === 408 || PASSING.has(code)) return "retry";
  return status >= 500 && status !== 501 ? "retry" : "none";
}

/** The status alone proves nothing: a proxy without a route and a missing bucket give 404 too. */
export function isAbsent(error: unknown): boolean {
  return error instanceof RemoteFailure && error.status === 404 && error.code === ABSENT;
}

/** The code of a response that names none. A response to HEAD has no body, so its status has to do. */
export function codeForStatus(method: string, status: number): string {
  return method === "HEAD" && status === 404 ? ABSENT : `HTTP${status}`;
}

/** Hides a token service's code and status, which must never be read as a statement about an object. */
export function credentialFailure(message: string, isTransient: boolean): RemoteFailure {
  return new RemoteFailure(NO_CREDENTIALS, isTransient ? NO_ANSWER : 401, message);
}

export function isTaken(error: unknown): boolean {
  return error instanceof RemoteFailure && error.status === 412;
}

/** Another write of the same name came between. */
export function isConflict(error: unknown): error is RemoteFailure {
  return error instanceof RemoteFailure && error.status === 409;
}

/** A range that begins past the end. */
export function isPastEnd(error: unknown): boolean {
  return error instanceof RemoteFailure && error.status === 416;
}

export function hasExpiredKeys({ code }: RemoteFailure): boolean {
  return ["ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired"].includes(code);
}

/** Cloudflare refuses all further calls of an invocation once it has made too many, so a retry cannot help. */
export function throwIfSubrequestLimit(error: unknown): void {
  if (!/too many (subrequests|api requests by single worker)/i.test(String(error))) return;
  throw new LimitExceeded(
    "limits.subrequests",
    "the worker needs more requests to the bucket than one invocation may make: raise limits.subrequests in wrangler.toml, or query fewer streams or a shorter range",
  );
}
