/** Object store request failures, and the decision whether to retry them. */
import { LimitExceeded, Unavailable } from "../../model/errors.ts";

/** The status when the connection failed or timed out. */
export const NO_RESPONSE = 0;

/** The code for a complete body with a wrong checksum. */
export const CHECKSUM_MISMATCH = "ChecksumMismatch";

/**
 * The code for an object that the store reports as missing. Drivers translate their provider's code
 * to this one.
 */
export const ABSENT = "NoSuchKey";

/** The code for a request that was not sent because no credentials were available. */
export const NO_CREDENTIALS = "NoCredentials";

/** One failed request to an object store, in a form common to all providers. */
export class RemoteFailure extends Error {
  override readonly name = "RemoteFailure";
  /** The service's error code, such as `SlowDown`, or the system's, such as `ECONNRESET`. */
  readonly code: string;
  /** The HTTP status, or NO_RESPONSE. */
  readonly status: number;

  constructor(code: string, status: number, message = "", options: { cause?: unknown } = {}) {
    super(message === "" || message === code ? code : `${code}: ${message}`, options);
    this.code = code;
    this.status = status;
  }
}

/**
 * What to do after a failure: "retry" after a backoff, retry and also "slow" the request rate, or
 * give up ("none").
 */
export type RetryDecision = "retry" | "slow" | "none";

const THROTTLING_CODES = new Set([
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

/**
 * Transient errors below status 500: corruption in transit, clock skew, expired credentials and
 * races.
 */
const TRANSIENT_CODES = new Set([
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

export function decideRetry({ code, status }: RemoteFailure): RetryDecision {
  if (THROTTLING_CODES.has(code) || status === 429 || status === 503) return "slow";
  if (status === NO_RESPONSE || status === 408 || TRANSIENT_CODES.has(code)) return "retry";
  // Status 501 (Not Implemented) will not change on a retry.
  return status >= 500 && status !== 501 ? "retry" : "none";
}

/**
 * Whether the object does not exist. Status 404 is not enough, since a misrouted proxy or a missing
 * bucket also returns it.
 */
export function isAbsent(error: unknown): boolean {
  return error instanceof RemoteFailure && error.status === 404 && error.code === ABSENT;
}

/**
 * Returns a fallback code for a response without one. A HEAD response has no body, so its 404 is
 * taken to mean a missing object.
 */
export function codeForStatus(method: string, status: number): string {
  return method === "HEAD" && status === 404 ? ABSENT : `HTTP${status}`;
}

/**
 * Creates the failure for a failed credential fetch. The token service's own status is dropped, so
 * that its 404 is not mistaken for a missing object.
 */
export function credentialFailure(message: string, isTransient: boolean): RemoteFailure {
  return new RemoteFailure(NO_CREDENTIALS, isTransient ? NO_RESPONSE : 401, message);
}

/**
 * Whether a store or disk is working, but denies access to this object: it is archived, locked or
 * not permitted. A retry will not help until the operator acts.
 */
export function isObjectRefused(error: unknown): error is Unavailable {
  if (!(error instanceof Unavailable)) return false;
  const { cause } = error;
  if (!(cause instanceof RemoteFailure)) return /\b(EACCES|EPERM)\b/.test(error.message);
  // Azure reports archived and immutable blobs with 409.
  return [403, 409].includes(cause.status) && decideRetry(cause) === "none";
}

export function isPreconditionFailed(error: unknown): boolean {
  return error instanceof RemoteFailure && error.status === 412;
}

/** A concurrent write to the same key interfered. */
export function isConflict(error: unknown): error is RemoteFailure {
  return error instanceof RemoteFailure && error.status === 409;
}

/** Whether the requested range starts past the end of the object. */
export function isPastEnd(error: unknown): boolean {
  return error instanceof RemoteFailure && error.status === 416;
}

/** Whether the service rejected the request's temporary credentials as expired. */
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
