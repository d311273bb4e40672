/**
 * Filters that chunks brought along from an ingester's memory. Needles go by them until the skip file is made, which takes
 * them over: a flush stores more at once than gets its files in a second.
 */
import { type Filters, sizeOfFilters } from "../skip/block-filters.ts";

/** Those of half a gigabyte of lines, about. Beyond it the oldest go. */
const BYTES_MAX = 32 << 20;

export class EarlyFilters {
  readonly #byKey = new Map<string, Filters>();
  #bytes = 0;

  get isEmpty(): boolean {
    return this.#byKey.size === 0;
  }

  get(key: string): Filters | undefined {
    return this.#byKey.get(key);
  }

  keep(key: string, filters: Filters): void {
    this.forget(key);
    const bytes = sizeOfFilters(filters);
    if (bytes === 0) return;
    this.#byKey.set(key, filters);
    this.#bytes += bytes;
    for (const oldest of this.#byKey.keys()) {
      if (this.#bytes <= BYTES_MAX) break;
      this.forget(oldest);
    }
  }

  forget(key: string): void {
    this.#bytes -= sizeOfFilters(this.#byKey.get(key) ?? []);
    this.#byKey.delete(key);
  }
}
