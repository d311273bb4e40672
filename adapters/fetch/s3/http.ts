/** One signed request by `fetch`, its answer or its failure. */
import type { Clock } from "../../../core/ports/clock.ts";
import { codeForStatus, RemoteFailure } from "../../../core/remote/failure.ts";
import type { Attempt } from "../../../core/remote/wire.ts";
import { request } from "../request.ts";
import { textOf } from "../xml.ts";
import type { Credentials } from "./credentials.ts";
import { sha256Hex, sign, UNSIGNED_PAYLOAD } from "./sign.ts";

export interface Call {
  readonly method: string;
  readonly url: URL;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

export interface Reply {
  readonly headers: Headers;
  readonly bytes: Uint8Array;
}

const SKEWED = new Set(["RequestTimeTooSkewed", "RequestExpired", "RequestInTheFuture"]);
const EXPIRED = new Set(["ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired"]);
const EMPTY = new Uint8Array(0);

export class SignedHttp {
  readonly #credentials: Credentials;
  readonly #region: string;
  readonly #clock: Clock;
  /** How far the service's clock is ahead of ours, learnt when it refuses our time. */
  #aheadMs = 0;

  constructor(credentials: Credentials, region: string, clock: Clock) {
    this.#credentials = credentials;
    this.#region = region;
    this.#clock = clock;
  }

  /** Throws RemoteFailure for every status but 2xx. */
  async send({ method, url, headers = {}, body }: Call, attempt: Attempt): Promise<Reply> {
    const keys = await this.#credentials.keys(attempt.signal);
    const bodyHash = url.protocol === "https:" ? UNSIGNED_PAYLOAD : await sha256Hex(body ?? EMPTY);
    const how = {
      keys,
      region: this.#region,
      service: "s3",
      timeMs: this.#clock.nowMs() + this.#aheadMs,
    };
    const signed = await sign({ method, url, headers, bodyHash }, how);
    const answer = await request(url, attempt, {
      method,
      // Bytes are to come as they are stored.
      headers: { ...signed, "accept-encoding": "identity" },
      ...(body !== undefined && { body: body as Uint8Array<ArrayBuffer> }),
    });
    if (answer.ok) return answer;
    const failure = failureOf(method, answer);
    if (EXPIRED.has(failure.code)) this.#credentials.expired(keys);
    if (SKEWED.has(failure.code)) this.#setClock(answer.headers.get("date"));
    throw failure;
  }

  #setClock(date: string | null): void {
    const serverMs = Date.parse(date ?? "");
    if (!Number.isNaN(serverMs)) this.#aheadMs = serverMs - this.#clock.nowMs();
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
