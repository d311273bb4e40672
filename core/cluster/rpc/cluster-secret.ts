/**
 * Lets cluster members authenticate each other. From their shared secret it derives short-lived
 * tokens for calls, and keys for encrypting gossip. The secret itself is never sent.
 */

import { equalDigests, hmacSha256 } from "../../lib/bytes/digest.ts";
import { utf8 } from "../../lib/bytes/text.ts";
import type { Clock } from "../../ports/clock.ts";

/** The HTTP header and gRPC metadata key that carries a member's token. */
export const MEMBER_HEADER = "x-lokits-member";

const MIN_SECRET_LENGTH = 20;
/**
 * How long a token is valid. Tokens expire because a call may leak one to an unrelated host that
 * has taken over a former member's address.
 */
const TOKEN_MINUTES = 10;

export class ClusterSecret {
  readonly #secrets: readonly string[];
  readonly #clock: Pick<Clock, "nowMs">;

  /**
   * `text` has one secret per line. The first secret signs tokens and any secret can verify them,
   * which allows rotation without downtime.
   */
  constructor(text: string, clock: Pick<Clock, "nowMs">) {
    this.#secrets = text.trim().split(/\s*\n\s*/);
    this.#clock = clock;
    if (this.#secrets.some(({ length }) => length < MIN_SECRET_LENGTH)) {
      throw new Error(
        `a cluster secret needs at least ${MIN_SECRET_LENGTH} characters; create one with: openssl rand -hex 32`,
      );
    }
  }

  token(): string {
    return sign(this.#secrets[0]!, this.#minute());
  }

  verify(token: string | null | undefined): boolean {
    if (!token) return false;
    // A token is `minute.signature`. The negated comparison below also rejects NaN.
    const minute = Number.parseInt(token, 10);
    if (!(Math.abs(minute - this.#minute()) <= TOKEN_MINUTES)) return false;
    return this.#secrets.some((secret) => equalDigests(utf8(sign(secret, minute)), utf8(token)));
  }

  /** Derives one AES-256 gossip key from each secret. The first key is used for encryption. */
  gossipKeys(): Uint8Array<ArrayBuffer>[] {
    return this.#secrets.map((secret) => hmacSha256(secret, "lokits gossip"));
  }

  #minute(): number {
    return Math.floor(this.#clock.nowMs() / 60_000);
  }
}

function sign(secret: string, minute: number): string {
  return `${minute}.${(hmacSha256(secret, `lokits member ${minute}`)).toHex()}`;
}
