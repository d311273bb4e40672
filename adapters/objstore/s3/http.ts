/** Sends signed S3 requests, correcting for a wrong region or clock skew. */

import { sha256Hex } from "../../../core/lib/bytes/digest.ts";
import type { Fetch } from "../../../core/lib/net/transport.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { Attempt, ObjectLocation } from "../../../core/storage/objstore/driver.ts";
import {
  codeForStatus,
  hasExpiredKeys,
  RemoteFailure,
} from "../../../core/storage/objstore/failure.ts";
import type { AwsCredentials } from "../../../core/storage/objstore/s3-credentials.ts";
import type { S3Settings } from "../../../core/storage/objstore/s3-settings.ts";
import { type BufferedResponse, request } from "../request.ts";
import { elementText } from "../xml.ts";
import { Signer, UNSIGNED_PAYLOAD } from "./sign.ts";
import { buildUrl, type Query } from "./url.ts";

export interface SigningDeps {
  readonly clock: Clock;
  readonly credentials: AwsCredentials;
  readonly fetch?: Fetch;
}

export interface S3RequestOptions {
  readonly query?: Query;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

export interface S3Response {
  readonly headers: Headers;
  readonly bytes: Uint8Array;
}

const EMPTY_SHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
const DEFAULT_REGION = "us-east-1";
/**
 * If a request is rejected and the server's clock differs from ours by more than this, clock skew
 * is assumed to be the cause. The error code cannot be used, because HEAD responses have none.
 */
const MAX_CLOCK_SKEW_MS = 4 * 60_000;

export class SignedHttp {
  readonly #settings: S3Settings;
  readonly #deps: SigningDeps;
  readonly #signer: Signer;
  /** Buckets that turned out to be in another region than the configured one. */
  readonly #regions = new Map<string, string>();
  /** How far the server's clock is ahead of ours, learned from a rejected request. */
  #clockOffsetMs = 0;

  constructor(settings: S3Settings, deps: SigningDeps) {
    this.#settings = settings;
    this.#deps = deps;
    this.#signer = new Signer("s3");
  }

  /**
   * Sends a request, and throws RemoteFailure unless the status is 2xx. If the response reveals a
   * wrong region or clock skew, the request is corrected and sent once more.
   */
  async send(
    method: string,
    location: ObjectLocation,
    attempt: Attempt,
    { query = {}, headers = {}, body }: S3RequestOptions = {},
  ): Promise<S3Response> {
    const { credentials, clock, fetch } = this.#deps;
    const keys = await credentials.keys();
    for (let isRetry = false; ; isRetry = true) {
      const region = this.#regions.get(location.bucket) ?? this.#settings.region ?? DEFAULT_REGION;
      const url = buildUrl(this.#settings, region, location, query);
      const timeMs = clock.nowMs() + this.#clockOffsetMs;
      const bodyHash = this.#bodyHash(url, body);
      const signed = this.#signer.sign(
        { method, url, headers, bodyHash },
        { keys, region, timeMs },
      );
      // Request the bytes as stored. The header is unsigned because proxies change it.
      signed["accept-encoding"] = "identity";
      const init = {
        method,
        headers: signed,
        body: (body ?? null) as Uint8Array<ArrayBuffer> | null,
      };
      const response = await request(url, attempt, init, fetch);
      if (response.ok) return response;
      const failure = parseFailure(method, response);
      if (hasExpiredKeys(failure)) credentials.expired(keys);
      const isCorrected =
        this.#correctRegion(response, location.bucket, region) ||
        this.#correctClock(response, timeMs);
      if (isRetry || !isCorrected) throw failure;
    }
  }

  #bodyHash(url: URL, body: Uint8Array | undefined): string {
    if (body === undefined) return EMPTY_SHA256;
    return url.protocol === "https:" ? UNSIGNED_PAYLOAD : sha256Hex(body);
  }

  /**
   * Records the bucket's real region if the response names a different one. Returns whether it did.
   */
  #correctRegion(
    { status, headers, bytes }: BufferedResponse,
    bucket: string,
    signedRegion: string,
  ): boolean {
    if (status !== 301 && status !== 307 && status !== 400) return false;
    const region =
      headers.get("x-amz-bucket-region") ??
      elementText(new TextDecoder().decode(bytes), "Region") ??
      "";
    // Validate the region, because it will be inserted into a host name.
    if (region === signedRegion || !/^[a-z0-9-]+$/.test(region)) return false;
    this.#regions.set(bucket, region);
    return true;
  }

  /**
   * Records the offset of the server's clock if skew explains the rejection. Returns whether it
   * did.
   */
  #correctClock({ status, headers }: BufferedResponse, signedAtMs: number): boolean {
    const serverMs = Date.parse(headers.get("date") ?? "");
    // A missing Date header gives NaN, which counts as no skew.
    const isSkewed = Math.abs(serverMs - signedAtMs) > MAX_CLOCK_SKEW_MS;
    const isRejection = status === 400 || status === 403;
    if (!isRejection || !isSkewed) return false;
    this.#clockOffsetMs = serverMs - this.#deps.clock.nowMs();
    return true;
  }
}

/** Parses an error response. HEAD responses have only a status. */
export function parseFailure(
  method: string,
  {
    status,
    headers,
    bytes,
  }: {
    status: number;
    headers: Headers;
    bytes: Uint8Array;
  },
): RemoteFailure {
  const xml = new TextDecoder().decode(bytes);
  const region = headers.get("x-amz-bucket-region");
  const regionHint = status === 301 && region ? `the bucket is in region ${region}` : undefined;
  const message = regionHint ?? elementText(xml, "Message") ?? "";
  return new RemoteFailure(
    elementText(xml, "Code") ?? codeForStatus(method, status),
    status,
    message,
  );
}
