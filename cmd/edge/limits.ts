/** What a request may cost where all of them share 128 MB and little time. A configuration may say less, and more. */
import type { Limits, LimitsProvider } from "../../core/model/limits.ts";
import type { Tenant } from "../../core/model/tenant.ts";

const MB = 2 ** 20;

/** Bytes of chunks that stay in memory for the next query. */
export const CACHE_BYTES = 16 * MB;
/** Bytes of lines and chunks after which a page of a query ends, with a cursor. */
export const PAGE_BYTES = 64 * MB;
/** Bytes of a push; all that are being taken may have twice as many. */
export const PUSH_BYTES = 4 * MB;

const QUERY_BYTES_READ = 512 * MB;
const QUERY_MEMORY = 32 * MB;

export class EdgeLimits implements LimitsProvider {
  readonly #limits: LimitsProvider;
  readonly #known = new WeakMap<Limits, Limits>();

  constructor(limits: LimitsProvider) {
    this.#limits = limits;
  }

  overridden(): Iterable<Tenant> {
    return this.#limits.overridden?.() ?? [];
  }

  of(tenant: Tenant): Limits {
    const given = this.#limits.of(tenant);
    let own = this.#known.get(given);
    if (own === undefined) {
      own = {
        ...given,
        maxQueryBytesRead: given.maxQueryBytesRead || QUERY_BYTES_READ,
        maxQueryMemoryBytes: Math.min(given.maxQueryMemoryBytes || Infinity, QUERY_MEMORY),
      };
      this.#known.set(given, own);
    }
    return own;
  }
}

/** What a scan fetches ahead: a worker has six connections at once. */
export const FETCH = { spans: 6, bytes: 8 * MB };
/** Of index files that stay open. */
export const INDEX_BYTES = 16 * MB;
/** What one round stores at most: a trigger has 30 s of processor time and by default 10,000 requests, two for a push and one for a chunk. */
export const ROUND = { pushes: 2000, bytes: 12 * MB, streams: 4000 };
/** How long a list of index files is believed: another isolate makes them, and nobody else has their lines. */
export const LISTING_MS = 1000;
