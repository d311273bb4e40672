/**
 * A compact hash set of chunk references, used to compare an index with a listing. Each distinct
 * chunk gets a row number, in insertion order, and its fields are stored at that row in typed
 * arrays. A chunk takes about 60 bytes, so ten million fit in some hundreds of megabytes.
 */

import { growArray } from "../../lib/bytes/copy.ts";
import type { ChunkRef } from "../../model/chunk-ref.ts";
import type { ChunkName } from "../chunk/keys.ts";

const INITIAL_ROWS = 1024;
/** The words of a row: tenant, fingerprint high and low, checksum, KiB, entries. */
const WORDS_PER_ROW = 6;
const TENANT = 0;
const FINGERPRINT_HIGH = 1;
const FINGERPRINT_LOW = 2;
const CHECKSUM = 3;
const KB = 4;
const ENTRIES = 5;

export class ChunkRefTable {
  readonly #tenants: string[] = [];
  readonly #tenantNumbers = new Map<string, number>();
  #count = 0;
  #words = new Uint32Array(WORDS_PER_ROW * INITIAL_ROWS);
  /** The start and end time of each row. */
  #times = new Float64Array(2 * INITIAL_ROWS);
  #listedFlags = new Uint8Array(INITIAL_ROWS);
  /**
   * An open-addressing hash table, at most half full. A slot holds the row number plus one, or 0 if
   * it is empty.
   */
  #slots = new Uint32Array(2 * INITIAL_ROWS);

  get count(): number {
    return this.#count;
  }

  /**
   * Returns the chunk's row, which equals the previous `count` if the chunk is new. An existing row
   * keeps its size.
   */
  add(id: ChunkName, size: Pick<ChunkRef, "kb" | "entries">): number {
    const tenant = this.#internTenant(id.tenant);
    const { high, low } = splitUint64(id.fingerprint);
    const slot = this.#findSlot(tenant, high, low, id);
    const existing = this.#slots[slot]!;
    if (existing > 0) return existing - 1;
    const row = this.#count++;
    this.#slots[slot] = row + 1;
    const values = [tenant, high, low, id.checksum, size.kb, size.entries];
    this.#words.set(values, WORDS_PER_ROW * row);
    this.#times[2 * row] = id.fromMs;
    this.#times[2 * row + 1] = id.throughMs;
    if (this.#count === this.#listedFlags.length) this.#grow();
    return row;
  }

  /** Like `add`, but returns whether the chunk was new. */
  addIfNew(id: ChunkName, size: Pick<ChunkRef, "kb" | "entries">): boolean {
    const nextRow = this.#count;
    return this.add(id, size) === nextRow;
  }

  /** Returns the chunk's row, or undefined if it was never added. */
  find(id: ChunkName): number | undefined {
    const tenant = this.#tenantNumbers.get(id.tenant);
    if (tenant === undefined) return undefined;
    const { high, low } = splitUint64(id.fingerprint);
    const existing = this.#slots[this.#findSlot(tenant, high, low, id)]!;
    return existing > 0 ? existing - 1 : undefined;
  }

  idAt(row: number): ChunkName {
    const rowOffset = WORDS_PER_ROW * row;
    const fingerprint =
      (BigInt(this.#words[rowOffset + FINGERPRINT_HIGH]!) << 32n) |
      BigInt(this.#words[rowOffset + FINGERPRINT_LOW]!);
    return {
      tenant: this.#tenants[this.#words[rowOffset + TENANT]!]!,
      fingerprint,
      fromMs: this.#times[2 * row]!,
      throughMs: this.#times[2 * row + 1]!,
      checksum: this.#words[rowOffset + CHECKSUM]!,
    };
  }

  sizeAt(row: number): Pick<ChunkRef, "kb" | "entries"> {
    return {
      kb: this.#words[WORDS_PER_ROW * row + KB]!,
      entries: this.#words[WORDS_PER_ROW * row + ENTRIES]!,
    };
  }

  /** Records that a listing of the store contained the chunk. */
  setListed(row: number): void {
    this.#listedFlags[row] = 1;
  }

  isListed(row: number): boolean {
    return this.#listedFlags[row] === 1;
  }

  #internTenant(tenant: string): number {
    return this.#tenantNumbers.getOrInsertComputed(tenant, () => this.#tenants.push(tenant) - 1);
  }

  /** Returns the chunk's slot, or the empty slot where it belongs. */
  #findSlot(
    tenant: number,
    high: number,
    low: number,
    { fromMs, throughMs, checksum }: Pick<ChunkRef, "fromMs" | "throughMs" | "checksum">,
  ): number {
    const mask = this.#slots.length - 1;
    for (let slot = hashChunk(tenant, low, checksum) & mask; ; slot = (slot + 1) & mask) {
      const row = this.#slots[slot]! - 1;
      if (row < 0) return slot;
      const rowOffset = WORDS_PER_ROW * row;
      if (
        this.#words[rowOffset + CHECKSUM] === checksum &&
        this.#words[rowOffset + FINGERPRINT_LOW] === low &&
        this.#words[rowOffset + FINGERPRINT_HIGH] === high &&
        this.#words[rowOffset + TENANT] === tenant &&
        this.#times[2 * row] === fromMs &&
        this.#times[2 * row + 1] === throughMs
      ) {
        return slot;
      }
    }
  }

  #grow(): void {
    const rows = 2 * this.#listedFlags.length;
    this.#words = growArray(this.#words, WORDS_PER_ROW * rows);
    this.#times = growArray(this.#times, 2 * rows);
    this.#listedFlags = growArray(this.#listedFlags, rows);
    this.#slots = new Uint32Array(2 * rows);
    for (let row = 0; row < this.#count; row++) {
      const rowOffset = WORDS_PER_ROW * row;
      const tenant = this.#words[rowOffset + TENANT]!;
      const high = this.#words[rowOffset + FINGERPRINT_HIGH]!;
      const low = this.#words[rowOffset + FINGERPRINT_LOW]!;
      const times = { fromMs: this.#times[2 * row]!, throughMs: this.#times[2 * row + 1]! };
      const checksum = this.#words[rowOffset + CHECKSUM]!;
      this.#slots[this.#findSlot(tenant, high, low, { ...times, checksum })] = row + 1;
    }
  }
}

function splitUint64(value: bigint): { high: number; low: number } {
  return { high: Number(value >> 32n), low: Number(value & 0xffffffffn) };
}

/** Mixes three 32-bit values into one, with golden-ratio and MurmurHash3 multipliers. */
function hashChunk(tenant: number, fingerprintLow: number, checksum: number): number {
  const tenantHash = Math.imul(tenant + 1, 0x9e3779b1);
  const hash = checksum ^ Math.imul(fingerprintLow ^ tenantHash, 0x85ebca6b);
  const mixed = Math.imul(hash ^ (hash >>> 16), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 13)) >>> 0;
}
