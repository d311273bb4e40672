/**
 * Resource limits for the serverless worker, in which all concurrent requests share 128 MB of
 * memory and CPU time is limited.
 */

import type { Limits, LimitsProvider } from "../../core/model/limits.ts";
import type { Schema } from "../../core/model/schema.ts";
import type { Tenant } from "../../core/model/tenant.ts";

const MB = 2 ** 20;

/** The size of the in-memory chunk cache. */
export const CACHE_BYTES = 16 * MB;
/** After reading this many bytes, a query returns a partial page with a cursor for continuing. */
export const MAX_QUERY_PAGE_BYTES = 64 * MB;
/** The maximum size of a push. Concurrent pushes may total twice as much. */
export const MAX_PUSH_BYTES = 4 * MB;

const DEFAULT_MAX_QUERY_BYTES_READ = 512 * MB;
const MAX_QUERY_MEMORY_BYTES = 32 * MB;

/**
 * Wraps the configured tenant limits, capping query memory and adding a default limit on the bytes
 * that a query reads.
 */
export class EdgeLimits implements LimitsProvider {
  readonly #limits: LimitsProvider;
  readonly #storesMetadata: boolean;
  readonly #cache = new WeakMap<Limits, Limits>();

  /**
   * `discovered` is the schema detected in the bucket, if none was configured. Unless it is v13,
   * structured metadata is disallowed, because older chunk formats would drop it.
   */
  constructor(limits: LimitsProvider, discovered?: Schema) {
    this.#storesMetadata = discovered === undefined || discovered.at(-1)?.schema === "v13";
    this.#limits = limits;
  }

  overridden(): Iterable<Tenant> {
    return this.#limits.overridden?.() ?? [];
  }

  forTenant(tenant: Tenant): Limits {
    const configured = this.#limits.forTenant(tenant);
    return this.#cache.getOrInsertComputed(configured, () => ({
      ...configured,
      allowStructuredMetadata: configured.allowStructuredMetadata && this.#storesMetadata,
      // For both limits, a configured 0 means unlimited.
      maxQueryBytesRead: configured.maxQueryBytesRead || DEFAULT_MAX_QUERY_BYTES_READ,
      maxQueryMemoryBytes: Math.min(
        configured.maxQueryMemoryBytes || Infinity,
        MAX_QUERY_MEMORY_BYTES,
      ),
    }));
  }
}

/** Limits the reads (`spans`) and bytes in flight for a query. A worker has six connections. */
export const PREFETCH_LIMITS = { spans: 6, bytes: 8 * MB };
/** The memory budget for open index files. */
export const INDEX_BYTES = 16 * MB;
/**
 * The most work that one cron run takes on. Cloudflare allows a run 30 s of CPU time and, by
 * default, 10,000 subrequests. Each staged push costs two subrequests, and each chunk costs one.
 */
export const CRON_RUN_BUDGET = { pushes: 2000, bytes: 12 * MB, streams: 4000 };
/** The pending pushes of a tenant that a query reads: twice what a cron run stores. */
export const MAX_QUERIED_BACKLOG = { pushes: 4000, bytes: 24 * MB };
/** How long an index listing is cached. It is short because other worker instances write the index. */
export const LISTING_TTL_MS = 1000;
