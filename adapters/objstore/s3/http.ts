/** One signed request by `fetch`, its answer or its failure. */

import type { Fetch } from "../../../core/lib/net/transport.ts";
import type { Clock } from "../../../core/ports/clock.ts";
import type { Digests } from "../../../core/ports/digests.ts";
import {
  codeForStatus,
  hasExpiredKeys,
  RemoteFailure,
} from "../../../core/storage/objstore/failure.ts";
import type { AwsCredentials } from "../../../core/storage/objstore/s3-credentials.ts";
import type { S3Settings } from "../../../core/storage/objstore/s3-settings.ts";
import type { Attempt, ObjectPlace } from "../../../core/storage/objstore/wire.ts";
import { type Answer, request } from "../request.ts";
import { textOf } from "../xml.ts";
import { type Query, urlOf } from "./address.ts";
import { Signer, UNSIGNED_PAYLOAD } from "./sign.ts";

export interface SigningWorld {
  readonly clock: Clock;
  readonly credentials: AwsCredentials;
  readonly digests: Digests;
  readonly fetch?: Fetch;
}

export interface Call {
  readonly query?: Query;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

export interface Reply {
  readonly headers: Headers;
  readonly bytes: Uint8Array;
}

const EMPTY_SHA256 = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
const DEFAULT_REGION = "us-east-1";
/** A refusal by a service whose clock differs by more may be about the time; one to HEAD does not say so. */
const SKEW_MS = 4 * 60_000;

export class SignedHttp {
  readonly #settings: S3Settings;
  readonly #world: SigningWorld;
  readonly #signer: Signer;
  /** Buckets that turned out to be in another region than the configured one. */
  readonly #regions = new Map<string, string>();
  /** How far the service's clock is ahead of ours, learnt when it refuses our time. */
  #aheadMs = 0;

  constructor(settings: S3Settings, world: SigningWorld) {
    this.#settings = settings;
    this.#world = world;
    this.#signer = new Signer("s3", world.digests);
  }

  /** Throws RemoteFailure for every status but 2xx. A wrong region or time is corrected once. */
  async send(
    method: string,
    place: ObjectPlace,
    attempt: Attempt,
    { query = {}, headers = {}, body }: Call = {},
  ): Promise<Reply> {
    const { credentials, clock, fetch } = this.#world;
    const keys = await credentials.keys();
    for (let isRepeat = false; ; isRepeat = true) {
      const region = this.#regions.get(place.bucket) ?? this.#settings.region ?? DEFAULT_REGION;
      const url = urlOf(this.#settings, region, place, query);
      const timeMs = clock.nowMs() + this.#aheadMs;
      const bodyHash = this.#bodyHash(url, body);
      const signed = this.#signer.sign(
        { method, url, headers, bodyHash },
        { keys, region, timeMs },
      );
      // Bytes are to come as they are stored. Not signed, because proxies change it.
      signed["accept-encoding"] = "identity";
      const init = {
        method,
        headers: signed,
        body: (body ?? null) as Uint8Array<ArrayBuffer> | null,
      };
      const answer = await request(url, attempt, init, fetch);
      if (answer.ok) return answer;
      const failure = failureOf(method, answer);
      if (hasExpiredKeys(failure)) credentials.expired(keys);
      const isCorrected =
        this.#correctRegion(answer, place.bucket, region) || this.#correctClock(answer, timeMs);
      if (isRepeat || !isCorrected) throw failure;
    }
  }

  #bodyHash(url: URL, body: Uint8Array | undefined): string {
    if (body === undefined) return EMPTY_SHA256;
    return url.protocol === "https:" ? UNSIGNED_PAYLOAD : this.#world.digests.sha256Hex(body);
  }

  #correctRegion({ status, headers, bytes }: Answer, bucket: string, used: string): boolean {
    if (status !== 301 && status !== 307 && status !== 400) return false;
    const region =
      headers.get("x-amz-bucket-region") ?? textOf(new TextDecoder().decode(bytes), "Region") ?? "";
    // It becomes part of a host name.
    if (region === used || !/^[a-z0-9-]+$/.test(region)) return false;
    this.#regions.set(bucket, region);
    return true;
  }

  #correctClock({ status, headers }: Answer, usedMs: number): boolean {
    const serverMs = Date.parse(headers.get("date") ?? "");
    if ((status !== 400 && status !== 403) || !(Math.abs(serverMs - usedMs) > SKEW_MS))
      return false;
    this.#aheadMs = serverMs - this.#world.clock.nowMs();
    return true;
  }
}

/** The failure that an answer tells of. Those to HEAD have no body, and only their status. */
export function failureOf(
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
  const place = status === 301 && region ? `the bucket is in region ${region}` : undefined;
  const message = place ?? textOf(xml, "Message") ?? "";
  return new RemoteFailure(textOf(xml, "Code") ?? codeForStatus(method, status), status, message);
}
