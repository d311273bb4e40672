/**
 * Deduplicates pushes by `Idempotency-Key`: a retry after a lost response or a sender crash is
 * acknowledged but not stored. The cache is per process. If another process gets the retry, queries
 * deduplicate the entries.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Meter } from "../../ports/meter.ts";

export const BATCH_HEADER = "Idempotency-Key";

/** The cache holds between this many keys and twice as many. */
const BATCHES_MAX = 20_000;
const ID_CHARS_MAX = 128;

export class IdempotencyCache {
  readonly #meter: Meter;
  readonly #inFlight = new Map<string, Promise<unknown>>();
  #newer = new Set<string>();
  #older = new Set<string>();

  constructor(meter: Meter) {
    this.#meter = meter;
  }

  /** Only fully stored pushes are remembered, and a retry must have the same bytes. */
  async once(
    { tenant, id, bytes }: { tenant: Tenant; id: string | null; bytes: Uint8Array },
    store: () => Promise<unknown>,
  ): Promise<unknown> {
    if (id === null || id === "" || id.length > ID_CHARS_MAX) return await store();
    const key = [tenant, id, bytes.length, crc32c(bytes)].join("\n");
    const first = this.#inFlight.get(key);
    if (first !== undefined || this.#newer.has(key) || this.#older.has(key)) {
      this.#meter.count("lokits_repeated_batches_total", 1, { tenant });
      return await first;
    }
    const storing = store();
    this.#inFlight.set(key, storing);
    try {
      await storing;
      if (this.#newer.size >= BATCHES_MAX) {
        this.#older = this.#newer;
        this.#newer = new Set();
      }
      this.#newer.add(key);
      return undefined;
    } finally {
      this.#inFlight.delete(key);
    }
  }
}
