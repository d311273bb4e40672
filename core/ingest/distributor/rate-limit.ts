/** The ingestion rate limit: one token bucket per tenant, charged once per push. */

import { TokenBucket } from "../../lib/concurrency/token-bucket.ts";
import { LimitExceeded } from "../../model/errors.ts";
import type { Limits } from "../../model/limits.ts";
import { evictOldest } from "../../model/maps.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Clock } from "../../ports/clock.ts";

/** The maximum number of tracked tenants. An evicted tenant starts again with a full bucket. */
const MAX_BUCKETS = 50_000;

export class RateLimiter {
  readonly #buckets = new Map<Tenant, TokenBucket>();
  readonly #clock: Clock;
  readonly #countDistributors: () => number;

  /**
   * `distributors` returns the number of distributors that divide a tenant's rate under the global
   * strategy.
   */
  constructor(clock: Clock, distributors: () => number = () => 1) {
    this.#clock = clock;
    this.#countDistributors = distributors;
  }

  /** Throws LimitExceeded (429) if the push exceeds the tenant's available tokens. */
  take(tenant: Tenant, limits: Limits, push: { lines: number; bytes: number }): void {
    const rate = this.#getLocalRate(limits);
    const isAllowed = this.#getOrCreateBucket(tenant, limits).take(
      push.bytes,
      { rate, burst: limits.ingestionBurstBytes },
      this.#clock.ticksMs(),
    );
    if (isAllowed) return;
    throw new LimitExceeded(
      "ingestion_rate_mb",
      `Ingestion rate limit exceeded for user ${tenant} (limit: ${Math.trunc(rate)} bytes/sec) while ` +
        `attempting to ingest '${push.lines}' lines totaling '${push.bytes}' bytes, reduce log volume or ` +
        "contact your Loki administrator to see if the limit can be increased",
      { status: 429 },
    );
  }

  #getLocalRate(limits: Limits): number {
    if (limits.ingestionRateStrategy === "local") return limits.ingestionRateBytes;
    return limits.ingestionRateBytes / Math.max(1, this.#countDistributors());
  }

  #getOrCreateBucket(tenant: Tenant, limits: Limits): TokenBucket {
    const existing = this.#buckets.get(tenant);
    if (existing !== undefined) return existing;
    const bucket = new TokenBucket(limits.ingestionBurstBytes, this.#clock.ticksMs());
    this.#buckets.set(tenant, bucket);
    evictOldest(this.#buckets, MAX_BUCKETS);
    return bucket;
  }
}
