/**
 * Pushes that name themselves by `Idempotency-Key`. One that comes again, because its answer was lost or its sender was
 * killed, is answered and not stored. This process remembers them; where another gets the repeat its lines are still the
 * same entries (core/storage/chunk/entry-equality.ts), of which queries give one.
 */
import { crc32c } from "../../lib/bytes/crc32c.ts";
import type { Tenant } from "../../model/tenant.ts";
import type { Meter } from "../../ports/meter.ts";

export const BATCH_HEADER = "Idempotency-Key";

/** Between so many and twice as many are remembered. */
const BATCHES_MAX = 20_000;
const ID_CHARS_MAX = 128;

export class KnownBatches {
  readonly #meter: Meter;
  readonly #underWay = new Map<string, Promise<unknown>>();
  #newer = new Set<string>();
  #older = new Set<string>();

  constructor(meter: Meter) {
    this.#meter = meter;
  }

  /** Only what was stored whole is remembered, and only with the same bytes is it a repeat. */
  async once(
    { tenant, id, bytes }: { tenant: Tenant; id: string | null; bytes: Uint8Array },
    store: () => Promise<unknown>,
  ): Promise<unknown> {
    if (id === null || id === "" || id.length > ID_CHARS_MAX) return await store();
    const key = [tenant, id, bytes.length, crc32c(bytes)].join("\n");
    const first = this.#underWay.get(key);
    if (first !== undefined || this.#newer.has(key) || this.#older.has(key)) {
      this.#meter.count("lokits_repeated_batches_total", 1, { tenant });
      return await first;
    }
    const storing = store();
    this.#underWay.set(key, storing);
    try {
      await storing;
      if (this.#newer.size >= BATCHES_MAX) [this.#older, this.#newer] = [this.#newer, new Set()];
      this.#newer.add(key);
      return undefined;
    } finally {
      this.#underWay.delete(key);
    }
  }
}
