/** Index files that stay open, within a bound of bytes. Those that were used longest ago go first. */
import { IndexReader } from "../../index/reader.ts";
import { isBoltKey } from "../../index/table.ts";
import type { Meter } from "../../ports/meter.ts";
import { OpenIndex } from "./open-index.ts";

/** Files kept open: their decompressed bytes, and the columns of those that were decoded. */
const READERS_BYTES = 256 << 20;

export class KeptIndexes {
  readonly #bytesMax: number;
  readonly #meter: Meter | undefined;
  /** By key, least recently used first. */
  readonly #open = new Map<string, OpenIndex>();
  /** What each of them held when it was asked for last, as it is counted in `#openBytes`. */
  readonly #counted = new Map<string, number>();
  #openBytes = 0;

  constructor(bytesMax = READERS_BYTES, meter?: Meter) {
    this.#bytesMax = bytesMax;
    this.#meter = meter;
  }

  /** The file if it is open. It counts as just used. */
  use(key: string): OpenIndex | undefined {
    const file = this.#open.get(key);
    if (file === undefined) return undefined;
    this.#open.delete(key);
    this.#open.set(key, file);
    this.#count(key, file);
    return file;
  }

  /** Opens a file; `common` is one of all tenants together. Throws Corrupt. */
  keep(key: string, common: boolean, bytes: Uint8Array): OpenIndex {
    const file: OpenIndex = new OpenIndex(IndexReader.open(bytes), {
      common,
      isSized: !isBoltKey(key),
      bytesMax: this.#bytesMax,
      grown: () => this.#count(key, file),
    });
    this.#open.set(key, file);
    this.#count(key, file);
    return file;
  }

  clear(): void {
    this.#open.clear();
    this.#counted.clear();
    this.#openBytes = 0;
  }

  /** Counts a file anew, which grows as it is asked, unless it is let go of already. */
  #count(key: string, file: OpenIndex): void {
    if (this.#open.get(key) !== file) return;
    const { bytes } = file;
    this.#openBytes += bytes - (this.#counted.get(key) ?? 0);
    this.#counted.set(key, bytes);
    this.#bound(key);
  }

  /** Lets go of the files that were used longest ago, but not of this one. */
  #bound(key: string): void {
    for (const oldest of this.#open.keys()) {
      if (this.#openBytes <= this.#bytesMax) break;
      if (oldest === key) continue;
      this.#open.delete(oldest);
      this.#openBytes -= this.#counted.get(oldest) ?? 0;
      this.#counted.delete(oldest);
    }
    this.#meter?.gauge("lokits_index_open_bytes", this.#openBytes);
  }
}
